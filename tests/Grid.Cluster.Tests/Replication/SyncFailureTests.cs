using Grid.Formats.Links;
using Grid.Formats.Operations;
using Grid.Node.Copies;
using Grid.Node.FullSync;
using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Silo;
using Grid.Streams;
using Microsoft.Extensions.DependencyInjection;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Cluster.Tests.Replication;

/// <summary>Tests disrupted syncs that need a real cluster: silos killed midway, and many concurrent syncs.</summary>
public sealed class SyncFailureTests(FourSilos four) : IClassFixture<FourSilos>
{
    private const int ValueBytes = 64 << 10;

    /// <summary>
    /// The last item of one channel is dropped, so the primary always dies in mid-sync with that channel unfinished. The other replica
    /// lacks the primary's last writes at that point, so acknowledging them would lose them.
    /// </summary>
    [Theory]
    [InlineData(GridConstants.SnapshotStreams, LinkItemKind.SnapshotEnd)]
    [InlineData(GridConstants.CommandStreams, LinkItemKind.FullSync)]
    public async Task A_primarys_silo_killed_in_mid_sync_on_either_channel_leaves_all_that_was_acknowledged(string streams, LinkItemKind lost)
    {
        StreamFaults faults = new(seed: 1);
        await using GridCluster cluster = await GridCluster.StartAsync(3, options => Configure(options, shards: 1, replicas: 2), faults, probeMs: GridCluster.QuickProbeMs);
        await cluster.UntilHealthyAsync(copies: 3);
        await LoadAsync(cluster, keys: 200);
        await using NumberWriters writers = new(cluster, keys: 4);
        await Until.TrueAsync("writes are acknowledged", () => writers.Acknowledged > 20);

        InProcessSiloHandle primary = cluster.PrimaryOf(0), loading = cluster.ReplicasOf(0)[0], following = cluster.ReplicasOf(0)[1];
        Task inMidSync = faults.Trap(streams, lost, GridStreamFaultKind.Drop, key: loading.SiloAddress.ToParsableString(), times: 1000);
        await cluster.DropReplicaAsync(0, loading);
        await Until.OverAsync("an item of the sync is lost", inMidSync);
        await Until.OverAsync("a write does not reach the other replica", faults.Trap(GridConstants.CommandStreams, LinkItemKind.Mutations, GridStreamFaultKind.Drop, key: following.SiloAddress.ToParsableString(), times: 1000));
        await cluster.KillAsync(primary);
        faults.Stop();

        await cluster.UntilHealthyAsync(copies: 2);
        await writers.StopAndFindAllAsync();
        await cluster.UntilDigestsAreEqualAsync(copies: 2);
    }

    /// <summary>
    /// The rate is so low that the survivor is still loading when the primary drops the dead member, so the snapshot's outcome could affect
    /// it. The member is dropped because its silo is dead; a merely stalled member is kept.
    /// </summary>
    [Fact]
    public async Task A_replicas_silo_killed_in_mid_sync_leaves_the_other_member_its_snapshot()
    {
        StreamFaults faults = new(seed: 1);
        await using GridCluster cluster = await GridCluster.StartAsync(
            3,
            options =>
            {
                Configure(options, shards: 1, replicas: 2);
                SlowDown(options);
            },
            faults,
            probeMs: GridCluster.QuickProbeMs);
        await cluster.UntilHealthyAsync(copies: 3);
        await LoadAsync(cluster, keys: 200, bytes: ValueBytes);

        InProcessSiloHandle primary = cluster.PrimaryOf(0), dying = cluster.ReplicasOf(0)[0], surviving = cluster.ReplicasOf(0)[1];
        string dead = dying.SiloAddress.ToParsableString();
        long rounds = cluster.Counters.Rounds, completed = cluster.Counters.Syncs("full", "completed");
        Task inMidSync = faults.Trap(GridConstants.SnapshotStreams, LinkItemKind.SnapshotChunk, GridStreamFaultKind.None, key: dead);
        using (await HeldSyncs.TakeAsync(cluster))
        {
            await Task.WhenAll(cluster.DropReplicaAsync(0, dying), cluster.DropReplicaAsync(0, surviving));
            await cluster.UntilInWindowAsync(shard: 0, replicas: 2);
        }

        await Until.OverAsync("a piece is sent to the one that dies", inMidSync);
        await cluster.KillAsync(dying);
        HostedCopy copy = cluster.ServicesOf(primary).GetRequiredService<CopyHost>().Find(0)!;
        await Until.TrueAsync("the primary has let the dead one go", () => copy.Use(_ => copy.Primary!.ViewLinks().All(link => link.Silo != dead)));
        Assert.Equal(completed, cluster.Counters.Syncs("full", "completed"));
        Assert.Empty(cluster.ServicesOf(primary).GetRequiredService<GridSettings>().Change(static options => options.SyncBytesPerSecondMax = 0));

        await cluster.UntilHealthyAsync(copies: 2);
        Assert.Equal((rounds + 1, completed + 1), (cluster.Counters.Rounds, cluster.Counters.Syncs("full", "completed")));
        await cluster.UntilDigestsAreEqualAsync(copies: 2);
    }

