using Grid.Client.Local;
using Grid.Client.Routes;
using Grid.Silo.Requests;
using Grid.Transport;
using Grid.Transport.Connections;

namespace Grid.Tests.Simulation;

/// <summary>
/// Keeps the routes of a client's real router, as discovery does: it replaces broken routes, and its map of the primaries is late, has
/// gaps and is sometimes wrong.
/// </summary>
internal sealed class SimRoutes
{
    private readonly World _world;
    private readonly SimSilo? _home;
    private readonly ClientPath _path;
    private readonly SimScheduler _scheduler;
    private readonly SimGrainCalls _grains;
    private readonly RouteTable _table = new();
    private readonly Dictionary<SimSilo, SiloRoute> _routes = [];
    private readonly Dictionary<SimSilo, RequestConnection> _connections = [];
    private readonly int _maxBundles;

    public SimRoutes(World world, SimSilo? home, ClientPath path, SimScheduler scheduler)
    {
        _world = world;
        _home = home;
        _path = path;
        _scheduler = scheduler;
        _grains = new SimGrainCalls(world, home);
        _maxBundles = world.Random.Between(1, 3);
        LocalChannel? local = home is { IsClientMachine: false, Front: var front }
            ? new(new InProcessShards(front.Shards, front.Reads), scheduler)
            : null;
        Router = new ShardRouter(_grains, _table, local);
        if (path != ClientPath.GrainCalls)
            world.After(world.Random.Below(100_000), home, Refresh);
    }

    public ShardRouter Router { get; }

    private void Refresh()
    {
        SiloRoute?[] routes = [.. Enumerable.Range(0, _world.Plan.Shards).Select(shard => RouteTo(Locate(shard)))];
        (_table.Routes, _table.PrimaryRoutes) = (routes, routes);

        // The replica in the client's zone is on any silo, which may have no copy.
        if (_world.Plan.Replica.ReadLeases)
            _table.ReplicaRoutes = [.. routes.Select(_ => RouteTo(_world.Random.Chance(0.7) ? _world.Random.Pick(_world.Silos) : null))];
        _world.After(_world.Random.Between(200, 700) * 1000L, _home, Refresh);
    }

    private SimSilo? Locate(int shard)
    {
        if (!_world.Chaos || _world.Random.Chance(0.6))
            return _world.Directory[shard];
        return _world.AnyActivation(shard) ?? _world.Random.Below(4) switch
        {
            0 => null,
            1 => _world.Random.Pick(_world.Silos),
            _ => _world.Directory[shard],
        };
    }

    private SiloRoute? RouteTo(SimSilo? silo)
    {
        if (silo is not { Up: true } || silo == _home)
            return null;
        if (_path >= ClientPath.Connections && _connections.GetValueOrDefault(silo) is not { IsOpen: true })
            _connections[silo] = SimConnection.Open(_home, _scheduler, silo);
        if (_routes.GetValueOrDefault(silo) is { IsBroken: false } route)
            return route;
        if (_path == ClientPath.Fronts)
            return _routes[silo] = new SiloRoute(Lanes.One, static _ => null, ToFront(silo, _maxBundles), ToFront(silo, maxInFlight: 1));
        BundleChannel bundles = new(new SimBundleCalls(_world, _home, silo), new ShardRouter(_grains), _maxBundles, _scheduler, new MonotonicClock(_scheduler));
        return _routes[silo] = new SiloRoute(Lanes.One, _ => _connections.GetValueOrDefault(silo), bundles);
    }

    private BundleChannel ToFront(SimSilo silo, int maxInFlight) =>
        new(new SimFrontCalls(_world, silo), Router, maxInFlight, _scheduler, new MonotonicClock(_scheduler)) { SendsInline = true };
}
