using System.Text.Json;
using Grid.Cluster.Tests.Server;
using Grid.Harness.Networks;
using Xunit;

namespace Grid.Cluster.Tests.Chaos;

/// <summary>Tests that the reads of embedded applications stay linearizable, also on the instance that a fault cuts off.</summary>
[Collection(Exclusive.Name)]
[Trait(Suite.Name, Suite.Extended)]
public sealed class EmbeddedChaosTests(ITestOutputHelper output)
{
    /// <summary>The seed selects each of the three faults once, and the partition outlasts the leases.</summary>
    [Fact]
    public Task Reads_at_replicas_survive_a_kill_a_freeze_and_a_one_way_partition() => RunAsync(
        "--silos 3",
        new { faults = (string[])["Restart", "LongFreeze", "OneWay"], count = 3, seconds = 300, seed = 699 });

    [Fact]
    public Task Reads_at_replicas_survive_many_faults_with_zones_and_users() => RunAsync(
        "--silos 4 --zones 3 --secure",
        new { faults = (string[])["Kill", "Freeze", "LongFreeze", "OneWay"], seconds = 60, seed = 2 },
        new { seconds = 60, seed = 3 },
        new { overlap = true, seconds = 30, seed = 4 });

    private async Task RunAsync(string cluster, params object[] plan)
    {
        if (await NetworkNamespace.FindProblemAsync() is { } problem)
            Assert.Skip($"This test needs network namespaces: {problem}.");
        using TemporaryDirectory home = new();
        string file = Path.Combine(home.Sub("chaos"), "plan.json");
        await File.WriteAllTextAsync(file, JsonSerializer.Serialize(plan), TestContext.Current.CancellationToken);
        string[] arguments = ["--json", "--plan", file, .. $"--embedded --rate 300 --keys 60 --shards 12 {cluster}".Split(' ')];
        CommandOutcome outcome = await ChaosProcess.RunAsync(home.Sub("chaos"), TimeSpan.FromMinutes(9), arguments);
        for (int round = 0; round < plan.Length; round++)
        {
            JsonElement report = ChaosRounds.ReportOf(outcome, round);
            Assert.True(report.GetProperty("isGood").GetBoolean(), $"{report}");
            Assert.True(report.GetProperty("replicaReads").GetInt64() > 0, $"{report}");
            output.WriteLine($"Replicas answered {report.GetProperty("replicaReads")} of {report.GetProperty("embeddedReads")} reads.");
        }
    }
}