    /// <summary>
    /// One member is stalled before the cohort gets its permit, so the snapshot is still being sent to it when it ends. The snapshot is
    /// then canceled, because no member needs it.
    /// </summary>
    [Fact]
    public async Task A_member_that_ends_while_the_other_is_online_already_costs_that_one_nothing()
    {
        StreamFaults faults = new(seed: 1);
        await using GridCluster cluster = await GridCluster.StartAsync(
            3,
            options =>
            {
                Configure(options, shards: 1, replicas: 2);
                options.SnapshotsPerSiloMax = 1;
            },
            faults);
        await cluster.UntilHealthyAsync(copies: 3);
        await LoadAsync(cluster, keys: 200);

        InProcessSiloHandle primary = cluster.PrimaryOf(0), ending = cluster.ReplicasOf(0)[0], online = cluster.ReplicasOf(0)[1];
        long rounds = cluster.Counters.Rounds, partial = cluster.Counters.Syncs("partial", "completed");
        SyncSlots places = cluster.ServicesOf(primary).GetRequiredService<SyncSlots>();
        TaskCompletionSource free = new(TaskCreationOptions.RunContinuationsAsynchronously);
        places.Request(this, free.SetResult);
        await Until.OverAsync("the syncs before have given their place back", free.Task);
        await Task.WhenAll(cluster.DropReplicaAsync(0, ending), cluster.DropReplicaAsync(0, online));
        await cluster.UntilInWindowAsync(shard: 0, replicas: 2);

        // Items already in flight still arrive after the link ends. If they included the whole snapshot, the member would not need another.
        _ = faults.Trap(GridConstants.SnapshotStreams, LinkItemKind.SnapshotEnd, GridStreamFaultKind.Drop, key: ending.SiloAddress.ToParsableString());
        using (new HeldGate(cluster.CopyOn(0, ending)))
        {
            places.Release(this);
            await cluster.UntilHealthyAsync(copies: 2);
            Assert.Equal(rounds + 1, cluster.Counters.Rounds);

            // Longer than the other member, which must stay, may stall on a busy machine.
            Assert.Empty(cluster.SettingsOf(primary).Change(static options => options.ReplicaTimeoutMs = 5000));
            await Until.TrueAsync("its link has ended", () => PhasesAt(cluster, primary) is [LinkPhase.Online]);
            Assert.Empty(cluster.SettingsOf(primary).Change(static options => options.ReplicaTimeoutMs = 20_000));
            await Until.TrueAsync("its snapshot has ended", () => places.Held == 0);
            Assert.Equal([LinkPhase.Online], PhasesAt(cluster, primary));
            faults.Stop();
        }

        // If the other member had lost its link, it would have needed its own full or partial sync.
        await cluster.UntilHealthyAsync(copies: 3);
        Assert.Equal((rounds + 2, partial), (cluster.Counters.Rounds, cluster.Counters.Syncs("partial", "completed")));
        await cluster.UntilDigestsAreEqualAsync(copies: 3);
    }

    [Fact]
    public async Task Many_replicas_that_come_back_at_once_share_one_snapshot_per_shard()
    {
        const int Shards = FourSilos.Shards;
        GridCluster cluster = await four.HealthyAsync();
        await LoadAsync(cluster, keys: 120);
        long rounds = cluster.Counters.Rounds, completed = cluster.Counters.Syncs("full", "completed");

        using (await HeldSyncs.TakeAsync(cluster))
        {
            await Task.WhenAll(
                from shard in Enumerable.Range(0, Shards)
                from silo in cluster.ReplicasOf(shard)
                select cluster.DropReplicaAsync(shard, silo));
            for (int shard = 0; shard < Shards; shard++)
                await cluster.UntilInWindowAsync(shard, replicas: 3);
        }

        await Until.TrueAsync(
            () => cluster.Counters.Syncs("full", "completed") >= completed + (3 * Shards),
            () => $"not all have come back\n{cluster.Counters}");
        await cluster.UntilHealthyAsync(copies: 4);
        Assert.Equal((rounds + Shards, completed + (3 * Shards)), (cluster.Counters.Rounds, cluster.Counters.Syncs("full", "completed")));
        await cluster.UntilDigestsAreEqualAsync(copies: 4);
    }

