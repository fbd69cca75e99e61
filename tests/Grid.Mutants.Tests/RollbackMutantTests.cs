using Grid.Replication;
using Grid.Tests.Replication;
using Xunit;

namespace Grid.Mutants.Tests;

/// <summary>The mutants of rollbacks.txt: the simulation of restored snapshots must find each of them.</summary>
public sealed class RollbackMutantTests
{
    /// <summary>The file that defines them.</summary>
    public const string File = "rollbacks.txt";

    /// <summary>As many as the simulation's own test runs without a mutant.</summary>
    private const int MaxSeeds = 100;

    public static TheoryData<string> Mutants => [.. RegisterMutantTests.Names(File)];

    [Theory]
    [MemberData(nameof(Mutants))]
    public void The_simulation_finds_a_recovery_that(string mutant)
    {
        for (int seed = 1; seed <= MaxSeeds; seed++)
        {
            Replication.Mutants.Made = Enum.Parse<Mutant>(mutant);
            Exception? found = Record.Exception(new RollbackSimulation(seed).Run);
            Replication.Mutants.Made = Mutant.None;
            if (found is null)
                continue;
            Assert.IsType<Xunit.Sdk.FailException>(found);
            new RollbackSimulation(seed).Run();
            return;
        }

        Assert.Fail($"{MaxSeeds} seeds passed with the mutant.");
    }
}
