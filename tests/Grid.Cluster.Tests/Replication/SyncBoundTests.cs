using System.Diagnostics;
using Grid.Formats.Links;
using Grid.Node.FullSync;
using Grid.Silo;
using Grid.Streams;
using Microsoft.Extensions.DependencyInjection;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Cluster.Tests.Replication;

/// <summary>Tests the limits and counters of a running silo's syncs.</summary>
public sealed class SyncBoundTests(TalliedSilos silos) : IClassFixture<TalliedSilos>
{
    /// <summary>
    /// A slow machine cannot fail this test, because the limit gives a minimum time for all bytes except the first piece.
    /// </summary>
    [Fact]
    public async Task Syncs_of_a_silo_take_no_less_time_than_their_bytes_do_at_the_rate()
    {
        const long BytesPerSecond = 1 << 20;
        GridCluster cluster = await silos.WithAsync(entries: 100, bytes: 30_000, static options => options.SyncBytesPerSecondMax = BytesPerSecond);
        InProcessSiloHandle replica = Assert.Single(cluster.ReplicasOf(0));
        long before = WireBytes(cluster), start = Stopwatch.GetTimestamp();
        await cluster.DropReplicaAsync(0, replica);
        await cluster.UntilHealthyAsync(copies: 2);
        TimeSpan taken = Stopwatch.GetElapsedTime(start);
        long bytes = WireBytes(cluster) - before;
        Assert.True(bytes > 3_000_000, $"Only {bytes} bytes were sent.\n{cluster.Counters}");
        double least = 0.95 * (bytes - TalliedSilos.ChunkBytes - 1000) / BytesPerSecond;
        Assert.True(taken.TotalSeconds >= least, $"{bytes} bytes took {taken.TotalSeconds:0.00} s, less than the {least:0.00} s that {BytesPerSecond} bytes per second take.");
    }

    /// <summary>All syncs are requested before the first gets a permit. The number in progress is checked for each item sent.</summary>
    [Fact]
    public async Task No_more_syncs_than_slots_are_in_progress_and_all_get_a_slot()
    {
        const int Shards = 6;
        StreamMonitor monitor = new();
        await using GridCluster cluster = await GridCluster.StartAsync(
            2,
            static options =>
            {
                TalliedSilos.Configure(options, Shards);
                options.SnapshotsPerSiloMax = 1;
            },
            monitor);
        await cluster.UntilHealthyAsync(copies: 2);
        await TalliedSilos.LoadAsync(cluster, entries: 6 * Shards, bytes: 60_000);
        foreach (InProcessSiloHandle silo in cluster.Silos)
            Assert.Empty(cluster.SettingsOf(silo).Change(static options => options.SyncBytesPerSecondMax = 1 << 20));
        int places = Enumerable.Range(0, Shards).Select(cluster.PrimaryOf).Distinct().Count();
        long startedBefore, endedBefore, most = 0;
        using (await HeldSyncs.TakeAsync(cluster))
        {
            (startedBefore, endedBefore) = (cluster.Counters.Rounds, Ended(cluster));
            monitor.OnSnapshotItem = () =>
            {
                // Read in this order, so that a sync that ends in between can only reduce the difference.
                long begun = cluster.Counters.Rounds - startedBefore, ended = Ended(cluster) - endedBefore;
                most = Math.Max(most, begun - ended);
            };
            await Task.WhenAll(Enumerable.Range(0, Shards).Select(shard => cluster.DropReplicaAsync(shard, cluster.ReplicasOf(shard)[0])));
            await Until.TrueAsync("all wait for a place", () => cluster.Silos.Sum(silo => cluster.ServicesOf(silo).GetRequiredService<SyncSlots>().Waiting) == Shards);
        }

        await Until.TrueAsync(
            () => cluster.Counters.Rounds - startedBefore == Shards && Ended(cluster) - endedBefore == Shards,
            () => $"{cluster.Counters.Rounds - startedBefore} began, {Ended(cluster) - endedBefore} ended\n{cluster.Counters}");
        monitor.OnSnapshotItem = null;
        Assert.InRange(most, 1, places);
        await cluster.UntilHealthyAsync(copies: 2);
        await cluster.UntilDigestsAreEqualAsync(copies: 2);
    }

