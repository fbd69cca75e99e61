using System.Collections.Frozen;
using System.Diagnostics.Metrics;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Node;
using Grid.Node.Pairs;
using Grid.Node.Stores;
using Grid.Node.Telemetry;
using Grid.Replication.Primary;
using Grid.Replication.Replica;
using Grid.Storage;
using Grid.Tests.Simulation;
using Grid.Transport;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging;

namespace Grid.Tests.Nodes.Simulated;

/// <summary>Hosts a real <see cref="GridNode"/> and its <see cref="PairSender"/>, as a silo does.</summary>
internal sealed class SimulatedNode : ISiloRoutes, IShardTransport, ILogger<PairSender>, IDisposable
{
    private static readonly PrimaryOptions PrimaryOptions = new() { Replicas = 2, MinInSync = 1, Compress = false, SyncWindowMs = 10 };

    /// <summary>The entries expire often, and do not all fit.</summary>
    private static readonly PrimaryOptions StoreOptions = PrimaryOptions with
    {
        LeaseMs = 400,
        Keyspaces = new Dictionary<string, KeyspaceBounds>
        {
            [StoreWorkload.Keyspace] =
                new() { EntriesMax = StoreWorkload.KeysPerShard - 3, Eviction = EvictionPolicy.LeastRecentlyUsed, TimeToLiveMs = 300 },
        },
    };

    /// <summary>Only a keyspace without bounds uses the short path for plain sets.</summary>
    private static readonly PrimaryOptions UnboundedStoreOptions = PrimaryOptions with { LeaseMs = 400 };

    private static readonly ReplicaOptions ReplicaOptions = new();
    private static readonly ReplicationInstruments Instruments = new(new Meters());

    private readonly NodeCluster _cluster;
    private readonly SortedDictionary<int, NodeRoute> _routes = [];
    private readonly SortedDictionary<int, NodeReplica> _replicas = [];

    public SimulatedNode(NodeCluster cluster, int index)
    {
        _cluster = cluster;
        Index = index;
        Name = $"n{index}";
        NodeStores stores = new();
        PrimaryOptions options = cluster.Store is null ? PrimaryOptions : cluster.World.Seed % 4 == 0 ? UnboundedStoreOptions : StoreOptions;
        SimSettings settings = new(NodeCluster.Shards, () => (options, ReplicaOptions));
        if (cluster.Store is { } store)
        {
            StoreLimits limits = new(store.MaxBatchSize, MaxConcurrency: 2, TimeSpan.FromMilliseconds(SimDatabase.TimeoutMs));
            stores.TryAdd(
                StoreWorkload.Keyspace,
                new(StoreWorkload.Keyspace, cluster.Database, limits, cluster.Scheduler, cluster.Scheduler, static _ => { }));
            settings.Routing = KeyspaceRouting.Initial.With(FrozenDictionary.Create(KeyValuePair.Create(StoreWorkload.Keyspace, store)));
        }

        Node = SimSettings.CreateNode(cluster.World, Name, settings, silo: null, new SimTurns(cluster.World), stores);
        Flush = new PairFlush(cluster.Scheduler);
        Sender = new PairSender(
            silo => RouteTo(cluster.Find(silo)), Flush, Node.Primaries, Instruments, cluster.Scheduler, cluster.Scheduler, this);
        cluster.World.After(cluster.World.Random.Below(50_000), null, Tick);
    }

    public int Index { get; }

    public string Name { get; }

    public GridNode Node { get; }

    public PairFlush Flush { get; }

    public PairSender Sender { get; }

    public NodeVersion Version { get; set; } = NodeVersion.Duplex;

    /// <summary>Whether large calls take long to arrive.</summary>
    public bool IsSlow { get; set; }

    /// <summary>The primaries whose terms have not ended, including deposed ones.</summary>
    public List<NodePrimary> Primaries { get; } = [];

    /// <summary>The shards of the items that the current read or call has delivered so far.</summary>
    public List<int> ShardsInRead { get; } = [];

    /// <summary>Whether a copy was taken over during the current read or call.</summary>
    public bool HasTakeoverInRead { get; set; }

    IShardTransport ISiloRoutes.Elsewhere => this;

    public NodeRoute RouteTo(SimulatedNode other) =>
        _routes.TryGetValue(other.Index, out NodeRoute? route) ? route : _routes[other.Index] = new NodeRoute(_cluster, this, other);

    public NodeReplica ReplicaOf(int shard) =>
        _replicas.TryGetValue(shard, out NodeReplica? replica) ? replica : _replicas[shard] = new NodeReplica(_cluster, this, shard);

    public ServedSilo Serve(SimulatedNode other, ConnectionContext context, Action<ServedSilo>? onDuplex) =>
        new(other.Name, context, _cluster.Scheduler, Node.Replication, Node.Requests, this, this) { OnDuplex = onDuplex };

    public void BeginRead(string route)
    {
        _cluster.World.Count(route);
        ShardsInRead.Clear();
        HasTakeoverInRead = false;
    }

    public void Dispose()
    {
        Sender.Dispose();
        Node.Copies.Dispose();
    }

    ValueTask<PooledBuffer> IShardTransport.ExecuteAsync(int shard, PooledBuffer request) => throw new NotSupportedException();

    void ISiloRoutes.ReceiveMessage(int shard, ReadOnlySpan<byte> message) => throw new NotSupportedException();

    void ISiloRoutes.CountRead(int batches) => throw new NotSupportedException();

    IDisposable? ILogger.BeginScope<TState>(TState state) => null;

    bool ILogger.IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning;

    /// <summary>The pair code catches its internal errors, and logs them as warnings.</summary>
    void ILogger.Log<TState>(
        LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
        _cluster.World.Fail($"{Name}: {formatter(state, exception)}: {exception}");

    private void Tick()
    {
        foreach (SimulatedNode other in _cluster.Nodes.Where(other => other != this))
            RouteTo(other).Maintain();
        using (FlushScope.Begin())
        {
            foreach (NodePrimary primary in Primaries.ToArray())
                primary.Tick();
            foreach (NodeReplica replica in _replicas.Values)
                replica.Tick();
        }

        _cluster.World.After(50_000, null, Tick);
    }

    private sealed class Meters : IMeterFactory
    {
        public Meter Create(MeterOptions options) => new("Grid.Tests.Nodes");

        public void Dispose()
        {
        }
    }
}
