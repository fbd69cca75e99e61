using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Snapshots;
using Grid.Formats.Vcs;
using Grid.Node.FullSync;
using Grid.Node.Settings;
using Grid.Replication.CommandStream;
using Grid.Replication.Delta;
using Grid.Replication.Links;
using Grid.Replication.Primary;
using Grid.Replication.Replica;
using Grid.Replication.Time;
using Grid.Silo.Hosting;
using Grid.Silo.Membership.Peers;
using Grid.Storage;

namespace Grid.Silo;

/// <summary>Derives the options of the node, the replication protocol and the command engine from a silo's settings.</summary>
internal static class GridOptionsMapping
{
    /// <summary>The silos of a process share its heap.</summary>
    private static readonly HistoryBudget Histories = new(Heap.LimitBytes / 32);

    /// <summary>Returns the silence that a sync survives. It ends before Orleans' response timeout would fail the sync's streams.</summary>
    public static int MaxSyncPauseMs(this GridOptions options) =>
        Math.Max(options.ReplicaTimeoutMs, Math.Min(options.MaxPauseMs, StreamDeliveryTimeout.ReplicaTimeoutMsMax));

    public static NodeOptions ToNodeOptions(this GridOptions options) => new()
    {
        ShardCount = options.ShardCount,
        Routing = options.Routing,
        Primary = options.ToPrimaryOptions(),
        Replica = options.ToReplicaOptions(),
        FlushMs = options.FlushMs,
        MaxDiskLagMs = options.DiskLagMsMax,
        BacklogBytes = options.BacklogBytes,
        CheckpointCodec = options.Compression switch
        {
            ReplicationCompression.None => SnapshotCodec.None,
            ReplicationCompression.Zstd => SnapshotCodec.Zstd,
            _ => SnapshotCodec.Lz4,
        },
        CheckpointLogBytes = options.SyncPinBytes,
        MaxCheckpointLogBytes = options.MaxCheckpointLogBytes,
        MaxLoadBufferBytes = options.KeptBytesMax,
        MaxScanKeptBytes = options.SnapshotKeptBytesMax,
        MaxConcurrentSyncs = options.SnapshotsPerSiloMax > 0 ? options.SnapshotsPerSiloMax : SyncSlots.DefaultCount,
        MaxSyncBytesPerSecond = options.SyncBytesPerSecondMax,
        KeepsSpareCopies = options.DeltaSync && options.Rebalance,
        RebalanceDelayMs = options.RebalanceDelayMs,
        ReplicaTimeoutMs = options.ReplicaTimeoutMs,
    };

    public static PrimaryOptions ToPrimaryOptions(this GridOptions options) => new()
    {
        Replicas = options.Replicas,
        MinInSync = options.MinInSync,
        ReplicaTimeoutMs = options.ReplicaTimeoutMs,
        MaxSyncPauseMs = options.MaxSyncPauseMs(),
        LeaseMs = options.LeaseMs,
        ReadLeases = options.ReplicaReads,
        PauseMs = options.ProbeTimeoutMs,
        HeartbeatMs = Math.Max(Ticks.EveryMs, Math.Min(options.ReplicaTimeoutMs / 8, options.LeaseMs / 4)),
        EarlyMs = Ticks.EveryMs / 2,
        SyncWindowMs = options.SyncWindowMs,
        MaxCohortWaitMs = options.SyncWindowMs > 0 ? JoiningSilos.MaxWaitMs : 0,
        LoadingItemBytes = (int)Math.Min(64 << 10, options.SyncPinBytes / 8),
        MaxCohort = options.MaxCohort,
        Compress = options.Compression != ReplicationCompression.None,
        Codec = options.Compression == ReplicationCompression.Zstd ? VcsCodec.Zstd : VcsCodec.Lz4,
        PackFromBytes = 64,
        BulkFromBytes = 16 << 10,
        PacksWithinZone = options.CompressionEffort == CompressionEffort.Full,
        HistoryBudget = Histories,
        MixedCohort = options.MixedCohort,
        Checksums = options.Checksums,
        DualChannel = options.DualChannel,
        Transport = options.SyncTransport,
        SavedSnapshotMs = options.SavedSnapshotMs,
        Delta = options.DeltaSync ? DeltaOptions.Default : null,

        // A longer window is meant to wait for silos that have not begun to join.
        ClosesCompleteWindow = options.SyncWindowMs <= GridOptions.DefaultSyncWindowMs,
        BacklogBytesMax = options.BacklogBytes,
        BacklogBudget = options.BacklogBudget,
        BacklogMsMax = options.BacklogMsMax,
        SyncPinBytes = options.SyncPinBytes,
        SyncPinBytesMax = options.SyncPinBytesMax,
        Keyspaces = options.BoundsOfShard(),
        LeasedCaches = options.LeasedCaches(),
        DefaultBounds = options.Profile == GridProfile.Cache ? options.DefaultBoundsOf : null,
        UncommittedBytesMax = options.UncommittedBytesMax,
        SnapshotKeptBytesMax = options.SnapshotKeptBytesMax,
        DiskLagMsMax = options.DiskLagMsMax,
    };

