using System.Runtime.CompilerServices;
using Grid.Replication;
using Grid.Storage;
using Grid.Tests.Disk.Simulated;
using Grid.Tests.Following.Simulated;
using Grid.Tests.Regions.Simulated;
using Grid.Tests.Registers.Simulated;
using Grid.Tests.Replication;
using Grid.Tests.Simulation;
using Xunit;
using Xunit.Sdk;
using Xunit.v3;

[assembly: Parallelization(Mode = ParallelMode.All)]

namespace Grid.Mutants.Tests;

/// <summary>Proves that the simulations can find bugs, by checking that they detect each mutant.</summary>
public sealed class MutantTests(ITestOutputHelper output)
{
    /// <summary>The number of seeds within which the cluster simulation must detect a mutant, with a wide margin.</summary>
    private const int MaxClusterSeeds = 600;

    /// <summary>
    /// For rarely detected mutants, a seed that is known to detect them, which saves minutes in CI. If it no longer does, the search
    /// continues from there. <c>GRID_FROM=1</c> searches from the start.
    /// </summary>
    private static readonly Dictionary<string, long> FirstSeeds = new(StringComparer.Ordinal)
    {
        [nameof(Mutant.AbortsLaterRound)] = 102,
        [nameof(Mutant.AnswersAloneUnheard)] = 8,
        [nameof(Mutant.AnswersForStrangers)] = 294,
        [nameof(Mutant.AppliesAnyPrepare)] = 45,
        [nameof(Mutant.ChecksOnlyRoutingKey)] = 11,
        [nameof(Mutant.ClaimsCompleteTooEarly)] = 15,
        [nameof(Mutant.ClearsLockedKeys)] = 5,
        [nameof(Mutant.CountsAnyAcknowledgement)] = 44,
        [nameof(Mutant.CountsLatestGrant)] = 12,
        [nameof(Mutant.CountsOwnPause)] = 11,
        [nameof(Mutant.CountsSilenceWhileCutOff)] = 54,
        [nameof(Mutant.CutsAppliedData)] = 12,
        [nameof(Mutant.DecidesPromotionInMemory)] = 217,
        [nameof(Mutant.DropsUnwantedPop)] = 3,
        [nameof(Mutant.EndsLoadedLinks)] = 10,
        [nameof(Mutant.ExecIgnoresWatch)] = 3,
        [nameof(Mutant.ExecutesStaleBatch)] = 5,
        [nameof(Mutant.ExpiresLockedKeys)] = 189,
        [nameof(Mutant.ForgetsActiveClient)] = 11,
        [nameof(Mutant.ForgetsDecisionEarly)] = 21,
        [nameof(Mutant.ForgetsEarlierAttempts)] = 11,
        [nameof(Mutant.ForgetsFirstWrite)] = 212,
        [nameof(Mutant.ForgetsReadLocks)] = 484,
        [nameof(Mutant.ForgetsWriteLocks)] = 38,
        [nameof(Mutant.IgnoresDraining)] = 10,
        [nameof(Mutant.IgnoresHigherEpoch)] = 123,
        [nameof(Mutant.IgnoresLineage)] = 48,
        [nameof(Mutant.KeepsDivergedTail)] = 12,
        [nameof(Mutant.KeepsHalfPatchedCopy)] = 4,
        [nameof(Mutant.LeavesInboxOpen)] = 25,
        [nameof(Mutant.LeavesNoMargin)] = 7,
        [nameof(Mutant.LetsEarlierRunReturn)] = 161,
        [nameof(Mutant.NeverAsksForOutcome)] = 60,
        [nameof(Mutant.PassesLocks)] = 3,
        [nameof(Mutant.PinsWithoutBound)] = 8,
        [nameof(Mutant.PrefersDisk)] = 12,
        [nameof(Mutant.PushOvertakesWrites)] = 4,
        [nameof(Mutant.RecordsOnlyRoutingKey)] = 6,
        [nameof(Mutant.RefusesBeforeLaggards)] = 6,
        [nameof(Mutant.ReopensEvictedSession)] = 18,
        [nameof(Mutant.RepeatsBehindLaterEffects)] = 18,
        [nameof(Mutant.RepeatsOvertakenReads)] = 31,
        [nameof(Mutant.RepeatsRunningCall)] = 11,
        [nameof(Mutant.RepeatsUnknownScripts)] = 5,
        [nameof(Mutant.ServesBeforeBarrier)] = 22,
        [nameof(Mutant.ShrinksBeforeGrown)] = 6,
        [nameof(Mutant.SnapshotsWithoutMembers)] = 23,
        [nameof(Mutant.SyncsNamedMember)] = 24,
        [nameof(Mutant.TakesForeignPieces)] = 17,
        [nameof(Mutant.TakesLeaseForGranted)] = 9,
        [nameof(Mutant.TakesOldPermits)] = 10,
        [nameof(Mutant.TimesOutLocks)] = 4,
        [nameof(Mutant.TrustsOffsetAlone)] = 12,
        [nameof(Mutant.ValidatesLockedKeys)] = 37,
        [nameof(Mutant.ValidatesUncommitted)] = 283,
        [nameof(RuntimeBug.FailsWholeCohort)] = 10,
        [nameof(RuntimeBug.ForgetsTheSilent)] = 87,
        [nameof(RuntimeBug.HidesHigherEpoch)] = 45,
        [nameof(RuntimeBug.VoidsGrantsOfTheLost)] = 13,
    };

