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
    /// <summary>
    /// The number of seeds within which a mutant must be detected. The simulation's own test runs as many as the rarest one needs.
    /// </summary>
    private const int SeedsMax = 300;

    /// <summary>
    /// For rarely detected mutants, a seed that is known to detect them, which saves minutes in CI. If it no longer does, the search
    /// continues from there. <c>GRID_FROM=1</c> searches from the start.
    /// </summary>
    private static readonly Dictionary<string, long> FirstSeeds = new(StringComparer.Ordinal)
    {
        [nameof(Mistake.AcceptsStaleEpoch)] = 24,
        [nameof(Mistake.CountsAnyAcknowledgement)] = 14,
        [nameof(Mistake.CountsLatestGrant)] = 40,
        [nameof(Mistake.CountsLeaseFromAnswer)] = 58,
        [nameof(Mistake.DecidesCodecEarly)] = 67,
        [nameof(Mistake.EndsLinksOnAnyChange)] = 10,
        [nameof(Mistake.EndsLoadedLinks)] = 8,
        [nameof(Mistake.ForgetsActiveClient)] = 36,
        [nameof(Mistake.ForgetsFirstWrite)] = 69,
        [nameof(Mistake.IgnoresHigherEpoch)] = 13,
        [nameof(Mistake.IgnoresLineage)] = 22,
        [nameof(Mistake.InstallsHalfLoad)] = 13,
        [nameof(Mistake.KeepsDivergedTail)] = 9,
        [nameof(Mistake.KeepsOldAgreement)] = 24,
        [nameof(Mistake.LeavesNoMargin)] = 7,
        [nameof(Mistake.NeverOverloaded)] = 19,
        [nameof(Mistake.PrefersDisk)] = 35,
        [nameof(Mistake.ReignsAfterConflict)] = 12,
        [nameof(Mistake.RepliesWithoutLease)] = 192,
        [nameof(Mistake.ServesBeforeBarrier)] = 13,
        [nameof(Mistake.ShrinksBeforeGrown)] = 6,
        [nameof(Mistake.ShrinksWithoutMajority)] = 9,
        [nameof(Mistake.SnapshotsForNobody)] = 9,
        [nameof(Mistake.SuspendedSilosVote)] = 46,
        [nameof(Mistake.SyncsNamedMember)] = 8,
        [nameof(Mistake.TakesOldPermits)] = 22,
        [nameof(Mistake.TakesOlderAttach)] = 19,
        [nameof(Mistake.TrustsAnyHeartbeat)] = 10,
        [nameof(Mistake.TrustsOffsetAlone)] = 9,
        [nameof(Mistake.VouchesForNewMember)] = 158,
        [nameof(RuntimeBug.AdoptsAnyCopy)] = 8,
        [nameof(RuntimeBug.AdoptsLoadingCopy)] = 15,
        [nameof(RuntimeBug.ClockStandsStill)] = 49,
        [nameof(RuntimeBug.FailsWholeCohort)] = 8,
        [nameof(RuntimeBug.ForgetsTheSilent)] = 25,
        [nameof(RuntimeBug.GrantsWhileTakingOver)] = 13,
        [nameof(RuntimeBug.HidesHigherEpoch)] = 13,
        [nameof(RuntimeBug.IgnoresOwnGrant)] = 8,
        [nameof(RuntimeBug.ReignsBeforeRecord)] = 8,
        [nameof(RuntimeBug.ReusesEpoch)] = 10,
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
        Assert.Empty(Weather.Names.Except([.. NamesOf<Mistake>(), .. NamesOf<RuntimeBug>(), Weather.Wishes, Weather.Losses, Weather.Founding, Weather.Power, Weather.BadDisks, Weather.Quiet, Weather.Pauses]));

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
            output.WriteLine($"seed {seed}, from {from} on: {Assert.IsType<SimulationException>(found).Message}");

            // The seed must pass without the mutant.
            Simulator.Run(seed, plan => Weather.For(name, plan), pages: pages);
            return;
        }

        Assert.Fail($"{SeedsMax} seeds from {from} on passed with the mistake.");
    }
}
