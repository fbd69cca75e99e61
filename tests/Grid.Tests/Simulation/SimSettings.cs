using Grid.Client.Routing;
using Grid.Formats.Operations;
using Grid.Formats.Snapshots;
using Grid.Node;
using Grid.Node.Copies;
using Grid.Node.Settings;
using Grid.Node.Stores;
using Grid.Replication.Primary;
using Grid.Replication.Replica;

namespace Grid.Tests.Simulation;

/// <summary>The settings of a simulated node. It has no journal and sends its snapshots itself, so their limits are unused.</summary>
/// <param name="shardCount">The number of shards.</param>
/// <param name="current">Returns the current settings of the state machines. The simulation notifies them of a change itself.</param>
internal sealed class SimSettings(int shardCount, Func<(PrimaryOptions Primary, ReplicaOptions Replica)> current) : INodeSettings
{
    private NodeOptions? _options;

    event Action? INodeSettings.Changed
    {
        add => throw new NotSupportedException();
        remove => throw new NotSupportedException();
    }

    /// <summary>The routing, which must be set before the first use.</summary>
    public KeyspaceRouting Routing { get; set; } = KeyspaceRouting.Initial;

    public NodeOptions Current
    {
        get
        {
            (PrimaryOptions primary, ReplicaOptions replica) = current();
            if (!ReferenceEquals(_options?.Primary, primary) || !ReferenceEquals(_options?.Replica, replica))
                _options = Create(primary, replica);
            return _options!;
        }
    }

    /// <summary>Creates a node on the world's memory, random numbers and time, as a silo's clock shows it if there is one.</summary>
    public static GridNode CreateNode(
        World world, string name, SimSettings settings, SimSilo? silo, TaskScheduler? background = null, NodeStores? stores = null)
    {
        NodeEnvironment environment = new()
        {
            Now = () => world.Now(silo),
            Hash = ShardHash.Shard,
            Route = RoutingExtensions.ShardOf,
            Background = background ?? TaskScheduler.Default,
            Stores = stores ?? new NodeStores(),
        };
        return new GridNode(new CopyHost(name, world.Pages) { Entropy = world.Random }, settings, environment);
    }

    private NodeOptions Create(PrimaryOptions primary, ReplicaOptions replica) => new()
    {
        ShardCount = shardCount,
        Routing = Routing,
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
