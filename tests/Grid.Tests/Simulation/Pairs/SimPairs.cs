using System.Diagnostics.CodeAnalysis;
using System.Diagnostics.Metrics;
using System.IO.Pipelines;
using Grid.Node.Pairs;
using Grid.Node.Telemetry;
using Grid.Transport;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging;

namespace Grid.Tests.Simulation.Pairs;

/// <summary>A silo's real <see cref="PairSender"/> and its routes to the other silos.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The sender's only timers are on the simulated clock, which ends with the silo.")]
internal sealed class SimPairs : ISiloRoutes, ILogger<PairSender>
{
    private static readonly ReplicationInstruments Instruments = new(new Meters());

    private readonly SimSilo _silo;
    private readonly Dictionary<(string Silo, int Lane), PairRoute> _routes = [];

    public SimPairs(SimSilo silo)
    {
        _silo = silo;
        Lanes = new Lanes(silo.World.Plan.LanesOf(silo.Index));
        Sender = new PairSender(RouteTo, Lanes, silo.Front.Shards, Instruments, silo.Scheduler, silo.Scheduler, this);
    }

    public Lanes Lanes { get; }

    public PairSender Sender { get; }

    /// <summary>The best route that the silo can open or accept.</summary>
    public BestRoute Routes { get; set; } = BestRoute.Duplex;

    /// <summary>The number of items that the current read or call has delivered so far.</summary>
    public int ItemsInRead { get; set; }

    /// <summary>Whether a copy was taken over during the current read or call.</summary>
    public bool HasTakeoverInRead { get; set; }

    IShardTransport ISiloRoutes.Elsewhere => _silo.Front.Elsewhere;

    public PairRoute RouteTo(string silo, int lane) =>
        _routes.TryGetValue((silo, lane), out PairRoute? route) ? route : _routes[(silo, lane)] = new PairRoute(_silo, silo, lane);

    public ServedSilo Serve(SimSilo other, IDuplexPipe pipe, Action<ServedSilo>? onDuplex)
    {
        DefaultConnectionContext context = new(other.Name) { Transport = pipe };
        return new ServedSilo(other.Name, context, _silo.Scheduler, _silo.Front.Node.Replication, _silo.Front.Batches, this, this)
        {
            OnDuplex = onDuplex,
        };
    }

    public void BeginRead(string route)
    {
        _silo.World.Count(route);
        ItemsInRead = 0;
        HasTakeoverInRead = false;
    }

    public void Tick()
    {
        foreach (SimSilo other in _silo.World.Running.Where(other => other != _silo))
        {
            for (int lane = 0; lane < Lanes.Count; lane++)
                RouteTo(other.Name, lane).Maintain(other);
        }
    }

    void ISiloRoutes.ReceiveMessage(int shard, ReadOnlySpan<byte> message) => throw new NotSupportedException();

    void ISiloRoutes.CountRead(int batches, int lane) => throw new NotSupportedException();

    IDisposable? ILogger.BeginScope<TState>(TState state) => null;

    bool ILogger.IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning;

    /// <summary>The pair code catches its internal errors, and logs them as warnings.</summary>
    void ILogger.Log<TState>(
        LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
        _silo.World.Fail($"{_silo.Name}: {formatter(state, exception)}: {exception}");

    private sealed class Meters : IMeterFactory
    {
        public Meter Create(MeterOptions options) => new("Grid.Tests.Simulation");

        public void Dispose()
        {
        }
    }
}
