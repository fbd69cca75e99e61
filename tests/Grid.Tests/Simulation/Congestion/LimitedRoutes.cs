using Grid.Client.Routes;
using Grid.Formats.Buffers;
using Grid.Transport;
using Grid.Transport.Connections;

namespace Grid.Tests.Simulation.Congestion;

/// <summary>
/// The real router and carriers of a client behind a limited link. Only discovery is modeled: it reopens connections while the link is
/// up, and replaces a broken route when its silo answers a poll in time.
/// </summary>
internal sealed class LimitedRoutes : IShardTransport
{
    private const int PollUs = 1_000_000;
    private const int PollTimeoutMs = 500;

    private readonly World _world;
    private readonly SimScheduler _scheduler;
    private readonly RouteTable _table = new(throughOtherSilos: true);
    private readonly LimitedGateway[] _gateways;
    private readonly SiloRoute?[] _routes;
    private readonly RequestConnection?[] _connections;
    private readonly bool _isDirect;

    public LimitedRoutes(World world, SimScheduler scheduler, long bytesPerSecond, bool isDirect)
    {
        _world = world;
        _scheduler = scheduler;
        _isDirect = isDirect;
        Up = new LimitedLink(world, bytesPerSecond);
        Down = new LimitedLink(world, bytesPerSecond);
        _gateways = [.. world.Silos.Select(silo => new LimitedGateway(silo, Up, Down))];
        _routes = new SiloRoute?[_gateways.Length];
        _connections = new RequestConnection?[_gateways.Length];
        Router = new ShardRouter(new BoundedCalls(this, BoundedCalls.MaxBytesDuringDiscovery), _table);
        world.Silos.ForEach(Poll);
    }

    public LimitedLink Up { get; }

    public LimitedLink Down { get; }

    public ShardRouter Router { get; }

    /// <summary>Fails the requests in flight on both carriers.</summary>
    public void Reset()
    {
        Array.ForEach(_connections, static connection => connection?.Close(new IOException("reset")));
        Array.ForEach(_routes, static route => route?.Abandon("reset"));
    }

    ValueTask<PooledBuffer> IShardTransport.ExecuteAsync(int shard, PooledBuffer request) =>
        new HeldBundles(_gateways[shard % _gateways.Length]).ExecuteAsync(shard, request);

    private void Poll(SimSilo silo)
    {
        bool isLinkUp = _world.NowUs >= Math.Max(Up.DownUntilUs, Down.DownUntilUs);
        if (_isDirect && isLinkUp && _connections[silo.Index] is not { IsOpen: true })
            _connections[silo.Index] = Connect(silo);
        long deadlineMs = _world.NowMs + PollTimeoutMs;
        _gateways[silo.Index].Poll(() =>
        {
            if (_world.NowMs <= deadlineMs)
                Renew(silo.Index);
        });
        _world.After(PollUs, null, () => Poll(silo));
    }

    private void Renew(int silo)
    {
        if (_routes[silo] is not { IsBroken: false })
        {
            _routes[silo]?.Abandon("replaced");
            BundleChannel bundles = new(_gateways[silo], Router, maxInFlight: 2, _scheduler, new MonotonicClock(_scheduler));
            _routes[silo] = new SiloRoute(Lanes.One, _ => _connections[silo], bundles);
        }

        _table.Routes = [.. _world.Directory.Select(primary => _routes[primary?.Index ?? silo])];
    }

    private RequestConnection Connect(SimSilo silo)
    {
        LimitedSocket requests = new(Up, silo);
        LimitedSocket replies = new(Down, null);
        _ = new SimConnection(new DuplexPipe(requests.Output, replies), silo).RunAsync();
        RequestConnection connection = new(new DuplexPipe(replies.Output, requests), _scheduler, _scheduler);
        requests.IsClosed = () => connection.IsClosed;
        connection.Start();
        return connection;
    }
}
