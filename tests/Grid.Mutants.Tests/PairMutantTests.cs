using Grid.Replication;
using Grid.Tests.Replication;
using Xunit;

namespace Grid.Mutants.Tests;

/// <summary>Checks that the simulation of calls between two silos detects each mutant in pairs.txt.</summary>
public sealed class PairMutantTests(ITestOutputHelper output)
{
    /// <summary>The file that defines the mutants.</summary>
    public const string File = "pairs.txt";

    /// <summary>The number of seeds within which a mutant must be detected.</summary>
    private const int SeedsMax = 300;

    public static TheoryData<string> OfThePairs => [.. RegisterMutantTests.Names(File)];

    [Theory]
    [MemberData(nameof(OfThePairs))]
    public void The_simulation_finds_a_queue_that(string mutant)
    {
        for (int seed = 1; seed <= SeedsMax; seed++)
        {
            Replication.Mutants.Made = Enum.Parse<Mutant>(mutant);
            Exception? found = Record.Exception(() => new PairNetwork(seed).Run());
            Replication.Mutants.Made = Mutant.None;
            if (found is null)
                continue;
            output.WriteLine($"seed {seed}: {found.Message}");

            // The seed must pass without the mutant.
            new PairNetwork(seed).Run();
            return;
        }

        Assert.Fail($"{SeedsMax} seeds passed with the mutant.");
    }
}
