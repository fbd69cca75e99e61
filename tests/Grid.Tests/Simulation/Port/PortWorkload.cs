namespace Grid.Tests.Simulation.Port;

/// <summary>Redis clients of all silos. Each sends a pipeline and awaits its replies, and sometimes hangs up and connects again.</summary>
internal sealed class PortWorkload : IWorkload
{
    private const int MaxThinkUs = 30_000;

    /// <summary>The probability that a client hangs up, each time that it finds a command unanswered.</summary>
    private const double HangUpChance = 0.03;

    private readonly World _world;
    private readonly SimRandom _random;
    private readonly PortLists _lists;
    private readonly PortJobs _jobs;
    private readonly PortFlags _flags;
    private readonly PortChains _chains;
    private readonly PortCounts _counts;
    private readonly List<SimPort> _ports = [];
    private readonly List<PortConnection> _connections = [];

    private PortWorkload(World world, bool hasChains, bool hasWalks)
    {
        _world = world;
        _random = world.RandomOf("Redis clients");
        _lists = new PortLists(world, _random, hasWalks);
        _jobs = new PortJobs(world, _random);
        _flags = new PortFlags(world, _random, Connect);
        _chains = new PortChains(world, _random, Connect);
        _counts = new PortCounts(world, _random);
        Action<PortConnection>[] clients = hasChains ? [_chains.Write, _chains.Write, _chains.Write] :
        [
            _lists.Start, _lists.Start, _lists.Start, _lists.Start, _jobs.Produce, _jobs.Produce,
            _jobs.Consume, _jobs.Consume, _jobs.Consume, _jobs.Consume, _flags.Publish,
        ];
        int counters = world.Plan.Primary.LeasedCaches is null ? 0 : 6;
        foreach (Action<PortConnection> start in clients.Concat(Enumerable.Repeat(_counts.Start, counters)))
            Think(start, connection: null);
        ResetDeadConnections();
    }

    /// <summary>Whether every command has ended (P5), except those that wait for a job without a timeout.</summary>
    public bool IsIdle => _connections.TrueForAll(connection =>
        connection.Unanswered == 0 || (connection.IsOpen && _jobs.IsBlockedWithoutTimeout(connection)));

    /// <summary>Adds the ports to a plan with several shards, and slows its other clients.</summary>
    public static SimPlan AddTo(SimPlan plan, bool hasChains = false, bool hasWalks = false) => plan with
    {
        Silos = 4,
        Clients = 1,
        ThinkMs = 50,
        ChaosMs = hasChains ? 2500 : 5000,
        NemesisMs = 600,
        HandOverMs = 700,
        Primary = plan.Primary with { Replicas = 2 },
        Script = world => world.Workload = new PortWorkload(world, hasChains, hasWalks),
    };

    /// <summary>Checks the replies and the final state. A loss spreads to other shards, and voids them.</summary>
    public void Check()
    {
        if (_world.Oracles.Any(static oracle => oracle.HasHoles))
            return;
        _lists.Check();
        _jobs.Check(_ports);
        _flags.Check();
        _chains.Check();
        _counts.Check();
        _world.Count("PortChecked");
    }

    private void Think(Action<PortConnection> start, PortConnection? connection) => _world.After(_random.Below(MaxThinkUs), null, () =>
    {
        if (_world.AreClientsStopped)
            return;
        connection = connection is { IsOpen: true } ? connection : Connect();

        // The calm phase needs only enough commands to show that the ports work.
        if (connection is { Unanswered: 0 } && (_world.Chaos || _random.Chance(0.1)))
            start(connection);
        else if (connection is { Unanswered: > 0 } && _world.Chaos && _random.Chance(HangUpChance))
            connection.HangUp();
        Think(start, connection);
    });

    private PortConnection? Connect()
    {
        SimSilo silo = _random.Pick(_world.Silos);
        if (silo.Up && !_ports.Exists(port => port.Silo == silo))
            _ports.Add(new SimPort(silo, _random));
        return _ports.Find(port => port.Silo == silo) is { IsOpen: true } open ? Connect(open) : null;
    }

    private PortConnection Connect(SimPort port)
    {
        _connections.Add(new PortConnection(port, isResp3: _random.Chance(0.5)));
        return _connections[^1];
    }

    private void ResetDeadConnections()
    {
        foreach (PortConnection connection in _connections.Where(static connection => !connection.Port.Silo.Up))
            connection.Reset();
        _connections.RemoveAll(static connection => connection.Unanswered == 0 && !connection.IsOpen);
        _world.After(MaxThinkUs, null, ResetDeadConnections);
    }
}
