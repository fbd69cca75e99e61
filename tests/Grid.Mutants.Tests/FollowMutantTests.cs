using Grid.Replication;
using Grid.Tests.Following.Simulated;
using Xunit;

namespace Grid.Mutants.Tests;

/// <summary>Checks that the simulation of a link detects each mutant in following.txt.</summary>
public sealed class FollowMutantTests(ITestOutputHelper output)
{
    /// <summary>The file that defines the mutants.</summary>
    public const string File = "following.txt";

    private const ulong MaxSeeds = 2000;

    /// <summary>Seeds that are known to detect the rare mutants. The search starts there.</summary>
    private static readonly Dictionary<string, ulong> FirstSeeds = new() { ["LetsEarlierRunReturn"] = 161, ["DecidesPromotionInMemory"] = 217 };

    public static TheoryData<string> Mutants => [.. RegisterMutantTests.Names(File)];

    [Theory]
    [MemberData(nameof(Mutants))]
    public void The_simulation_finds_a_link_that(string mutant)
    {
        for (ulong seed = FirstSeeds.GetValueOrDefault(mutant, 1UL); seed <= MaxSeeds; seed++)
        {
            if (Run(seed, Enum.Parse<Mutant>(mutant)) is not { } found)
                continue;
            output.WriteLine($"seed {seed}: {found.Message}");
            Assert.Null(Run(seed, Mutant.None));
            return;
        }

        Assert.Fail($"{MaxSeeds} seeds passed with the mutant.");
    }

    private static Exception? Run(ulong seed, Mutant mutant)
    {
        using FollowSimulation simulation = new(seed);
        Replication.Mutants.Made = mutant;
        Exception? found = Record.Exception(simulation.Run);
        Replication.Mutants.Made = Mutant.None;
        return found;
    }
}
