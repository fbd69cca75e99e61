using Grid.Replication;
using Grid.Tests.Regions.Simulated;
using Xunit;

namespace Grid.Mutants.Tests;

/// <summary>The mutants of regions.txt: the simulations of a follower in another region must find each of them.</summary>
public sealed class RegionMutantTests
{
    /// <summary>The file that defines them.</summary>
    public const string File = "regions.txt";

    /// <summary>As many as the simulations' own tests run without a mutant.</summary>
    private const int MaxSeeds = 40;

    public static TheoryData<string> Mutants => [.. RegisterMutantTests.Names(File)];

    [Theory]
    [MemberData(nameof(Mutants))]
    public void The_simulation_finds_a_link_that(string mutant)
    {
        for (int seed = 1; seed <= MaxSeeds; seed++)
        {
            Replication.Mutants.Made = Enum.Parse<Mutant>(mutant);
            Exception? found = Record.Exception(() => Run(seed));
            Replication.Mutants.Made = Mutant.None;
            if (found is null)
                continue;
            Assert.IsType<Xunit.Sdk.FailException>(found);
            Run(seed);
            return;
        }

        Assert.Fail($"{MaxSeeds} seeds passed with the mutant.");
    }

    private static void Run(int seed)
    {
        EpochSimulation.Run(seed);
        using RegionSimulation simulation = new(seed);
        simulation.Run();
    }
}
