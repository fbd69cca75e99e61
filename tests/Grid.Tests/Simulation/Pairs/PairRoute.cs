using Grid.Formats.Buffers;
using Grid.Node.Pairs;
using Grid.Replication.Pairs;
using Grid.Transport.Connections;

namespace Grid.Tests.Simulation.Pairs;

/// <summary>The routes from one silo to another: the real ends of their connections, and calls that stand in for grain calls.</summary>
/// <param name="from">The sender.</param>
/// <param name="target">The name of the receiver, which may be dead.</param>
/// <param name="lane">The sender's lane.</param>
internal sealed class PairRoute(SimSilo from, string target, int lane) : IPairPeer
{
    /// <summary>How long a large call takes to arrive.</summary>
    public const int SlowCallMs = 400;

    private const int CallTimeoutUs = 100_000;

    private readonly World _world = from.World;
    private RequestConnection? _duplex;
    private RequestConnection? _own;
    private SimSocket? _socket;

    public RequestConnection? FindConnection() => _duplex is { IsOpen: true } ? _duplex : _own;

    /// <summary>Opens the connection that both silos allow if there is none, and sometimes resets an open one.</summary>
    public void Maintain(SimSilo to)
    {
        if (FindConnection() is not { IsOpen: true })
        {
            Connect(to);
        }
        else if (_socket is not null && _world.Plan.CallLost > 0 && _world.Happens(0.1))
        {
            _world.Count("PairReset");
            _socket.ResetSoon();
        }
    }

    public Task<PairResults> CallAsync(List<(PairLink Link, PooledBuffer Item)> items)
    {
        (int Shard, byte[] Bytes)[] sent = [.. items.Select(static one => (one.Link.Shard, one.Item.Span.ToArray()))];
        long delayUs = sent.Any(static item => item.Bytes.Length >= FrameWorkload.LargeValueBytes) ? SlowCallMs * 1000 : 0;
        TaskCompletionSource<PairResults> response = new();
        _world.After(delayUs, null, Send);

        // A call that times out may have arrived, may still arrive, or is lost.
        _world.After(delayUs + CallTimeoutUs + _world.ExtraTimeoutUs, from, () =>
        {
            if (response.TrySetException(new TimeoutException("The silo did not respond.")))
                _world.Count("PairCallFailed");
        });
        return response.Task;

        void Send()
        {
            if (_world.Find(target) is { } to)
                _world.Announce(from, to, () => Arrive(to));
        }

        void Arrive(SimSilo to)
        {
            to.Pairs!.BeginRead(delayUs > 0 ? "SlowPairCall" : "PairCall");
            PairResults results = new();
            foreach ((int shard, byte[] bytes) in sent)
                to.Front.Node.Replication.Deliver(shard, bytes, results);
            _world.Announce(to, from, () => response.TrySetResult(results));
        }
    }

    private void Connect(SimSilo to)
    {
        BestRoute best = from.Pairs!.Routes < to.Pairs!.Routes ? from.Pairs.Routes : to.Pairs.Routes;
        if (best == BestRoute.CallsOnly || !_world.Reaches(from, to) || !_world.Reaches(to, from))
            return;
        if (lane > 0)
            _world.Count(lane < to.Pairs.Lanes.Count ? "CommonLane" : "OneSidedLane");
        bool isOpener = from.Index < to.Index;
        bool isDuplex = best == BestRoute.Duplex && isOpener;
        _socket = new SimSocket(from, to)
        {
            ResetsServer = true,
            OnRead = receiver => receiver!.Pairs!.BeginRead(isDuplex ? "DuplexRead" : "OneWayRead"),
        };
        PairRoute reverse = to.Pairs.RouteTo(from.Name, lane);
        _socket.Serve(to.Pairs.Serve(from, _socket.ServerEnd, end => reverse._duplex = end.MakeDuplex(to.Scheduler, isOpener: false)));
        if (isDuplex)
        {
            ServedSilo opened = from.Pairs.Serve(to, _socket.ClientEnd, onDuplex: null);
            _duplex = opened.MakeDuplex(from.Scheduler, isOpener: true);
            _socket.Serve(opened);
            return;
        }

        _own = new RequestConnection(_socket.ClientEnd, from.Scheduler, from.Scheduler) { IsFallback = !isOpener };
        _own.Start();
    }
}

/// <summary>The best route between silos that is available.</summary>
internal enum BestRoute
{
    CallsOnly,
    OneWayConnections,
    Duplex,
}
