using System.Diagnostics.CodeAnalysis;
using System.Text;
using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Hosting;
using Grid.Client.Pipelines;
using Grid.Client.Routes;

namespace Grid.Tests.Simulation.Congestion;

/// <summary>
/// A client with default options uses 70% of its link, and keeps starting sets during a short fault. It must then be served again in
/// bounded time and memory. The seed selects the carrier, the fault and the size of the values.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "Its only timer is on the simulated clock, which ends with the run.")]
internal sealed class CongestionScenario : IClusterInfoSource
{
    /// <summary>The number of consecutive seeds that combine every carrier with every fault.</summary>
    public const int Combinations = 10;

    private const long LinkBytesPerSecond = 2 << 20;
    private const double Load = 0.7;

    /// <summary>The calls of one timeout, and the bytes that cannot be withdrawn, drain at the spare 30% of the link.</summary>
    private const int MaxRecoveryMs = 25_000;

    /// <summary>The client has recovered when no call has failed or taken a second for this long.</summary>
    private const int StableMs = 3000;

    /// <summary>The limit for the bytes in Orleans and in sockets, and for those that the link carries more than once.</summary>
    private const long MaxInFlightBytes = 8 << 20;

    private static readonly int[] ValueBytes = [20_000, 300_000, 4000];

    private readonly World _world;
    private readonly LimitedRoutes _routes;
    private readonly OperationDispatcher _dispatcher;
    private readonly IKeyspace _pages;
    private readonly byte[] _value;
    private readonly Fault _fault;
    private readonly bool _isDirect;
    private readonly Queue<(long StartedMs, Task Call)> _calls = new();
    private long _offeredBytes;
    private long _degradedAtMs;
    private bool _isStopped;

    private CongestionScenario(World world)
    {
        _world = world;
        _isDirect = world.Seed % 2 == 0;
        _fault = (Fault)(world.Seed % Combinations / 2);
        _value = new byte[ValueBytes[world.Seed % (ulong)ValueBytes.Length]];
        Simulator.CreateShards(world);
        world.Chaos = false;
        world.AreClientsStopped = true;
        SimScheduler scheduler = new(world, null);
        _routes = new LimitedRoutes(world, scheduler, LinkBytesPerSecond, _isDirect);
        _dispatcher = new OperationDispatcher(new GridClientOptions(), _routes.Router, this, scheduler, scheduler, new Random(1));
        _pages = new GridClient(_dispatcher, new SimClient.NoSerializer()).GetKeyspace("pages");
    }

    private enum Fault
    {
        RequestsStall,
        RepliesStall,
        SlowLink,
        Reset,
        SiloPauses,
    }

    public static SimPlan Plan(SimPlan _) => new()
    {
        Silos = 2,
        Shards = 16,
        Clients = 1,
        Paths = [ClientPath.GrainCalls],
        ChaosMs = 0,
        Keys = 3,
        ValueBytesMax = 20,
        ThinkMs = 100,
        HasOracle = false,
        Primary = new() { Replicas = 0, MinInSync = 0, ReplicaTimeoutMs = 20_000, BacklogBytesMax = 1 << 20 },
        Replica = new(),
        Script = static world => new CongestionScenario(world).Run(),
    };

    ValueTask<ClusterInfo> IClusterInfoSource.GetAsync() =>
        new(new ClusterInfo(_world.Plan.Shards, GridLimits.KeyBytesMax, GridLimits.ValueBytesMax, "simulated"));

    private void Run()
    {
        StartSet();
        _world.RunFor(2000);
        Require(_degradedAtMs == 0, "calls are slow or fail before the fault");
        Inject(_world.Faults.Between(2000, 10_000));
        long endedAtMs = _world.NowMs;
        bool hasRecovered = _world.RunUntil(
            endedAtMs + MaxRecoveryMs + StableMs, () => _world.NowMs - Math.Max(_degradedAtMs, endedAtMs) >= StableMs);
        Require(hasRecovered, $"calls are still slow or fail {MaxRecoveryMs} ms after the fault");
        if (_degradedAtMs > 0)
            _world.Count("RecoveredFromCongestion");
        _isStopped = true;
        _world.AreClientsStopped = false;
    }

    private void Inject(int durationMs)
    {
        long untilUs = _world.NowUs + (durationMs * 1000L);
        switch (_fault)
        {
            case Fault.RequestsStall or Fault.Reset:
                _routes.Up.DownUntilUs = untilUs;
                break;
            case Fault.RepliesStall:
                _routes.Down.DownUntilUs = untilUs;
                break;
            case Fault.SlowLink:
                _routes.Up.BytesPerSecond = LinkBytesPerSecond / 6;
                break;
            case Fault.SiloPauses:
                _world.Directory[0]!.Freeze(durationMs);
                break;
        }

        _world.RunFor(durationMs);
        _routes.Up.BytesPerSecond = LinkBytesPerSecond;
        if (_fault == Fault.Reset)
            _routes.Reset();
    }

    private void StartSet()
    {
        if (_isStopped)
            return;
        byte[] key = Encoding.UTF8.GetBytes(_world.KeyOf(_world.Random.Below(_world.Plan.Shards), "page"));
        _calls.Enqueue((_world.NowMs, _pages.SetAsync(key, _value).AsTask()));
        _offeredBytes += _value.Length;
        ObserveCalls();
        CheckLimits();
        _world.After((long)(_value.Length * 1e6 / (Load * LinkBytesPerSecond)), null, StartSet);
    }

    private void ObserveCalls()
    {
        while (_calls.TryPeek(out (long StartedMs, Task Call) oldest))
        {
            if (oldest.Call.Exception is not null || _world.NowMs - oldest.StartedMs >= 1000)
                _degradedAtMs = _world.NowMs;
            if (!oldest.Call.IsCompleted)
                return;
            _calls.Dequeue();
        }
    }

    private void CheckLimits()
    {
        double timeoutBytes = Load * LinkBytesPerSecond * _dispatcher.Options.Timeout.TotalSeconds;
        Require(_dispatcher.Capacity.Used.Bytes <= 2 * timeoutBytes, "the client keeps calls that have timed out");
        Require(_routes.Up.QueuedBytes <= MaxInFlightBytes, "too many bytes wait in Orleans and in sockets");
        Require(_routes.Up.CarriedBytes <= _offeredBytes + MaxInFlightBytes, "the link carries too many duplicates");
    }

    private void Require(bool holds, string broken)
    {
        if (!holds)
            throw _world.Violation($"{_fault} on {(_isDirect ? "connections" : "grain calls")}, values of {_value.Length} bytes: {broken}");
    }
}
