using Grid.Formats.Snapshots;
using Grid.Node.Settings;
using Grid.Replication.Primary;
using Grid.Replication.Replica;

namespace Grid.Tests.Simulation;

/// <summary>The settings of a simulated node. It has no journal and sends its snapshots itself, so their limits are unused.</summary>
/// <remarks>The simulation notifies the state machines of a change itself.</remarks>
internal sealed class SimSettings(SimSilo silo) : INodeSettings
{
    private NodeOptions? _options;

    event Action? INodeSettings.Changed
    {
        add => throw new NotSupportedException();
        remove => throw new NotSupportedException();
    }

    public NodeOptions Current
    {
        get
        {
            if (!ReferenceEquals(_options?.Primary, silo.PrimaryOptions) || !ReferenceEquals(_options?.Replica, silo.ReplicaOptions))
                _options = Create(silo.PrimaryOptions, silo.ReplicaOptions);
            return _options!;
        }
    }

    private NodeOptions Create(PrimaryOptions primary, ReplicaOptions replica) => new()
    {
        ShardCount = silo.World.Plan.Shards,
        Routing = silo.World.Database?.Routing ?? silo.World.Plan.Routing,
        Primary = primary,
        Replica = replica,
        ReplicaTimeoutMs = replica.ReplicaTimeoutMs,
        KeepsSpareCopies = false,
        RebalanceDelayMs = 0,
        FlushMs = 0,
        MaxDiskLagMs = 0,
        BacklogBytes = 0,
        CheckpointCodec = SnapshotCodec.None,
        CheckpointLogBytes = 0,
        MaxCheckpointLogBytes = 0,
        MaxLoadBufferBytes = 0,
        MaxScanKeptBytes = 0,
        MaxConcurrentSyncs = 0,
        MaxSyncBytesPerSecond = 0,
    };
}
