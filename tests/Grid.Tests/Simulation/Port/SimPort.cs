using System.Diagnostics.CodeAnalysis;
using Grid.Client;
using Grid.Client.Commands;
using Grid.Client.Contracts;
using Grid.Client.Pipelines;
using Grid.Client.Routes;
using Grid.Formats.Operations;
using Grid.Resp.Commands;
using Grid.Resp.Data;
using Grid.Resp.Hosting;
using Grid.Resp.Sessions;
using Microsoft.Extensions.Logging.Abstractions;

namespace Grid.Tests.Simulation.Port;

/// <summary>The Redis port of one silo, with the product's server, its client and its access to the local primaries.</summary>
[SuppressMessage("Design", "CA1001", Justification = "Its timers are on the simulated clock, which ends with the run.")]
internal sealed class SimPort : IRespData, IClusterInfoSource
{
    /// <summary>The keyspace of database 0. No other client uses it.</summary>
    public const string Keyspace = "default";

    private static readonly RespCommandTable Commands = RespCommands.Create(SimCommands.Host.Commands(), SimScripts.Engine);

    private readonly World _world;
    private readonly ClientIdRandom _random;
    private readonly OperationDispatcher _dispatcher;
    private readonly RespCalls _calls;
    private readonly SimHolder? _holder;

    public SimPort(SimSilo silo, SimRandom random)
    {
        Silo = silo;
        _world = silo.World;
        _random = new ClientIdRandom(random.Below(int.MaxValue));
        SimScheduler scheduler = new(_world, silo);
        SimRoutes routes = new(_world, silo, ClientPath.InProcess, scheduler);

        // Timeouts that are shorter than a failover leave outcomes unknown.
        TimeSpan timeout = TimeSpan.FromMilliseconds(random.Chance(0.5) ? random.Between(100, 400) : 3000);
        GridClientOptions options = RespCalls.OptionsOf(timeout, Durability.Replicated);
        options.BatchOperationsMin = 1;
        options.BatchOperationsMax = SimClient.MaxBatchOperations;
        _dispatcher = new OperationDispatcher(options, routes.Router, this, scheduler, scheduler, _random)
        {
            OnElementsLost = (_, _) => HasReportedLoss = true,
        };
        if (_world.Plan.Primary.LeasedCaches?.Contains(Keyspace) is true)
            _holder = new SimHolder(_world, id: -_world.Holders.Count, silo, _dispatcher);
        _dispatcher.Cluster.BeginOpening();

        SimPortSettings settings = new() { RespOrderedWrites = random.Chance(0.2), ClientRequestsMax = random.Chance(0.2) ? 3 : 0 };
        SimPortHost host = new(silo, settings);
        _calls = new RespCalls(
            _dispatcher, static () => KeyspaceRouting.Initial, () => settings.MaxScriptMs, new SimClient.NoSerializer());
        PortPrimaries local = new(
            silo.Front.Shards,
            () => (_world.Plan.Shards, KeyspaceRouting.Initial),
            SimFront.Meter,
            () => _world.Now(silo),
            isPersisted: false,
            _calls.HasCallsFor)
        {
            Replicas = silo.Front.Replicas,
        };
        Server = new RespServer(Commands, this, local, host, host, scheduler, NullLogger<RespServer>.Instance);
    }

    public SimSilo Silo { get; }

    public RespServer Server { get; }

    /// <summary>Whether the port accepts connections.</summary>
    public bool IsOpen => Silo.Up && _dispatcher.ShardCount > 0;

    /// <summary>The ID by which the shards know the port's client.</summary>
    public ulong ClientId => _random.ClientId;

    /// <summary>Whether the port has warned that popped elements may be lost.</summary>
    public bool HasReportedLoss { get; private set; }

    ValueTask<ClusterInfo> IClusterInfoSource.GetAsync() =>
        new(new ClusterInfo(_world.Plan.Shards, GridLimits.KeyBytesMax, GridLimits.ValueBytesMax, "simulated"));

    public int ShardOf(string keyspace, ReadOnlySpan<byte> key) => _calls.ShardOf(keyspace, key);

    public int ShardOf(KeyspaceRouting routing, string keyspace, ReadOnlySpan<byte> key, ulong hash) =>
        _calls.ShardOf(routing, keyspace, key, hash);

    public int[] ShardsOf(string keyspace) => _calls.ShardsOf(keyspace);

    public void Send(ShardCall call, in Operation operation)
    {
        if (call is CallGroup)
            OnGroup(call.Shard);
        _calls.Send(call, operation);
        _holder?.CountHits("PortCacheHit");
    }

    public IKeyspace GetKeyspace(string name) => _calls.GetKeyspace(name);

    public ValueTask<GridValue<byte[]>> WaitAsync(
        string keyspace, KeyWait wait, Func<WaitTicket, ValueTask<GridValue<byte[]>>> attempt, CancellationToken cancellation) =>
        _calls.WaitAsync(keyspace, wait, attempt, cancellation);

    public Task ExportAsync(
        SnapshotContents contents, Func<ReadOnlyMemory<byte>, CancellationToken, ValueTask> write, CancellationToken cancellation) =>
        throw new NotSupportedException();

    public Task<int> CountReplicasAsync(long wanted) => throw new NotSupportedException();

    /// <summary>Sometimes freezes the home of a group until just after its timeout, so that it takes effect after its error.</summary>
    private void OnGroup(int shard)
    {
        _world.Count("PortGroup");
        int freezeMs = (int)_dispatcher.Options.Timeout.TotalMilliseconds + Server.Options.MaxScriptMs + 50;
        if (_world.Directory[shard] is not { Up: true } home || home == Silo || home.FrozenUntilUs > _world.NowUs)
            return;
        if (freezeMs < _world.Plan.Primary.ReplicaTimeoutMs && _world.Happens(0.2))
            home.Freeze(freezeMs);
    }

    /// <summary>Remembers the ID that a client draws. The ID's other bits count the time since a date that no run reaches.</summary>
    private sealed class ClientIdRandom(int seed) : Random(seed)
    {
        public ulong ClientId { get; private set; }

        public override long NextInt64(long minValue, long maxValue)
        {
            long drawn = base.NextInt64(minValue, maxValue);
            ClientId = (ulong)drawn;
            return drawn;
        }
    }
}
