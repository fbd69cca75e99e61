using Grid.Replication;
using Grid.Storage;
using Grid.Tests.Disk.Simulated;
using Xunit;

namespace Grid.Mutants.Tests;

/// <summary>Checks that the journal simulation detects each mutant in journal.txt.</summary>
public sealed class JournalMutantTests(ITestOutputHelper output)
{
    /// <summary>The file that defines the mutants.</summary>
    public const string File = "journal.txt";

    /// <summary>The number of seeds within which a mutant must be detected.</summary>
    private const int SeedsMax = 300;

    public static TheoryData<string> OfTheJournal => [.. RegisterMutantTests.Names(File)];

    [Theory]
    [MemberData(nameof(OfTheJournal))]
    public void The_simulation_finds_a_journal_that(string mutant)
    {
        PagePool pages = new();
        for (ulong seed = 1; seed <= SeedsMax; seed++)
        {
            Replication.Mutants.Made = Enum.Parse<Mutant>(mutant);
            Exception? found = Record.Exception(() => JournalRun.Run(seed, pages));
            Replication.Mutants.Made = Mutant.None;
            if (found is null)
                continue;
            output.WriteLine($"seed {seed}: {found.Message}");

            // The seed must pass without the mutant.
            JournalRun.Run(seed, pages);
            return;
        }

        Assert.Fail($"{SeedsMax} seeds passed with the mutant.");
    }
}
