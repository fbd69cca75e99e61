using Grid.Formats.Operations;
using Grid.Formats.Snapshots;
using Grid.Replication.Primary;
using Grid.Replication.Replica;

namespace Grid.Node.Settings;

/// <summary>The settings of a node at one moment. The host validates them.</summary>
internal sealed record NodeOptions
{
    /// <summary>The number of shards in the cluster.</summary>
    public required int ShardCount { get; init; }

    /// <summary>How the keys of each keyspace map to shards.</summary>
    public required KeyspaceRouting Routing { get; init; }

    /// <summary>The settings of primaries. All shards share the instance, so that it stays in the CPU's cache.</summary>
    public required PrimaryOptions Primary { get; init; }

    /// <summary>The settings of replicas.</summary>
    public required ReplicaOptions Replica { get; init; }

    /// <summary>The maximum time before a write reaches the disk.</summary>
    public required int FlushMs { get; init; }

    /// <summary>How far the disk may fall behind before it counts as failing.</summary>
    public required int MaxDiskLagMs { get; init; }

    /// <summary>The size of the mutations that each copy retains in its log.</summary>
    public required long BacklogBytes { get; init; }

    /// <summary>The compression of the checkpoints that are written from memory.</summary>
    public required SnapshotCodec CheckpointCodec { get; init; }

    /// <summary>The size of the mutations that a log retains during the first attempt at a checkpoint.</summary>
    public required long CheckpointLogBytes { get; init; }

    /// <summary>The limit up to which later attempts double <see cref="CheckpointLogBytes"/>.</summary>
    public required long MaxCheckpointLogBytes { get; init; }

    /// <summary>The maximum size of the mutations that a replica buffers while it loads a snapshot.</summary>
    public required long MaxLoadBufferBytes { get; init; }

    /// <summary>The maximum size of the old entries that a scan of a copy preserves.</summary>
    public required long MaxScanKeptBytes { get; init; }

    /// <summary>The maximum number of full syncs that the node serves at once.</summary>
    public required int MaxConcurrentSyncs { get; init; }

    /// <summary>The maximum total rate of the syncs that the node serves, or 0 for no limit.</summary>
    public required long MaxSyncBytesPerSecond { get; init; }

    /// <summary>Whether a copy that was replaced during an absence is kept for a delta sync.</summary>
    public required bool KeepsSpareCopies { get; init; }

    /// <summary>How long the rebalancer waits after a membership change.</summary>
    public required int RebalanceDelayMs { get; init; }

    /// <summary>How long a link may be silent before it ends.</summary>
    public required int ReplicaTimeoutMs { get; init; }
}
