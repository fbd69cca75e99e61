using Grid.Client;
using Grid.Formats.Operations;
using Grid.Replication.Primary;

namespace Grid.Tests.Simulation.Pairs;

/// <summary>A client that writes to many shards at once, so that the frames between silos carry the items of several shards.</summary>
/// <remarks>The client's own checks cover the outcomes of its calls.</remarks>
internal sealed class FrameWorkload : IWorkload
{
    /// <summary>The size of a value that is too large for a direct connection.</summary>
    public const int LargeValueBytes = 530_000;

    private const string Keyspace = "frames";
    private const int MaxOpenWrites = 4;

    /// <summary>A few round trips. It is less than a tick, so a write that waits for one is too slow.</summary>
    private const int MaxCommitUs = 30_000;

    private static readonly string LargeValue = new('.', LargeValueBytes);

    private readonly World _world;
    private readonly SimClient _client;
    private readonly SimRandom _random;
    private readonly int? _slowShard;
    private readonly int _linksEndedInSetup;
    private readonly List<SimCall> _open = [];

    private FrameWorkload(World world, bool hasSlowShard)
    {
        _world = world;
        _client = world.Clients[0];
        _random = world.RandomOf("frames");
        Simulator.CreateShards(world);

        // The slow shard shares its lines with as many others as possible.
        SimSilo busiest = world.Silos.MaxBy(static silo => silo.Front.Shards.Shards().Length)!;
        _slowShard = hasSlowShard ? Array.IndexOf(world.Directory, busiest) : null;
        _linksEndedInSetup = LinksEnded;
        world.After(0, null, Think);
    }

    public bool IsIdle => _client.IsIdle;

    private int LinksEnded => _world.Oracles.Sum(static oracle => oracle.LinksEnded);

    /// <summary>Makes primaries fail while their connections break, and calls are lost, late and repeated.</summary>
    public static SimPlan WithTakeovers(SimPlan plan) => WithPairs(plan) with
    {
        Silos = 4,
        Shards = 12,
        NemesisMs = 300,
        Faults = [Fault.FalseDeath, Fault.FalseDeath, Fault.FalseDeath, Fault.Crash, Fault.Cut, Fault.HandOver, Fault.ReplicaReset],
    };

    /// <summary>The same with four lanes on every other silo, and other numbers on the rest.</summary>
    public static SimPlan WithLanes(SimPlan plan) => WithTakeovers(plan) with { LanesOf = static silo => silo % 2 == 0 ? 4 : silo };

    /// <summary>Gives each silo so many shards that it commits in groups.</summary>
    public static SimPlan WithGroups(SimPlan plan) => plan with { Silos = 3, Shards = 45, ChaosMs = 700 };

    /// <summary>Gives one silo one-way connections or none for a while. Only the network fails.</summary>
    public static SimPlan WithLimitedRoutes(SimPlan plan) => WithPairs(plan) with
    {
        Script = static world =>
        {
            SimPairs limited = world.Faults.Pick(world.Silos).Pairs!;
            limited.Routes = world.Seed % 2 == 0 ? BestRoute.CallsOnly : BestRoute.OneWayConnections;
            world.Workload = new FrameWorkload(world, hasSlowShard: false);
            world.After(world.Plan.ChaosMs * 700L, null, () => limited.Routes = BestRoute.Duplex);
        },
    };

    /// <summary>Gives one shard large writes, whose calls are slow. Nothing else goes wrong.</summary>
    public static SimPlan WithSlowShard(SimPlan plan) => FaultProfile.Reliable(WithPairs(plan)) with
    {
        ChaosMs = 900,
        Script = static world => world.Workload = new FrameWorkload(world, hasSlowShard: true),
    };

    public void Check()
    {
        if (_world.Plan.NemesisMs == 0 && LinksEnded > _linksEndedInSetup)
            throw _world.Violation("Invariant 23: a link has ended although only connections and calls have failed.");
    }

    /// <summary>Only full syncs still use the modeled pipes, so those get no faults of their own.</summary>
    public static SimPlan WithPairs(SimPlan plan) => FaultProfile.Reliable(plan) with
    {
        HasPairs = true,
        IsReliable = false,
        Script = static world => world.Workload = new FrameWorkload(world, hasSlowShard: false),
        Silos = 3,
        Shards = 6,
        Clients = 1,
        Paths = [ClientPath.Connections],
        ChaosMs = 1500,
        ThinkMs = 50,
        ValueBytesMax = 20,
        OwnKeys = 0,
        TightClient = 0,
        CallLost = 0.002,
        CallStuck = 0.0005,
        CallDelayUsMax = 2000,
        ItemRepeated = 0,
        ItemsLeftOver = 0,
        OddSilo = 0,
        SingleChannelSilo = 0,
        DiskFails = 0,
        SendingFails = 0,
        Primary = new PrimaryOptions
        {
            Replicas = 2,
            MinInSync = 1,
            Compress = false,
            SyncWindowMs = 10,
            ReplicaTimeoutMs = 3000,
            HeartbeatMs = 600,
            LeaseMs = 600,
        },
        Replica = plan.Replica with { ReplicaTimeoutMs = 3000 },
    };

    private void Think()
    {
        if (!_world.Chaos)
            return;
        _world.After(_random.Below(12_000), null, Think);
        _open.RemoveAll(static call => call.Outcome is not null);
        for (int shard = 0; shard < _world.Plan.Shards; shard++)
        {
            bool isSlow = shard == _slowShard;
            if (_open.Count(call => call.Shard == shard) < (isSlow ? 1 : MaxOpenWrites) && _random.Chance(0.7))
                Write(shard, isLarge: isSlow);
            if (_slowShard is not null && !isSlow)
                ExpectCommit(shard);
        }
    }

    private void Write(int shard, bool isLarge)
    {
        CallOptions options = new() { Timeout = TimeSpan.FromMilliseconds(_world.Plan.CallTimeoutMs) };
        SimCall call = _client.Begin(shard, OperationKind.Set, Keyspace, _world.KeyOf(shard, _random.Below(_world.Plan.Keys)), options);
        string value = _client.DrawValue(call) + (isLarge ? LargeValue : "");
        _open.Add(call);
        _client.Track([call], _client.Grid.GetKeyspace<string, string>(Keyspace).SetAsync(call.Key, value, options: options));
    }

    private void ExpectCommit(int shard)
    {
        ShardPrimary primary = _world.Directory[shard]!.Slot(shard).Primary!.Core;
        long logEnd = primary.LogEnd;
        _world.After(MaxCommitUs, null, () =>
        {
            if (primary.Committed < logEnd)
                _world.Fail($"Invariant 24: a commit of shard {shard} is late while only shard {_slowShard} has slow calls.");
        });
    }
}
