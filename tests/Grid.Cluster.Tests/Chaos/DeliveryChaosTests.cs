using System.Text.Json;
using Grid.Cluster.Tests.Server;
using Grid.Harness.Networks;
using Grid.Server;
using Grid.Testing;
using Xunit;

namespace Grid.Cluster.Tests.Chaos;

/// <summary>Tests durable streams, the outbox and work queues on three silo processes with persisted writes, TLS and users.</summary>
[Collection(Exclusive.Name)]
[Trait(Suite.Name, Suite.Extended)]
public sealed class DeliveryChaosTests
{
    /// <summary>The seed of the first round kills all silos.</summary>
    private const string Plan = """
        [
          { "faults": ["KillMost"], "count": 1, "seed": 3 },
          { "faults": ["Rolling"], "count": 1, "seed": 1 },
          { "faults": ["PoisonEvent"], "count": 1 },
          { "count": 6, "seed": 1 }
        ]
        """;

    [Theory]
    [InlineData("--secure")]
    [InlineData("--secure --separate-application")]
    public async Task No_event_or_job_is_lost_or_reordered_by_a_power_failure_a_rolling_restart_or_other_faults(string setup)
    {
        if (await NetworkNamespace.FindProblemAsync() is { } problem)
            Assert.Skip($"This test needs network namespaces: {problem}.");
        Tool.Need("redis-server");
        using TemporaryDirectory home = new();
        string folder = home.Sub("chaos");
        await File.WriteAllTextAsync(Path.Combine(folder, "plan.json"), Plan, TestContext.Current.CancellationToken);
        string arguments =
            $"{setup} --json --plan plan.json --seconds 300 --silos 3 --shards 12 --rate 20 --messages 100 --durability Persisted";

        CommandOutcome outcome = await ChaosProcess.RunAsync(folder, TimeSpan.FromMinutes(15), arguments.Split(' '));

        TestContext.Current.TestOutputHelper?.WriteLine(outcome.Output);
        JsonElement[] rounds = [.. outcome.Expect(ExitCode.Done).Json.EnumerateArray()];
        Assert.Equal(4, rounds.Length);
        Assert.True(rounds[2].GetProperty("events").GetProperty("crashes").GetInt32() > 1, "The poison event was not retried.");
        Assert.Matches(@"^KillMost \d,\d,\d ", rounds[0].GetProperty("faults")[0].GetString());
        foreach (JsonElement items in rounds.SelectMany(static round => new[] { round.GetProperty("events"), round.GetProperty("jobs") }))
        {
            Assert.True(items.GetProperty("acknowledged").GetInt32() > 0, $"Nothing was checked: {items}");
            Assert.Empty(items.GetProperty("violations").EnumerateArray());
        }
    }
}
