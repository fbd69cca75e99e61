using System.Globalization;
using Grid.Client;
using Grid.Cluster.Tests.Server;
using Grid.Formats.Operations;
using Xunit;

namespace Grid.Cluster.Tests.Client;

/// <summary>Tests a client that keeps running while its cluster of separate processes is recreated.</summary>
[Collection(FewProcesses.Name)]
public sealed class RecreatedClusterTests
{
    private const int Keys = 200;

    [Fact]
    public async Task An_old_client_writes_where_new_ones_read()
    {
        using TemporaryDirectory home = new();
        await using GridProcesses cluster = await GridProcesses.StartAsync(home.Sub("grid"), 1, "--Grid:ShardCount=4", "--Grid:Replicas=0");
        IGrid old = cluster.Grid;

        // A call may have to wait for the next cluster's process to start, and then for its shards.
        IKeyspace<int, string> things = old.GetKeyspace<int, string>("things", new KeyspaceOptions { Timeout = 2 * Until.Limit });
        await things.SetManyAsync(Entries("before"), cancellationToken: TestContext.Current.CancellationToken);
        KeyspaceCounts counts = await things.GetStatisticsAsync(cancellationToken: TestContext.Current.CancellationToken);
        Assert.Equal((Keys, 0, 0), (counts.Entries, counts.Hits, counts.Misses));

        // If the silo stalls for a second, the client resends a read, which then counts twice.
        await Until.AnswersAsync("each read counts once", async () =>
        {
            KeyspaceCounts before = counts;
            Assert.All(await things.GetManyAsync([.. Enumerable.Range(0, Keys + 10)], cancellationToken: TestContext.Current.CancellationToken), static value => Assert.True(value.Value is null or "before"));
            counts = await things.GetStatisticsAsync(cancellationToken: TestContext.Current.CancellationToken);
            return (counts.Hits - before.Hits, counts.Misses - before.Misses) == (Keys, 10);
        });

        cluster.Silo(0).Kill();
        await cluster.Silo(0).ExitAsync(TimeSpan.FromMinutes(1));
        cluster.StartSilo(sameAs: 0, "--Grid:ShardCount=7");
        await things.SetManyAsync(Entries("after"), cancellationToken: TestContext.Current.CancellationToken);
        Assert.Equal(Keys, (await things.GetStatisticsAsync(cancellationToken: TestContext.Current.CancellationToken)).Entries);

        CommandOutcome found = await cluster.RunAsync("scan", "-k", "things");
        Assert.Equal(Keys, found.Expect(0).Output.Split('\n', StringSplitOptions.RemoveEmptyEntries).Length);
        foreach (int key in (int[])[0, 17, Keys - 1])
            Assert.Equal("after", (await cluster.RunAsync("get", key.ToString(CultureInfo.InvariantCulture), "-k", "things")).Expect(0).Output.Trim());
    }

    private static KeyValuePair<int, string>[] Entries(string value) => [.. Enumerable.Range(0, Keys).Select(i => KeyValuePair.Create(i, value))];
}