    /// <summary>
    /// The replicas attach within one window under continuous writes. They must share one snapshot and receive all concurrent writes.
    /// </summary>
    [Fact]
    public async Task Three_replicas_that_attach_together_under_writes_share_a_snapshot_and_end_equal()
    {
        GridCluster cluster = await four.HealthyAsync();
        await LoadAsync(cluster, keys: 400);
        await using NumberWriters writers = new(cluster, keys: 16);
        await Until.TrueAsync("writes are acknowledged", () => writers.Acknowledged > 20);
        long rounds = cluster.Counters.Rounds, completed = cluster.Counters.Syncs("full", "completed"), before = writers.Acknowledged;

        using (await HeldSyncs.TakeAsync(cluster))
        {
            await Task.WhenAll(cluster.ReplicasOf(0).Select(silo => cluster.DropReplicaAsync(0, silo)));
            await cluster.UntilInWindowAsync(shard: 0, replicas: 3);
            await Until.TrueAsync("writes are acknowledged while the replicas wait", () => writers.Acknowledged > before);
        }

        await Until.TrueAsync(() => cluster.Counters.Syncs("full", "completed") >= completed + 3, () => $"not all have come\n{cluster.Counters}");
        await cluster.UntilHealthyAsync(copies: 4);
        Assert.Equal((rounds + 1, completed + 3), (cluster.Counters.Rounds, cluster.Counters.Syncs("full", "completed")));
        await writers.StopAndFindAllAsync();
        await cluster.UntilDigestsAreEqualAsync(copies: 4);
    }

    /// <summary>
    /// The throttled load takes longer than a stream may hold a delivery, and the replica's mutation buffer fills early. The command stream
    /// must not treat the replica as a hung consumer. The replica timeout is the longest at which a stream holds a delivery for at most 10
    /// s.
    /// </summary>
    [Fact]
    public async Task A_replica_that_keeps_as_much_as_it_may_during_a_long_load_is_synced_once()
    {
        const int Entries = 200, Meanwhile = 40;
        await using GridCluster cluster = await GridCluster.StartAsync(2, options =>
        {
            Configure(options, shards: 1, replicas: 1);
            SlowDown(options);
            options.ReplicaTimeoutMs = 8000;
            options.KeptBytesMax = 1 << 20;
        });
        await cluster.UntilHealthyAsync(copies: 2);
        await LoadAsync(cluster, Entries, ValueBytes);

        InProcessSiloHandle replica = Assert.Single(cluster.ReplicasOf(0));
        long rounds = cluster.Counters.Rounds, completed = cluster.Counters.Syncs("full", "completed");
        await cluster.DropReplicaAsync(0, replica);
        await Until.TrueAsync("the replica loads", () => cluster.Counters.Rounds > rounds);
        await LoadAsync(cluster, Meanwhile, ValueBytes);

        await cluster.UntilHealthyAsync(copies: 2);
        Assert.Equal((rounds + 1, completed + 1), (cluster.Counters.Rounds, cluster.Counters.Syncs("full", "completed")));
        await cluster.UntilDigestsAreEqualAsync(copies: 2);
    }

    /// <summary>
    /// Keeps a stalled replica linked and in sync. Otherwise it would have to resync, and a lone primary would acknowledge writes that are
    /// lost with it.
    /// </summary>
    private static void Configure(GridOptions options, int shards, int replicas)
    {
        options.ShardCount = shards;
        options.Replicas = replicas;
        options.SyncWindowMs = 20;
        options.ReplicaTimeoutMs = 20_000;
    }

    /// <summary>Sets the lowest possible sync rate.</summary>
    private static void SlowDown(GridOptions options)
    {
        options.Compression = ReplicationCompression.None;
        options.SyncBytesPerSecondMax = 1 << 20;
    }

    private static LinkPhase[] PhasesAt(GridCluster cluster, InProcessSiloHandle primary)
    {
        HostedCopy hosted = cluster.ServicesOf(primary).GetRequiredService<CopyHost>().Find(0)!;
        return hosted.Use(_ => hosted.Primary!.ViewLinks().Select(static link => link.Phase).ToArray());
    }

    private static async Task LoadAsync(GridCluster cluster, int keys, int bytes = 1000)
    {
        RawClient client = new(cluster.Client, cluster.Shards);
        for (int key = 0; key < keys; key++)
            Assert.Equal((BatchStatus.Ok, OperationStatus.Ok), await client.SetAsync(1000 + key, new string((char)('a' + (key % 26)), bytes)));
    }

    /// <summary>Holds a copy's lock, which stalls its owner.</summary>
    private sealed class HeldGate : IDisposable
    {
        private readonly ManualResetEventSlim _release = new();
        private readonly Thread _holder;

        public HeldGate(ShardCopy copy)
        {
            using ManualResetEventSlim held = new();
            _holder = new Thread(() =>
            {
                lock (copy.Gate)
                {
                    held.Set();
                    _release.Wait();
                }
            });
            _holder.Start();
            held.Wait();
        }

        public void Dispose()
        {
            _release.Set();
            _holder.Join();
            _release.Dispose();
        }
    }
}
