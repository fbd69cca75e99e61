using Xunit;

namespace Grid.Tests.Simulation;

/// <summary>Runs the Redis port in the simulation. <c>GRID_SEEDS</c> and <c>GRID_FROM</c> select other seeds.</summary>
public sealed class PortSimulationTests(ITestOutputHelper output)
{
    private const int RandomSeeds = 4;

    /// <summary>The events that most runs must have, so that the test cannot pass without exercising the port.</summary>
    private static readonly string[] Events =
    [
        "PortChecked", "PortCommand", "PortExec", "PortWatched", "PortScript", "PortBLPOP", "PortBRPOP", "PortBLMOVE", "PortINDETERMINATE",
        "StepDown",
    ];

    [Fact]
    public void Redis_commands_are_atomic_and_ordered_and_take_effect_once_through_failovers()
    {
        ulong first = (ulong)(SeedRun.Setting("GRID_FROM") ?? 1);
        SeedRun run = new SeedRun(first, SeedRun.Setting("GRID_SEEDS") ?? RandomSeeds, Plan).Go(brokenMax: 5);
        output.WriteLine(run.ToString());
        Assert.True(run.Broken.Count == 0, run.Violations);
        Assert.All(Events, what => Assert.True(run.Counts.GetValueOrDefault(what) > run.Done / 2, $"{what}: {run}"));
    }

    [Fact]
    public void A_seed_determines_a_run_with_Redis_clients() => Assert.Equal(Simulator.Run(1, Plan).Fingerprint, Simulator.Run(1, Plan).Fingerprint);

    private static SimPlan Plan(SimPlan plan) => FaultProfile.For(FaultProfile.RedisPort, plan);
}
