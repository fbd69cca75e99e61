using Grid.Replication;
using Grid.Storage;
using Grid.Tests.Simulation;
using Xunit;
using Xunit.Sdk;
using Xunit.v3;

[assembly: Parallelization(Mode = ParallelMode.All)]

namespace Grid.Mutants.Tests;

/// <summary>Proves that the simulation can find bugs, by checking that it detects each mutant.</summary>
public sealed class MutantTests(ITestOutputHelper output)
{
    /// <summary>The number of seeds within which a mutant must be detected. It leaves a wide margin for changes of the schedule.</summary>
    private const int SeedsMax = 600;

    /// <summary>
    /// For rarely detected mutants, a seed that is known to detect them, which saves minutes in CI. If it no longer does, the search
    /// continues from there. <c>GRID_FROM=1</c> searches from the start.
    /// </summary>
    private static readonly Dictionary<string, long> FirstSeeds = new(StringComparer.Ordinal)
    {
        [nameof(Mutant.AbortsLaterRound)] = 78,
        [nameof(Mutant.AppliesAnyPrepare)] = 15,
        [nameof(Mutant.ChecksOnlyRoutingKey)] = 5,
        [nameof(Mutant.CountsLatestGrant)] = 9,
        [nameof(Mutant.CountsOwnPause)] = 8,
        [nameof(Mutant.CountsSilenceWhileCutOff)] = 22,
        [nameof(Mutant.CutsAppliedData)] = 10,
        [nameof(Mutant.EndsLoadedLinks)] = 10,
        [nameof(Mutant.ExpiresLockedKeys)] = 113,
        [nameof(Mutant.ForgetsActiveClient)] = 9,
        [nameof(Mutant.ForgetsFirstWrite)] = 99,
        [nameof(Mutant.ForgetsReadLocks)] = 278,
        [nameof(Mutant.ForgetsWriteLocks)] = 38,
        [nameof(Mutant.IgnoresHigherEpoch)] = 51,
        [nameof(Mutant.IgnoresLineage)] = 31,
        [nameof(Mutant.LeavesInboxOpen)] = 24,
        [nameof(Mutant.LeavesNoMargin)] = 4,
        [nameof(Mutant.NeverAsksForOutcome)] = 47,
        [nameof(Mutant.PassesLocks)] = 3,
        [nameof(Mutant.RepeatsBehindLaterEffects)] = 12,
        [nameof(Mutant.RepeatsOvertakenReads)] = 30,
        [nameof(Mutant.SnapshotsWithoutMembers)] = 9,
        [nameof(Mutant.SyncsNamedMember)] = 15,
        [nameof(Mutant.TakesForeignPieces)] = 3,
        [nameof(Mutant.TakesOldPermits)] = 7,
        [nameof(Mutant.ValidatesLockedKeys)] = 22,
        [nameof(Mutant.ValidatesUncommitted)] = 124,
        [nameof(RuntimeBug.FailsWholeCohort)] = 10,
        [nameof(RuntimeBug.ForgetsTheSilent)] = 16,
        [nameof(RuntimeBug.HidesHigherEpoch)] = 14,
    };

    private static readonly string[] ProfilesWithTests =
    [
        FaultProfile.Placements, FaultProfile.Losses, FaultProfile.Founding, FaultProfile.Power, FaultProfile.BadDisks, FaultProfile.Quiet,
        FaultProfile.Pauses, FaultProfile.Callers, FaultProfile.Busy, FaultProfile.Deltas, FaultProfile.Transactions,
        FaultProfile.TransactionFailovers, FaultProfile.PersistedTransactions, FaultProfile.TransactionLosses, FaultProfile.RedisPort,
    ];

    public static TheoryData<string> OfTheCore => [.. NamesOf<Mutant>().Except(RegisterMutantTests.Names()).Except(RegisterMutantTests.Names(JournalMutantTests.File)).Except(RegisterMutantTests.Names(PairMutantTests.File)).Except(RegisterMutantTests.Names(RollbackMutantTests.File))
        .Except(RegisterMutantTests.Names(FollowMutantTests.File)).Except(RegisterMutantTests.Names(RegionMutantTests.File))
        .Except(RegisterMutantTests.Names(NodeMutantTests.File))];

    public static TheoryData<string> OfTheRuntime => [.. NamesOf<RuntimeBug>()];

    [Theory]
    [MemberData(nameof(OfTheCore))]
    public void The_simulation_finds_a_core_that(string mutant) => Find(mutant, Enum.Parse<Mutant>(mutant), RuntimeBug.None);

    [Theory]
    [MemberData(nameof(OfTheRuntime))]
    public void The_simulation_finds_a_runtime_that(string mutant) => Find(mutant, Mutant.None, Enum.Parse<RuntimeBug>(mutant));

    [Fact]
    public void Each_fault_profile_belongs_to_a_mutant_or_has_its_own_test() =>
        Assert.Empty(FaultProfile.Names.Except([.. NamesOf<Mutant>(), .. NamesOf<RuntimeBug>(), .. ProfilesWithTests]));

    private static IEnumerable<string> NamesOf<T>()
        where T : struct, Enum => Enum.GetNames<T>().Where(name => name != nameof(Mutant.None));

    private void Find(string name, Mutant mutant, RuntimeBug runtime)
    {
        ulong from = (ulong)(SeedRun.Setting("GRID_FROM") ?? FirstSeeds.GetValueOrDefault(name, 1));
        PagePool pages = new();
        for (ulong seed = from; seed < from + SeedsMax; seed++)
        {
            Replication.Mutants.Made = mutant;
            Exception? found = Record.Exception(() => Simulator.Run(seed, plan => FaultProfile.For(name, plan) with { Broken = runtime }, explain: false, pages));
            Replication.Mutants.Made = Mutant.None;
            if (found is null)
                continue;
            SimulationException violation = Assert.IsType<SimulationException>(found);
            output.WriteLine($"seed {seed}, from {from} on: {violation.Message}");

            // Without the mutant, the seed must get past that time.
            Simulator.RunUntil(violation.AtMs, seed, plan => FaultProfile.For(name, plan), pages);
            return;
        }

        Assert.Fail($"{SeedsMax} seeds from {from} on passed with the mutant.");
    }
}
