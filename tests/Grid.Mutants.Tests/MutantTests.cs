using System.Runtime.CompilerServices;
using Grid.Core.Tests.Replication;
using Grid.Replication;
using Grid.Storage;
using Grid.Tests.Consensus.Simulated;
using Grid.Tests.Disk.Simulated;
using Grid.Tests.Following.Simulated;
using Grid.Tests.Regions.Simulated;
using Grid.Tests.Simulation;
using Grid.Tests.Simulation.Network;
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

    /// <summary>The length from which a search is reported, because an outdated first seed slows every run.</summary>
    private const int ReportedSearchSeeds = 10;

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
            "journal.txt" => new Search(3000, typeof(Exception), (seed, _) => JournalRun.Run(seed, _pages)),
            "pairs.txt" => new Search(300, typeof(Exception), static (seed, _) => new PairNetwork((int)seed).Run()),
            "following.txt" => new Search(2000, typeof(Exception), static (seed, _) => RunFollower(seed)),
            "regions.txt" => new Search(40, typeof(FailException), static (seed, _) => RunRegions((int)seed)),
            "carriers.txt" when mutant == nameof(Mutant.MixesUpReads) => ThroughFronts(nameof(Mutant.ReadsWithoutLease)),
            "carriers.txt" => ThroughFronts(FaultProfile.Callers),
            "demotion.txt" => new Search(300, typeof(SimulationException), static (seed, _) => new DemotionSimulation(seed).Run()),
            "trial.txt" => new Search(300, typeof(SimulationException), static (seed, _) => new TrialSimulation(seed).Run()),
            "recovery.txt" => new Search(1000, typeof(SimulationException), static (seed, _) => new NetworkSimulation(seed).Run()),
            "rollbacks.txt" => new Search(100, typeof(FailException), static (seed, _) => new RollbackSimulation((int)seed).Run()),
            _ => Cluster(mutant, RuntimeBug.None),
        };
        Find(mutant, search, search.Run, Enum.Parse<Mutant>(mutant));
    }

    /// <summary>The profiles of these mutants use only connections.</summary>
    [Theory]
    [InlineData(nameof(Mutant.ReadsPastWrites))]
    [InlineData(nameof(Mutant.WritesPastReads))]
    [InlineData(nameof(Mutant.ReadsWithoutLease))]
    public void The_simulation_finds_through_grain_calls_a_product_that(string mutant) =>
        Find($"{mutant} through fronts", ThroughFronts(mutant), ThroughFronts(mutant).Run, Enum.Parse<Mutant>(mutant));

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

    private Search ThroughFronts(string profile) => new(MaxClusterSeeds, typeof(SimulationException), (seed, endMs) =>
        Simulator.RunUntil(endMs, seed, plan => FaultProfile.For(profile, plan) with { Paths = [ClientPath.Fronts] }, _pages));

    /// <summary>Finds a seed that fails with the bug, and that gets past the failure without it.</summary>
    private void Find(string name, Search search, Simulate withoutBug, Mutant mutant = Mutant.None)
    {
        ulong first = (ulong)(Seeds.Setting("GRID_FROM") ?? FirstSeeds.Of(name));
        for (ulong seed = first; seed < first + (ulong)search.MaxSeeds; seed++)
        {
            Replication.Mutants.Made = mutant;
            Exception? found = Record.Exception(() => search.Run(seed, long.MaxValue));
            Replication.Mutants.Made = Mutant.None;
            if (found is null)
                continue;
            output.WriteLine($"seed {seed}, from {first} on: {found.Message}");
            if (seed - first >= ReportedSearchSeeds)
                TestContext.Current.SendDiagnosticMessage($"To save {seed - first} seeds, set {name} to {seed} in {nameof(FirstSeeds)}.");
            Assert.IsType(search.Failure, found, exactMatch: false);
            withoutBug(seed, (found as SimulationException)?.AtMs ?? long.MaxValue);
            return;
        }

        Assert.Fail($"{search.MaxSeeds} seeds from {first} on passed with the mutant.");
    }

    /// <summary>A simulation, the number of seeds within which it must detect a bug, and the exception with which it reports one.</summary>
    private sealed record Search(int MaxSeeds, Type Failure, Simulate Run);
}
