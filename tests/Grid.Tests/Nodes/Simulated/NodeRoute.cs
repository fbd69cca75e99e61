using Grid.Formats.Buffers;
using Grid.Node.Pairs;
using Grid.Replication.Pairs;
using Grid.Tests.Simulation;
using Grid.Transport;
using Grid.Transport.Connections;
using Microsoft.AspNetCore.Connections;

namespace Grid.Tests.Nodes.Simulated;

/// <summary>The routes from one node to another: the real ends of their connections, and calls that stand in for grain calls.</summary>
internal sealed class NodeRoute(NodeCluster cluster, SimulatedNode from, SimulatedNode to) : IPairPeer
{
    /// <summary>How long a large call takes to reach the slow node.</summary>
    public const int SlowCallMs = 400;

    private const int CallTimeoutUs = 100_000;

    private readonly World _world = cluster.World;
    private readonly List<NodeWire> _wires = [];
    private RequestConnection? _duplex;
    private RequestConnection? _own;

    private bool OpensDuplex => from.Index < to.Index;

    public RequestConnection? FindConnection() => _duplex is { IsOpen: true } ? _duplex : _own;

    /// <summary>Opens the connection that the nodes' versions allow, unless the sender has one. Call this periodically.</summary>
    public void Maintain()
    {
        NodeVersion version = from.Version < to.Version ? from.Version : to.Version;
        if (version == NodeVersion.CallsOnly || FindConnection() is { IsOpen: true })
            return;
        bool isDuplex = version == NodeVersion.Duplex && OpensDuplex;
        NodeWire there = new(_world, () => to.BeginRead(isDuplex ? "DuplexRead" : "OneWayRead"));
        NodeWire back = new(_world, () => from.BeginRead(isDuplex ? "DuplexRead" : "OneWayRead"));
        _wires.Add(there);
        _wires.Add(back);

        NodeRoute reverse = to.RouteTo(from);
        _ = ServeAsync(to.Serve(
            from,
            new DefaultConnectionContext(to.Name) { Transport = new DuplexPipe(there.Output, back) },
            served => reverse._duplex = served.MakeDuplex(cluster.Scheduler, isOpener: false)));

        DuplexPipe near = new(back.Output, there);
        if (isDuplex)
        {
            ServedSilo opened = from.Serve(to, new DefaultConnectionContext(from.Name) { Transport = near }, onDuplex: null);
            _duplex = opened.MakeDuplex(cluster.Scheduler, isOpener: true);
            _ = ServeAsync(opened);
            return;
        }

        _own = new RequestConnection(near, cluster.Scheduler, cluster.Scheduler) { IsFallback = !OpensDuplex };
        _own.Start();
    }

    /// <summary>Breaks the connections that the sender has opened. Each end notices it at another time, and receives bytes until then.</summary>
    public void Reset()
    {
        foreach (NodeWire wire in _wires)
        {
            _world.Count("WireReset");
            _world.After(_world.Random.Below(30_000), null, wire.Reset);
        }

        _wires.Clear();
    }

    public Task<PairResults> CallAsync(List<(PairLink Link, PooledBuffer Item)> items)
    {
        (int Shard, byte[] Bytes)[] sent = [.. items.Select(static one => (one.Link.Shard, one.Item.Span.ToArray()))];
        TaskCompletionSource<PairResults> response = new();
        bool isSlow = to.IsSlow && sent.Any(static item => item.Bytes.Length >= NodeWorkload.LargeValueBytes);
        if (!cluster.HasNetworkFaults || !_world.Happens(0.05))
        {
            _world.After(isSlow ? SlowCallMs * 1000 : cluster.NextDelayUs(), null, () =>
            {
                PairResults results = Arrive(sent);
                _world.After(cluster.NextDelayUs(), null, () => response.SetResult(results));
            });
            return response.Task;
        }

        // The call times out. It may have arrived, may still arrive, or is lost.
        _world.Count("CallFailed");
        _world.After(CallTimeoutUs, null, () => response.SetException(new TimeoutException("The node did not respond.")));
        if (_world.Random.Chance(0.5))
            _world.After(_world.Random.Below(2 * CallTimeoutUs), null, () => Arrive(sent));
        return response.Task;
    }

    private PairResults Arrive((int Shard, byte[] Bytes)[] items)
    {
        to.BeginRead("CallArrived");
        PairResults results = new();
        foreach ((int shard, byte[] bytes) in items)
            to.Node.Replication.Deliver(shard, bytes, results);
        return results;
    }

    private async Task ServeAsync(ServedSilo served)
    {
        try
        {
            await served.RunAsync().ConfigureAwait(false);
        }
        catch (Exception fault)
        {
            _world.Fail($"A connection between {from.Name} and {to.Name} failed: {fault}");
        }
    }
}

/// <summary>The best route that a node's version supports.</summary>
internal enum NodeVersion
{
    CallsOnly,
    OneWayConnections,
    Duplex,
}