    /// <summary>The wire counter includes headers and announcements. The replica counts only the payload.</summary>
    [Theory]
    [InlineData(ReplicationCompression.None)]
    [InlineData(ReplicationCompression.Lz4)]
    public async Task Bytes_of_snapshots_on_the_wire_are_counted_exactly_with_the_heads_of_their_items(ReplicationCompression compression)
    {
        Tally tally = silos.Tally;
        GridCluster cluster = await silos.WithAsync(entries: 20, bytes: 30_000, options => options.Compression = compression);
        InProcessSiloHandle replica = Assert.Single(cluster.ReplicasOf(0));
        long counted = WireBytes(cluster), travelled = tally.Bytes, payload = tally.PayloadBytes, pieces = tally.Pieces, ends = tally.Ends;
        await cluster.DropReplicaAsync(0, replica);
        await cluster.UntilHealthyAsync(copies: 2);
        await Until.TrueAsync(() => WireBytes(cluster) - counted == tally.Bytes - travelled, () => $"{WireBytes(cluster) - counted} bytes are counted, {tally.Bytes - travelled} travelled");
        Assert.Equal(1, tally.Ends - ends);
        Assert.Equal(tally.EndsAtByte, tally.PayloadBytes - payload);
        Assert.True(tally.Bytes - travelled >= tally.PayloadBytes - payload + ((tally.Pieces - pieces + 1) * LinkItem.HeadLength), $"{tally.Bytes - travelled} bytes travelled, {tally.PayloadBytes - payload} of them payload in {tally.Pieces - pieces} pieces");
        Assert.InRange(tally.PayloadBytes - payload, compression == ReplicationCompression.None ? 600_000 : 1000, compression == ReplicationCompression.None ? 650_000 : 300_000);
    }

    /// <summary>
    /// Lost pieces abort the sync midway, and another sync follows. The rate limit stops the sender before a heartbeat reveals the loss,
    /// so the abort finds no queued item, and everything that was counted has traveled. The sizes of the pieces depend on timing.
    /// </summary>
    [Fact]
    public async Task Bytes_of_a_sync_that_breaks_off_are_counted_exactly_too()
    {
        const long BytesPerSecond = 1 << 20;
        Tally tally = silos.Tally;
        GridCluster cluster =
            await silos.WithAsync(entries: 40, bytes: 30_000, static options => options.SyncBytesPerSecondMax = BytesPerSecond);
        SyncRateLimiter limiter = cluster.ServicesOf(cluster.PrimaryOf(0)).GetRequiredService<SyncRateLimiter>();
        long pauseBytes = (long)Until.Limit.TotalSeconds * BytesPerSecond;
        long counted = WireBytes(cluster), traveled = tally.Bytes, payload = tally.PayloadBytes, ends = tally.Ends;
        long truncated = cluster.Counters.Errors("truncated"), completed = cluster.Counters.Syncs("full", "completed");

        // The negative reservation frees the limiter for the retry. The first sender keeps waiting.
        tally.LosePieces(first: 3, onLoss: () => limiter.Reserve(pauseBytes), onHeartbeat: () => limiter.Reserve(-pauseBytes));
        await cluster.DropReplicaAsync(0, Assert.Single(cluster.ReplicasOf(0)));
        await Until.TrueAsync(
            () => cluster.Counters.Syncs("full", "completed") > completed, () => $"no sync is complete\n{cluster.Counters}");
        await cluster.UntilHealthyAsync(copies: 2);

        Assert.Equal(truncated + 1, cluster.Counters.Errors("truncated"));
        Assert.Equal(ends + 1, tally.Ends);
        Assert.InRange(tally.PayloadBytes - payload - tally.EndsAtByte, 1, tally.EndsAtByte - 1);
        Assert.Equal(tally.Bytes - traveled, WireBytes(cluster) - counted);
        await cluster.UntilDigestsAreEqualAsync(copies: 2);
    }

    private static long WireBytes(GridCluster cluster) => cluster.Counters["grid.sync.wire.io"];

    private static long Ended(GridCluster cluster) => cluster.Counters["grid.sync.snapshots"];

    /// <summary>Observes every snapshot item in transit.</summary>
    private sealed class StreamMonitor : IGridStreamFaults
    {
        private readonly Lock _lock = new();

        public Action? OnSnapshotItem
        {
            get;
            set
            {
                lock (_lock)
                    field = value;
            }
        }

        public GridStreamFault OnItem(StreamId streamId, ReadOnlySpan<byte> bytes)
        {
            if (streamId.GetNamespace() == GridConstants.SnapshotStreams)
            {
                lock (_lock)
                    OnSnapshotItem?.Invoke();
            }

            return default;
        }
    }
}
