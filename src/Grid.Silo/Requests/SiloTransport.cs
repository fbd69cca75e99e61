using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Hosting;
using Grid.Client.Local;
using Grid.Client.Routes;
using Grid.Node.Pairs;
using Grid.Silo.Contracts;
using Grid.Silo.Membership;
using Grid.Silo.Services;
using Grid.Transport;
using Grid.Transport.Sockets;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Requests;

/// <summary>Provides the routers for requests that start in a silo or pass through it, and keeps their routes to the other silos.</summary>
internal sealed class SiloTransport : IGridTransport
{
    /// <summary>
    /// The maximum number of forwarded bundles in flight to one silo. Forwarded batches arrive out of order, and a batch must never queue
    /// behind one that is waiting for it, so the limit is much higher than for a single client.
    /// </summary>
    private const int MaxRelayedBundles = 256;

    private readonly ILocalShards _shards;
    private readonly ClusterInfoCalls _cluster;
    private readonly BoundedCalls _grains;
    private readonly SiloRoutes _own;
    private readonly SiloRoutes _relayed;

    public SiloTransport(
        ILocalShards shards,
        IGridSiloServiceClient silos,
        ISiloConnections connections,
        IGrainFactory grains,
        SiloMembership membership,
        IOptions<GridClientOptions> options,
        TimeProvider time,
        Lanes lanes,
        PairSender replication,
        SocketLoops loops,
        StoppedCalls? stopped = null)
    {
        _shards = shards;
        ICallWatch watch = new SuspensionWatch(membership);
        watch = stopped?.Guard(watch) ?? watch;
        _cluster = new ClusterInfoCalls(grains, watch);
        _grains = new BoundedCalls(new ShardGrainCalls(grains, watch), BoundedCalls.MaxBytes);
        int maxBundles = options.Value.BundlesInFlightMax;
        _own = new SiloRoutes(maxBundles == 0 ? null : silo => CreateRoute(silo, maxBundles));
        _relayed = new SiloRoutes(maxBundles == 0 ? null : silo => CreateRoute(silo, MaxRelayedBundles));
        LocalChannel local = new(shards, Work, lanes.Count, (lane, work) => replication.FlushOf(lane).HasLinks && loops.TryPost(lane, work));
        Router = new ShardRouter(_grains, _own.Table, local);
        Relay = new ShardRouter(_grains, _relayed.Table);

        SiloRoute CreateRoute(string silo, int maxInFlight)
        {
            ServiceCarrier carrier = new(silos.At(silo), new SuspensionWatch(membership, silo));
            BundleChannel bundles = new(carrier, new ShardRouter(_grains), maxInFlight, ThreadPoolWorkQueue.Instance, new MonotonicClock(time));
            return new SiloRoute(lanes, lane => connections.Find(silo, lane), bundles);
        }
    }

    /// <summary>The router of the application's client.</summary>
    public ShardRouter Router { get; }

    public IWorkQueue Work { get; } = new ThreadPoolWorkQueue();

    /// <summary>Forwards the batches of external clients to other silos.</summary>
    public IShardTransport Relay { get; }

    /// <summary>Calls the shard grains. A batch from another silo is forwarded this way, so that outdated routes cannot form a loop.</summary>
    public IShardTransport Plain => _grains;

    /// <summary>Creates a router that executes the batches of local primaries on up to <paramref name="lanes"/> threads of a queue.</summary>
    public ShardRouter CreateRouter(IWorkQueue work, int lanes) => new(_grains, _own.Table, new LocalChannel(_shards, work, lanes));

    public ValueTask<ClusterInfo> GetAsync() => _cluster.GetAsync();

    /// <summary>Sets the routes. Not thread-safe.</summary>
    /// <param name="siloOfShard">The silo of each shard's primary; null means unknown or local.</param>
    /// <param name="nearerReplicas">The silo of a replica that is nearer than the primary, or null.</param>
    public void SetSilos(IReadOnlyList<string?> siloOfShard, IReadOnlyList<string?> nearerReplicas)
    {
        _own.Set(siloOfShard, nearerReplicas);
        _relayed.Set(siloOfShard, []);
    }

    /// <summary>Returns the silos to which requests were sent since the previous call. Not thread-safe.</summary>
    public HashSet<string> TakeUsedSilos() => [.. _own.TakeUsed(), .. _relayed.TakeUsed()];

    public void Dispose() => SetSilos([], []);

    /// <summary>The routes to the other silos. Without a way to create one, the table stays empty.</summary>
    private sealed class SiloRoutes(Func<string, SiloRoute>? create)
    {
        private readonly Dictionary<string, SiloRoute> _routes = [];
        private HashSet<string> _used = [];

        public RouteTable Table { get; } = new();

        public HashSet<string> TakeUsed()
        {
            NoteUsed();
            HashSet<string> used = _used;
            _used = [];
            return used;
        }

        public void Set(IReadOnlyList<string?> siloOfShard, IReadOnlyList<string?> nearerReplicas)
        {
            if (create is null)
                return;
            NoteUsed();
            HashSet<string?> needed = [.. siloOfShard, .. nearerReplicas];
            foreach ((string silo, SiloRoute route) in _routes)
            {
                // A client does not resend a batch that its shard has received, so it must learn that the reply may be lost.
                if (route.IsBroken)
                    route.Abandon("The silo stopped responding.");
                if (route.IsBroken || !needed.Contains(silo))
                    _routes.Remove(silo);
            }

            SiloRoute?[] routes = [.. siloOfShard.Select(RouteTo)];
            (Table.Routes, Table.PrimaryRoutes) = (routes, routes);
            Table.Silos = [.. siloOfShard.Select(static silo => silo is null ? null : new SiloIdentity(silo))];
            Table.ReplicaRoutes = [.. nearerReplicas.Select(RouteTo)];

            SiloRoute? RouteTo(string? silo) => silo is null ? null : _routes.GetValueOrDefault(silo) ?? (_routes[silo] = create(silo));
        }

        private void NoteUsed()
        {
            foreach ((string silo, SiloRoute route) in _routes)
            {
                if (route.TakeUsed() || route.IsBroken)
                    _used.Add(silo);
            }
        }
    }

    private sealed class ServiceCarrier(IGridSiloService service, SuspensionWatch watch) : IBundleCarrier
    {
        public ValueTask<BatchBundle> ExecuteAsync(BatchBundle bundle) => watch.CallAsync(() => service.ExecuteAsync(bundle));

        public ValueTask<BatchBundle> CollectAsync(long ticket) => watch.CallAsync(() => service.CollectAsync(ticket));
    }
}
