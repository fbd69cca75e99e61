using System.Collections.Concurrent;
using Grid.Tests.Registers.Simulated;
using Grid.Tests.Simulation;
using Xunit;

namespace Grid.Tests.Registers;

/// <summary>
/// Runs the register simulation over many seeds. <c>GRID_SEED=s</c> runs only seed s, and <c>GRID_SEEDS=n</c> runs n seeds starting at
/// <c>GRID_FROM</c>.
/// </summary>
public sealed class RegisterSimulationTests(ITestOutputHelper output)
{
    /// <summary>The rarest mutant is detected after 294 seeds.</summary>
    private const int Seeds = 700;

    [Fact]
    public void Under_any_fault_registers_are_linearizable_and_recover()
    {
        long? one = SeedRun.Setting("GRID_SEED");
        long from = one ?? SeedRun.Setting("GRID_FROM") ?? 1, seeds = one is null ? SeedRun.Setting("GRID_SEEDS") ?? Seeds : 1;
        ConcurrentBag<RegisterSimulation.Outcome> outcomes = [];
        ConcurrentDictionary<ulong, string> wrong = new();
        Parallel.For(from, from + seeds, (seed, state) =>
        {
            try
            {
                outcomes.Add(RegisterSimulation.Run((ulong)seed));
            }
            catch (SimulationException found)
            {
                wrong[(ulong)seed] = found.Message;
                if (wrong.Count >= 5)
                    state.Stop();
            }
        });
        if (!outcomes.IsEmpty)
            output.WriteLine($"{outcomes.Count} seeds: {outcomes.Sum(static one => one.Steps)} steps, {outcomes.Sum(static one => one.Calls)} calls, {outcomes.Sum(static one => one.Sets)} voter sets, at most {outcomes.Max(static one => one.RoundsMax)} rounds for a call when nothing was wrong any more");
        Assert.True(wrong.IsEmpty, string.Join("\n\n", wrong.OrderBy(static one => one.Key).Select(static one =>
            $"GRID_SEED={one.Key} dotnet test tests/Grid.Tests -c Release --filter FullyQualifiedName~{nameof(RegisterSimulationTests)}.{nameof(Under_any_fault_registers_are_linearizable_and_recover)}\n{one.Value}")));
    }

    [Fact]
    public void A_seed_gives_the_same_run_each_time()
    {
        for (ulong seed = 1; seed <= 20; seed++)
            Assert.Equal(RegisterSimulation.Run(seed), RegisterSimulation.Run(seed));
    }
}
