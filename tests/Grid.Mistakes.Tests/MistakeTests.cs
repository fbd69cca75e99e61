using Grid.Replication;
using Grid.Storage;
using Grid.Tests.Simulation;
using Xunit;
using Xunit.Sdk;
using Xunit.v3;

[assembly: Parallelization(Mode = ParallelMode.All)]

namespace Grid.Mistakes.Tests;

/// <summary>Proves that the simulation can find bugs, by checking that it detects each mutant.</summary>
public sealed class MistakeTests(ITestOutputHelper output)
{
    /// <summary>The number of seeds within which a mutant must be detected. It leaves a wide margin for changes of the schedule.</summary>
    private const int SeedsMax = 600;

    /// <summary>
    /// For rarely detected mutants, a seed that is known to detect them, which saves minutes in CI. If it no longer does, the search
    /// continues from there. <c>GRID_FROM=1</c> searches from the start.
    /// </summary>
    private static readonly Dictionary<string, long> FirstSeeds = new(StringComparer.Ordinal)
    {
        [nameof(Mistake.ChecksOnlyRoutingKey)] = 5,
        [nameof(Mistake.CountsOwnPause)] = 8,
        [nameof(Mistake.CountsSilenceWhileCutOff)] = 22,
        [nameof(Mistake.CutsAppliedData)] = 10,
        [nameof(Mistake.EndsLoadedLinks)] = 10,
        [nameof(Mistake.ForgetsActiveClient)] = 9,
        [nameof(Mistake.ForgetsFirstWrite)] = 99,
        [nameof(Mistake.IgnoresHigherEpoch)] = 14,
        [nameof(Mistake.IgnoresLineage)] = 9,
        [nameof(Mistake.LeavesInboxOpen)] = 11,
        [nameof(Mistake.RepeatsBehindLaterEffects)] = 12,
        [nameof(Mistake.RepeatsOvertakenReads)] = 30,
        [nameof(Mistake.SnapshotsForNobody)] = 9,
        [nameof(Mistake.SyncsNamedMember)] = 15,
        [nameof(Mistake.TakesOldPermits)] = 7,
        [nameof(RuntimeBug.FailsWholeCohort)] = 10,
        [nameof(RuntimeBug.ForgetsTheSilent)] = 16,
        [nameof(RuntimeBug.HidesHigherEpoch)] = 14,
    };

    public static TheoryData<string> OfTheCore => [.. NamesOf<Mistake>().Except(RegisterMistakeTests.Names()).Except(RegisterMistakeTests.Names(JournalMistakeTests.File)).Except(RegisterMistakeTests.Names(PairMistakeTests.File)).Except(RegisterMistakeTests.Names(RollbackMistakeTests.File))];

    public static TheoryData<string> OfTheRuntime => [.. NamesOf<RuntimeBug>()];

    [Theory]
    [MemberData(nameof(OfTheCore))]
    public void The_simulation_finds_a_core_that(string mistake) => Find(mistake, Enum.Parse<Mistake>(mistake), RuntimeBug.None);

    [Theory]
    [MemberData(nameof(OfTheRuntime))]
    public void The_simulation_finds_a_runtime_that(string mistake) => Find(mistake, Mistake.None, Enum.Parse<RuntimeBug>(mistake));

    [Fact]
    public void Each_weather_is_that_of_a_mistake_or_has_a_test_of_its_own() =>
        Assert.Empty(Weather.Names.Except([.. NamesOf<Mistake>(), .. NamesOf<RuntimeBug>(), Weather.Wishes, Weather.Losses, Weather.Founding, Weather.Power, Weather.BadDisks, Weather.Quiet, Weather.Pauses, Weather.Callers, Weather.Busy]));

    private static IEnumerable<string> NamesOf<T>()
        where T : struct, Enum => Enum.GetNames<T>().Where(name => name != nameof(Mistake.None));

    private void Find(string name, Mistake mistake, RuntimeBug runtime)
    {
        ulong from = (ulong)(SeedRun.Setting("GRID_FROM") ?? FirstSeeds.GetValueOrDefault(name, 1));
        PagePool pages = new();
        for (ulong seed = from; seed < from + SeedsMax; seed++)
        {
            Replication.Mistakes.Made = mistake;
            Exception? found = Record.Exception(() => Simulator.Run(seed, plan => Weather.For(name, plan) with { Broken = runtime }, explain: false, pages));
            Replication.Mistakes.Made = Mistake.None;
            if (found is null)
                continue;
            SimulationException violation = Assert.IsType<SimulationException>(found);
            output.WriteLine($"seed {seed}, from {from} on: {violation.Message}");

            // Without the mutant, the seed must get past that time.
            Simulator.RunUntil(violation.AtMs, seed, plan => Weather.For(name, plan), pages);
            return;
        }

        Assert.Fail($"{SeedsMax} seeds from {from} on passed with the mistake.");
    }
}
