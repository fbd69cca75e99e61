using Grid.Cluster.Tests.Server;
using Grid.Harness.Networks;
using Grid.Server;
using Xunit;

namespace Grid.Cluster.Tests.Chaos;

/// <summary>Tests three silos of which two cannot reach each other, while both reach the third.</summary>
[Collection(Exclusive.Name)]
[Trait(Suite.Name, Suite.Extended)]
public sealed class PartialPartitionTests
{
    [Fact]
    public async Task Transactions_commit_through_every_silo_and_stay_serializable()
    {
        if (await NetworkNamespace.FindProblemAsync() is { } problem)
            Assert.Skip($"This test needs network namespaces: {problem}.");
        using TemporaryDirectory home = new();
        string[] arguments =
            "--set Silo:Lanes=4 --silos 3 --faults Bridge --count 2 --seconds 300 --seed 1 --rate 300 --keys 60 --shards 12".Split(' ');
        CommandOutcome outcome = await ChaosProcess.RunAsync(home.Sub("chaos"), TimeSpan.FromMinutes(8), arguments);
        outcome.Expect(ExitCode.Done);
    }
}