    public static ReplicaOptions ToReplicaOptions(this GridOptions options) => new()
    {
        Capabilities = (options.DualChannel ? ReplicaCapabilities.DualChannel : ReplicaCapabilities.None)
            | options.Compression switch
            {
                ReplicationCompression.None => ReplicaCapabilities.None,
                ReplicationCompression.Zstd => ReplicaCapabilities.Lz4 | ReplicaCapabilities.Zstd,
                _ => ReplicaCapabilities.Lz4,
            },
        LoadMode = options.LoadMode,

        // The differences are held in memory together with the old data, which Discard is meant to avoid.
        Delta = !options.DeltaSync ? null
            : options.LoadMode == LoadMode.Discard ? new DeltaOptions { MaxShare = 0.125 } : DeltaOptions.Default,
        BacklogBytesMax = options.BacklogBytes,
        BacklogBudget = options.BacklogBudget,
        BacklogMsMax = options.BacklogMsMax,
        KeptBytesMax = options.KeptBytesMax,
        MinAppliedTogether = 32,
        ReadLeases = options.ReplicaReads,
        ReplicaTimeoutMs = options.ReplicaTimeoutMs,
        MaxSyncPauseMs = options.MaxSyncPauseMs(),
        FaultedMs = options.FaultedMs,
    };

    public static CallLimits ToCallLimits(this GridOptions options) =>
        new(options.MaxCallKeys, options.MaxCallCommands, options.MaxCallSteps);

    private static HashSet<string>? LeasedCaches(this GridOptions options) =>
        options.LimitsInForce.Select(static pair => pair.Key).Where(options.HasLeasedCache).ToHashSet() is { Count: > 0 } names ? names : null;

    /// <summary>A keyspace has no bounds while it follows a source, or while some of its keys are in two shards.</summary>
    private static Dictionary<string, KeyspaceBounds> BoundsOfShard(this GridOptions options) => options.LimitsInForce
        .Where(pair => options.Routing.AllowsEviction(pair.Key))
        .ToDictionary(static pair => pair.Key, pair => options.BoundsOf(pair.Key, pair.Value), StringComparer.Ordinal);

    /// <summary>A restore evicts only for the silos' memory, because a single batch can exceed the keyspace's own limits.</summary>
    private static KeyspaceBounds BoundsOf(this GridOptions options, string keyspace, KeyspaceLimits limits)
    {
        if (options.Routing.SuspendsRemovals(keyspace))
            limits = new KeyspaceLimits { Eviction = limits.Eviction };
        return new KeyspaceBounds
        {
            EntriesMax = LimitOf(limits.EntriesMax),
            BytesMax = LimitOf(limits.BytesMax),
            Eviction = limits.Eviction,
            TimeToLiveMs = limits.TimeToLiveMs,
            IdleMs = limits.IdleMs,
            IsSingleShard = options.Routing.IsSingleShard(keyspace),
        };
    }

    /// <summary>Returns the bounds of a keyspace that is not among <see cref="GridOptions.LimitsInForce"/>, or null if it has none.</summary>
    private static KeyspaceBounds? DefaultBoundsOf(this GridOptions options, string keyspace) =>
        options.EvictsByProfile(keyspace) && options.Routing.AllowsEviction(keyspace)
            ? new KeyspaceBounds { Eviction = EvictionPolicy.LeastRecentlyUsed, IsSingleShard = options.Routing.IsSingleShard(keyspace) }
            : null;

    private static long LimitOf(long setting) => setting == 0 ? long.MaxValue : setting;
}