    private static readonly Dictionary<string, string> FileOfMutant = ReadFiles();

    private readonly PagePool _pages = new();

    /// <summary>Runs a seed. It may stop at the given virtual time.</summary>
    private delegate void Simulate(ulong seed, long endMs);

    public static TheoryData<string> OfTheProduct => [.. NamesOf<Mutant>()];

    public static TheoryData<string> OfTheRuntime => [.. NamesOf<RuntimeBug>()];

    public static TheoryData<string> OfTheVoterHost => [.. NamesOf<ShellMutant>()];

    [Theory]
    [MemberData(nameof(OfTheProduct))]
    public void The_simulation_finds_a_product_that(string mutant)
    {
        Search search = FileOfMutant[mutant] switch
        {
            "registers.txt" => Registers(ShellMutant.None, ShellMutant.None),
            "journal.txt" => new Search(300, typeof(Exception), (seed, _) => JournalRun.Run(seed, _pages)),
            "pairs.txt" => new Search(300, typeof(Exception), static (seed, _) => new PairNetwork((int)seed).Run()),
            "following.txt" => new Search(2000, typeof(Exception), static (seed, _) => RunFollower(seed)),
            "regions.txt" => new Search(40, typeof(FailException), static (seed, _) => RunRegions((int)seed)),
            "rollbacks.txt" => new Search(100, typeof(FailException), static (seed, _) => new RollbackSimulation((int)seed).Run()),
            _ => Cluster(mutant, RuntimeBug.None),
        };
        Find(mutant, search, search.Run, Enum.Parse<Mutant>(mutant));
    }

    [Theory]
    [MemberData(nameof(OfTheRuntime))]
    public void The_simulation_finds_a_runtime_that(string mutant) =>
        Find(mutant, Cluster(mutant, Enum.Parse<RuntimeBug>(mutant)), Cluster(mutant, RuntimeBug.None).Run);

    [Theory]
    [MemberData(nameof(OfTheVoterHost))]
    public void The_simulation_finds_a_voter_host_that(string mutant)
    {
        ShellMutant bug = Enum.Parse<ShellMutant>(mutant);
        Find(mutant, Registers(bug, bug), Registers(bug, ShellMutant.None).Run);
    }

    [Fact]
    public void Each_fault_profile_belongs_to_a_mutant_or_has_its_own_test() =>
        Assert.Empty(FaultProfile.Mutants.Except([.. NamesOf<Mutant>(), .. NamesOf<RuntimeBug>()]));

    private static IEnumerable<string> NamesOf<T>()
        where T : struct, Enum => Enum.GetNames<T>().Where(name => name != nameof(Mutant.None));

    private static Dictionary<string, string> ReadFiles([CallerFilePath] string source = "") => Directory
        .GetFiles(Path.Combine(Path.GetDirectoryName(source)!, "Mutants"))
        .SelectMany(static path => File.ReadLines(path)
            .Where(static line => line.Length > 0 && char.IsLetter(line[0]))
            .Select(line => (line.Split(':')[0], Path.GetFileName(path))))
        .ToDictionary();

    private static Search Registers(ShellMutant profile, ShellMutant bug) =>
        new(2000, typeof(SimulationException), (seed, _) => RegisterSimulation.Run(seed, plan => plan.For(profile) with { Mutant = bug }));

    private static void RunFollower(ulong seed)
    {
        using FollowSimulation simulation = new(seed);
        simulation.Run();
    }

    private static void RunRegions(int seed)
    {
        EpochSimulation.Run(seed);
        using RegionSimulation simulation = new(seed);
        simulation.Run();
    }

    private Search Cluster(string profile, RuntimeBug bug) => new(
        MaxClusterSeeds,
        typeof(SimulationException),
        (seed, endMs) => Simulator.RunUntil(endMs, seed, plan => FaultProfile.For(profile, plan) with { Broken = bug }, _pages));

    /// <summary>Finds a seed that fails with the bug, and that gets past the failure without it.</summary>
    private void Find(string name, Search search, Simulate withoutBug, Mutant mutant = Mutant.None)
    {
        ulong first = (ulong)(Seeds.Setting("GRID_FROM") ?? FirstSeeds.GetValueOrDefault(name, 1));
        for (ulong seed = first; seed < first + (ulong)search.MaxSeeds; seed++)
        {
            Replication.Mutants.Made = mutant;
            Exception? found = Record.Exception(() => search.Run(seed, long.MaxValue));
            Replication.Mutants.Made = Mutant.None;
            if (found is null)
                continue;
            output.WriteLine($"seed {seed}, from {first} on: {found.Message}");
            Assert.IsType(search.Failure, found, exactMatch: false);
            withoutBug(seed, (found as SimulationException)?.AtMs ?? long.MaxValue);
            return;
        }

        Assert.Fail($"{search.MaxSeeds} seeds from {first} on passed with the mutant.");
    }

    /// <summary>A simulation, the number of seeds within which it must detect a bug, and the exception with which it reports one.</summary>
    private sealed record Search(int MaxSeeds, Type Failure, Simulate Run);
}
