using Grid.Formats.Operations;
using Grid.Node.Time;
using Grid.Replication.Links;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Silo;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Cluster.Tests.Replication;

/// <summary>Tests how replicas catch up, with every snapshot transport and without a snapshot.</summary>
[Collection(ChangedSettings.Name)]
public sealed class TransportTests(ChangedSilos silos)
{
    private const int Keys = 600;

    public static TheoryData<SyncTransport, bool, LoadMode, ReplicationCompression> Ways
    {
        get
        {
            TheoryData<SyncTransport, bool, LoadMode, ReplicationCompression> ways = [];
            foreach (SyncTransport transport in Enum.GetValues<SyncTransport>())
            {
                foreach (bool dual in (bool[])[true, false])
                {
                    ways.Add(transport, dual, LoadMode.Swap, ReplicationCompression.Lz4);
                    ways.Add(transport, dual, LoadMode.Discard, ReplicationCompression.None);
                }
            }

            return ways;
        }
    }

    [Theory]
    [MemberData(nameof(Ways))]
    public async Task Dropped_replicas_return_while_writes_continue(SyncTransport transport, bool dual, LoadMode mode, ReplicationCompression compression)
    {
        GridCluster cluster = silos.Cluster;
        await silos.ChangeAsync(options =>
        {
            options.SyncTransport = transport;
            options.DualChannel = dual;
            options.LoadMode = mode;
            options.Compression = compression;

            // Do not reuse a snapshot that was saved for another transport.
            options.SavedSnapshotMs = 0;
        });
        await WriteAsync("before");
        await Task.WhenAll(
            from shard in Enumerable.Range(0, ChangedSilos.Shards)
            from silo in cluster.ReplicasOf(shard)
            select cluster.DropReplicaAsync(shard, silo));

        string state = "";
        long began = TimeProvider.System.Now.MonotonicMs;
        for (int round = 0; round == 0 || !cluster.IsWhole(ChangedSilos.Copies, out state); round++)
        {
            Assert.True(TimeProvider.System.Now.MonotonicMs - began < Until.Limit.TotalMilliseconds, state);
            await WriteAsync($"round{round}");
        }

        await cluster.UntilDigestsAreEqualAsync(ChangedSilos.Copies);
    }

    [Fact]
    public async Task A_late_replica_joins_the_saved_snapshot()
    {
        GridCluster cluster = silos.Cluster;
        await silos.ChangeAsync(static options => (options.SyncTransport, options.SavedSnapshotMs) = (SyncTransport.Disk, 600_000));
        await WriteAsync("saved");
        InProcessSiloHandle late = cluster.ReplicasOf(0)[0];
        await cluster.DropReplicaAsync(0, late);
        await cluster.UntilHealthyAsync(ChangedSilos.Copies);
        await WriteAsync("behind it");
        (long begun, long joined) = (cluster.Counters.Rounds, cluster.Counters["grid.replication.rounds.joined"]);
        await cluster.DropReplicaAsync(0, late);
        await cluster.UntilHealthyAsync(ChangedSilos.Copies);
        Assert.Equal(begun, cluster.Counters.Rounds);
        Assert.True(cluster.Counters["grid.replication.rounds.joined"] > joined, $"{cluster.Counters}");
        await cluster.UntilDigestsAreEqualAsync(ChangedSilos.Copies);
    }

    [Fact]
    public async Task A_replica_whose_activation_ends_resumes_from_its_copy_by_partial_resync()
    {
        GridCluster cluster = silos.Cluster;
        await silos.ChangeAsync(static _ => { });
        InProcessSiloHandle replica = cluster.ReplicasOf(0)[0];
        long full = cluster.Counters.Syncs("full", "completed"), partial = cluster.Counters.Syncs("partial", "completed");
        CopyName before = cluster.CopyOn(0, replica).Name;

        await cluster.DeactivateReplicaAsync(0, replica);
        await WriteAsync("without it");
        await Until.TrueAsync("it goes on by partial resync", () => cluster.Counters.Syncs("partial", "completed") > partial);
        await cluster.UntilHealthyAsync(ChangedSilos.Copies);
        await cluster.UntilDigestsAreEqualAsync(ChangedSilos.Copies);
        Assert.Equal((full, before), (cluster.Counters.Syncs("full", "completed"), cluster.CopyOn(0, replica).Name));
    }

    [Fact]
    public async Task A_replica_in_step_knows_how_fresh_it_is()
    {
        await silos.ChangeAsync(static _ => { });
        await WriteAsync("first");
        long since = TimeProvider.System.Now.MonotonicMs;
        await Until.TrueAsync(() => silos.Cluster.Replicas.All(replica => replica.Copy.FreshAtMs > since), silos.Cluster.DescribeReplicas);
    }

    private Task WriteAsync(string prefix)
    {
        RawClient client = new(silos.Cluster.Client, ChangedSilos.Shards);
        string filler = new('x', 100);
        return Parallel.ForEachAsync(
            Enumerable.Range(0, Keys),
            new ParallelOptions { MaxDegreeOfParallelism = 32, CancellationToken = TestContext.Current.CancellationToken },
            async (key, _) =>
            {
                (BatchStatus batch, OperationStatus status) = await client.SetAsync(key, $"{prefix}-{key}-{filler}");
                Assert.Equal((BatchStatus.Ok, OperationStatus.Ok), (batch, status));
            });
    }
}
