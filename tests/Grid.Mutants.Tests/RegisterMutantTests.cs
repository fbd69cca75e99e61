using System.Runtime.CompilerServices;
using Grid.Replication;
using Grid.Tests.Registers.Simulated;
using Grid.Tests.Simulation;
using Xunit;

namespace Grid.Mutants.Tests;

/// <summary>
/// Checks that the register simulation detects each mutant in registers.txt and each deliberate bug in the silo around the voters.
/// </summary>
public sealed class RegisterMutantTests(ITestOutputHelper output)
{
    private const int SeedsMax = 2000;

    public static TheoryData<string> OfTheVoters => [.. Names()];

    public static TheoryData<string> OfTheSilo => [.. Enum.GetNames<ShellMutant>().Where(static name => name != nameof(ShellMutant.None))];

    /// <summary>Returns the names of the mutants in a file.</summary>
    public static IEnumerable<string> Names(string file = "registers.txt", [CallerFilePath] string path = "") => File.ReadLines(Path.Combine(Path.GetDirectoryName(path)!, "Mutants", file))
        .Where(static line => line.Length > 0 && char.IsLetter(line[0]))
        .Select(static line => line.Split(':')[0]);

    [Theory]
    [MemberData(nameof(OfTheVoters))]
    public void The_simulation_finds_a_voter_or_proposer_that(string mutant) => Find(Enum.Parse<Mutant>(mutant), ShellMutant.None);

    [Theory]
    [MemberData(nameof(OfTheSilo))]
    public void The_simulation_finds_a_silo_that(string mutant) => Find(Mutant.None, Enum.Parse<ShellMutant>(mutant));

    private void Find(Mutant mutant, ShellMutant shell)
    {
        for (ulong seed = 1; seed <= SeedsMax; seed++)
        {
            Replication.Mutants.Made = mutant;
            Exception? found = Record.Exception(() => RegisterSimulation.Run(seed, plan => plan.For(shell) with { Mutant = shell }));
            Replication.Mutants.Made = Mutant.None;
            if (found is null)
                continue;
            output.WriteLine($"seed {seed}: {Assert.IsType<SimulationException>(found).Message}");

            // The seed must pass without the mutant.
            RegisterSimulation.Run(seed, plan => plan.For(shell));
            return;
        }

        Assert.Fail($"{SeedsMax} seeds passed with the mutant.");
    }
}
