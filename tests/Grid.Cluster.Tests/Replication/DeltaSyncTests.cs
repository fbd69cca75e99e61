using System.Text;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Formats.Links;
using Grid.Replication.Copies;
using Grid.Silo;
using Grid.Streams;
using Microsoft.Extensions.DependencyInjection;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Cluster.Tests.Replication;

public sealed class DeltaSyncTests
{
    private const int Entries = 1000;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_replica_beyond_the_backlog_gets_the_differences_and_a_full_sync_only_if_most_has_changed()
    {
        StreamFaults faults = new(seed: 1);
        await using GridCluster cluster = await GridCluster.StartAsync(
            2,
            static options => (options.ShardCount, options.ReplicaTimeoutMs, options.BacklogBytesMax) = (1, 1000, 64 << 10),
            faults);
        await cluster.UntilHealthyAsync(copies: 2);
        InProcessSiloHandle silo = Assert.Single(cluster.ReplicasOf(0));
        IKeyspace keyspace = cluster.ServicesOf(cluster.PrimaryOf(0)).GetRequiredService<IGrid>().GetKeyspace("k");
        GridHash<int, int> hash = keyspace.GetHash<int, int>("hash");
        await SetAsync(Entries);
        await Task.WhenAll(Enumerable.Range(0, 500).Select(field => hash.SetAsync(field, field, cancellationToken: Token).AsTask()));
        await cluster.UntilDigestsAreEqualAsync(copies: 2);

        (long rounds, long bytes) = (cluster.Counters.Rounds, cluster.Counters["grid.sync.delta.io"]);
        await WhileCutOffAsync(async () =>
        {
            await keyspace.DeleteAsync("key:999"u8, cancellationToken: Token);
            await hash.RemoveAsync(7, cancellationToken: Token);
        });

        Assert.Equal(rounds, cluster.Counters.Rounds);
        Assert.NotEqual(0, cluster.Counters.Syncs("delta", "completed"));
        Assert.InRange(cluster.Counters["grid.sync.delta.io"] - bytes, 1, Entries * 1000 / 10);
        Assert.Equal("delta", (await cluster.StatusAsync()).Shards[0].Window?.Transport);
        EventPage? events = null;
        await Until.AnswersAsync("all silos report their events", async () =>
            (events = await cluster.Client.GetGrain<IGridOperatorGrain>(0).GetEventsAsync(new EventQuery())).Silent.Count == 0);
        Assert.Contains(events!.Events, static happened => happened.Text.Contains("11 entries written and 1 deleted of 1,001 compared", StringComparison.Ordinal));

        await WhileCutOffAsync(() => SetAsync(Entries));

        Assert.NotEqual(rounds, cluster.Counters.Rounds);
        Assert.Equal(0, cluster.Counters.Syncs("delta", "failed"));

        Task SetAsync(int count) => Task.WhenAll(Enumerable.Range(0, count).Select(key =>
            keyspace.SetAsync(Encoding.ASCII.GetBytes($"key:{key}"), new byte[1000], cancellationToken: Token).AsTask()));

        async Task WhileCutOffAsync(Func<Task> change)
        {
            foreach (LinkItemKind kind in (LinkItemKind[])[LinkItemKind.Continue, LinkItemKind.FullSync, LinkItemKind.Mutations, LinkItemKind.PackedMutations, LinkItemKind.Heartbeat])
                _ = faults.Trap(GridConstants.CommandStreams, kind, GridStreamFaultKind.Drop, times: int.MaxValue);
            await Until.TrueAsync(() => cluster.IsWhole(copies: 1, out _), () => cluster.Describe(0));
            await change();
            (ShardCopy primary, ShardCopy replica) = (cluster.CopyOn(0, cluster.PrimaryOf(0)), cluster.CopyOn(0, silo));
            do
                await SetAsync(10);
            while (primary.Log.FirstOffset <= replica.Log.EndOffset + 1);
            faults.EndTraps(GridConstants.CommandStreams);
            await cluster.UntilHealthyAsync(copies: 2);
            await cluster.UntilDigestsAreEqualAsync(copies: 2);
        }
    }
}
