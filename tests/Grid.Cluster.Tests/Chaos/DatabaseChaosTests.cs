using System.Text.Json;
using Grid.Cluster.Tests.Server;
using Grid.Harness.Chaos.BackingStores;
using Grid.Harness.Networks;
using Grid.Histories;
using Grid.Server;
using Grid.Testing;
using Xunit;

namespace Grid.Cluster.Tests.Chaos;

/// <summary>Tests write-behind, write-through and read-through with EF Core and PostgreSQL, on three silo processes.</summary>
[Collection(Exclusive.Name)]
[Trait(Suite.Name, Suite.Extended)]
public sealed class DatabaseChaosTests
{
    private const string Plan = """
        [
          { "faults": ["Kill", "Restart", "Freeze", "LongFreeze", "Isolate", "DatabaseRestart", "DatabaseFreeze"], "count": 10, "seed": 1 },
          { "faults": ["Kill", "Restart", "Freeze", "LongFreeze", "DatabaseRestart", "DatabaseFreeze"], "count": 90, "overlap": true }
        ]
        """;

    [Fact]
    public async Task After_100_faults_and_a_flush_every_row_equals_the_value_in_Grid_and_no_write_is_lost()
    {
        Tool.Need("initdb");
        if (await NetworkNamespace.FindProblemAsync() is { } problem)
            Assert.Skip($"This test needs network namespaces: {problem}.");
        using TemporaryDirectory home = new();
        string folder = home.Sub("chaos");
        await File.WriteAllTextAsync(Path.Combine(folder, "plan.json"), Plan, TestContext.Current.CancellationToken);
        const string Arguments = "--json --plan plan.json --seed 1 --seconds 400 --silos 3 --shards 12 --rate 40 --database 600";

        CommandOutcome outcome = await ChaosProcess.RunAsync(folder, TimeSpan.FromMinutes(9), Arguments.Split(' '));

        JsonElement[] rounds = [.. outcome.Expect(ExitCode.Done).Json.EnumerateArray()];
        Assert.Equal(100, rounds.Sum(static round => round.GetProperty("faults").GetArrayLength()));
        Assert.All(rounds, static round => Assert.Empty(round.GetProperty("unexpected").EnumerateArray()));
        JsonElement[] keyspaces = [.. rounds.SelectMany(static round => round.GetProperty("rows").EnumerateArray())];
        Assert.Equal(4, keyspaces.Length);
        foreach (JsonElement keyspace in keyspaces)
        {
            Assert.True(keyspace.GetProperty("acknowledged").GetInt64() > 0, $"Nothing was checked: {keyspace}");
            Assert.Empty(keyspace.GetProperty("violations").EnumerateArray());
        }
    }
}

/// <summary>Shows that the checker of those runs detects what it must.</summary>
public sealed class RowModelTests
{
    [Theory]
    [InlineData(2, HistoryOutcome.Done, 2, true)]
    [InlineData(2, HistoryOutcome.Done, 1, false)]
    [InlineData(2, HistoryOutcome.Done, RowModel.Absent, false)]
    [InlineData(RowModel.Absent, HistoryOutcome.Done, 1, false)]
    [InlineData(2, HistoryOutcome.Refused, 2, false)]
    [InlineData(2, HistoryOutcome.Unknown, 1, true)]
    [InlineData(2, HistoryOutcome.Unknown, 2, true)]
    public void A_read_must_return_the_last_write_that_may_have_happened(long written, HistoryOutcome outcome, long read, bool isPossible)
    {
        RowModel model = new();
        model.Write(1, HistoryOutcome.Done);
        model.Write(written, outcome);

        Assert.Equal(isPossible, model.Allows(read));
        Assert.Equal(isPossible, model.Observe(read));
    }

    [Fact]
    public void A_write_with_an_unknown_outcome_takes_effect_at_most_once()
    {
        RowModel model = new();
        model.Write(1, HistoryOutcome.Unknown);
        Assert.True(model.Observe(1));
        model.Write(RowModel.Absent, HistoryOutcome.Done);

        Assert.False(model.MayExist());
        Assert.False(model.Observe(1));
    }
}
