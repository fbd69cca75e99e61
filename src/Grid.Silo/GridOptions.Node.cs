using Grid.Formats.Snapshots;
using Grid.Node.FullSync;
using Grid.Node.Settings;

namespace Grid.Silo;

/// <content>The settings that the silo passes to its node.</content>
public sealed partial class GridOptions
{
    internal NodeOptions ToNodeOptions() => new()
    {
        ShardCount = ShardCount,
        Routing = Routing,
        Primary = ToPrimaryOptions(),
        Replica = ToReplicaOptions(),
        FlushMs = FlushMs,
        MaxDiskLagMs = DiskLagMsMax,
        BacklogBytes = BacklogBytes,
        CheckpointCodec = Compression switch
        {
            ReplicationCompression.None => SnapshotCodec.None,
            ReplicationCompression.Zstd => SnapshotCodec.Zstd,
            _ => SnapshotCodec.Lz4,
        },
        CheckpointLogBytes = SyncPinBytes,
        MaxCheckpointLogBytes = MaxCheckpointLogBytes,
        MaxLoadBufferBytes = KeptBytesMax,
        MaxScanKeptBytes = SnapshotKeptBytesMax,
        MaxConcurrentSyncs = SnapshotsPerSiloMax > 0 ? SnapshotsPerSiloMax : SyncSlots.DefaultCount,
        MaxSyncBytesPerSecond = SyncBytesPerSecondMax,
        KeepsSpareCopies = DeltaSync && Rebalance,
        RebalanceDelayMs = RebalanceDelayMs,
        ReplicaTimeoutMs = ReplicaTimeoutMs,
    };
}
