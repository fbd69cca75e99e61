using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Hosting;
using Grid.Client.Local;
using Grid.Client.Pipelines;
using Grid.Client.Routes;
using Grid.Formats.Buffers;
using Grid.Silo.Contracts;
using Grid.Silo.Membership;
using Grid.Silo.Services;
using Grid.Transport;
using Grid.Transport.Connections;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Requests;

/// <summary>
/// Routes requests from within a silo: directly to a local primary, in bundles to other silos, and by plain grain calls if the
/// location is unknown.
/// </summary>
internal sealed class SiloTransport : IGridTransport
{
    /// <summary>
    /// The maximum number of forwarded bundles in flight to one silo. Forwarded batches arrive out of order, and a batch must never queue
    /// behind one that is waiting for it, so the limit is much higher than for a single client.
    /// </summary>
    private const int RelayedUnderWayMax = 256;

    private readonly ILocalShards _shards;
    private readonly OrleansTransport _grains;
    private readonly SiloRoutes _own;
    private readonly SiloRoutes _relayed;

    public SiloTransport(
        ILocalShards shards,
        IGridSiloServiceClient silos,
        ISiloConnections connections,
        IGrainFactory grains,
        SiloMembership membership,
        IOptions<GridClientOptions> options,
        TimeProvider time)
    {
        _shards = shards;
        _grains = new OrleansTransport(grains);
        Plain = new InterruptibleCalls(_grains, membership);
        int maxBundles = options.Value.BundlesInFlightMax;
        _own = new SiloRoutes(silos, connections, Plain, maxBundles, time);
        _relayed = new SiloRoutes(silos, connections, Plain, maxBundles == 0 ? 0 : RelayedUnderWayMax, time);
    }

    /// <summary>The transport that uses only plain grain calls.</summary>
    public InterruptibleCalls Plain { get; }

    public IShardTransport ForWaiting => Plain;

    /// <summary>The transport for client requests that must be forwarded to another silo.</summary>
    public IShardTransport Relay => _relayed.Transport;

    public ValueTask<PooledBuffer> ExecuteAsync(int shard, PooledBuffer request)
    {
        ReplyTask reply = new();
        Send(shard, request, reply, inline: false);
        return new ValueTask<PooledBuffer>(reply.Task);
    }

    public bool CanSendInline(int shard) => !_shards.Contains(shard) && _own.Transport.CanSendInline(shard);

    public RequestConnection? FindConnection(int shard) => !_shards.Contains(shard) ? _own.Transport.FindConnection(shard) : null;

    public void Send(int shard, PooledBuffer request, IReplyReceiver receiver, bool inline)
    {
        if (!_shards.TrySend(shard, request, receiver, inline: false, out _))
            _own.Transport.Send(shard, request, receiver, inline);
    }

    public ValueTask<ClusterInfo> GetAsync() => _grains.GetAsync();

    public Task<FormatLevelRefusal?> RaiseFormatLevelAsync(int level) => _grains.RaiseFormatLevelAsync(level);

    /// <summary>Sets the silo of each shard's primary; null means unknown or local. Not thread-safe.</summary>
    public void SetSilos(IReadOnlyList<string?> siloOfShard)
    {
        _own.Set(siloOfShard);
        _relayed.Set(siloOfShard);
    }

    public void Dispose()
    {
        _own.Set([]);
        _relayed.Set([]);
    }
}

/// <summary>The routes to the other silos.</summary>
internal sealed class SiloRoutes(
    IGridSiloServiceClient silos, ISiloConnections connections, InterruptibleCalls plain, int maxBundles, TimeProvider time)
{
    private readonly MonotonicClock _clock = new(time);
    private readonly Dictionary<string, SiloRoute> _routes = [];

    /// <summary>Sends bundles over the routes, and plain calls for shards without a route.</summary>
    public RoutingTransport Transport { get; } = new(plain);

    public void Set(IReadOnlyList<string?> siloOfShard)
    {
        if (maxBundles == 0)
            return;
        foreach (string gone in _routes.Where(route => route.Value.IsBroken || !siloOfShard.Contains(route.Key)).Select(static route => route.Key).ToArray())
            _routes.Remove(gone);
        SiloRoute?[] routes = [.. siloOfShard.Select(silo => silo is null ? null : RouteTo(silo))];
        (Transport.Routes, Transport.PrimaryRoutes) = (routes, routes);
    }

    private SiloRoute RouteTo(string silo)
    {
        if (!_routes.TryGetValue(silo, out SiloRoute? route))
        {
            ServiceCarrier carrier = new(silo, silos.At(silo), plain);
            BundleChannel bundles = new(carrier, plain, maxBundles, ThreadPoolWorkQueue.Instance, _clock);
            _routes.Add(silo, route = new SiloRoute(() => connections.Find(silo), bundles));
        }

        return route;
    }

    private sealed class ServiceCarrier(string silo, IGridSiloService service, InterruptibleCalls calls) : IBundleCarrier
    {
        public ValueTask<BatchBundle> ExecuteAsync(BatchBundle bundle) =>
            calls.CallAsync(silo, (service, bundle), static call => call.service.ExecuteAsync(call.bundle));

        public ValueTask<BatchBundle> CollectAsync(long ticket) =>
            calls.CallAsync(silo, (service, ticket), static call => call.service.CollectAsync(call.ticket));
    }
}
