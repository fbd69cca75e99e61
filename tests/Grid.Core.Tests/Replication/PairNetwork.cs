using System.Buffers.Binary;
using Grid.Formats.Buffers;
using Grid.Replication.Pairs;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>
/// Simulates a silo with primaries and a silo with their replicas. A seed determines when the connection between them opens and breaks, and
/// which other calls are reordered, fail, are lost or are delayed. The replicas verify the result.
/// </summary>
internal sealed class PairNetwork(int seed)
{
    private const int Links = 8;
    private const int ItemBytesMax = 900;
    private const long FaultPeriodUs = 100_000;

    private static readonly PairBounds Bounds = new()
    {
        SmallItemBytesMax = 200,
        SmallCallBytesMax = 1000,
        LargeCallBytesMax = 2000,
        CallItemsMax = 8,
        LinkBytesMax = 3000,
        BytesMax = 12_000,
    };

    private readonly Random _random = new(seed);
    private readonly PairQueue _queue = new(Bounds);
    private readonly PriorityQueue<Action, (long AtUs, long Order)> _events = new();
    private readonly Link[] _links = new Link[Links];
    private readonly HashSet<PairCall> _inFlight = [];
    private readonly List<PooledBuffer> _sent = [];
    private readonly HashSet<PooledBuffer> _uncertain = [];
    private Connection? _connection;
    private long _nowUs;
    private long _order;
    private long _attach;

    /// <summary>The number of times that a link joined a call while it had another one in flight.</summary>
    public int Pipelined { get; private set; }

    private TimeSpan Now => TimeSpan.FromMicroseconds(_nowUs);

    private bool IsQuiet => _nowUs >= FaultPeriodUs;

    /// <summary>Writes for a while with faults enabled, then waits until everything has arrived.</summary>
    public void Run()
    {
        for (int shard = 0; shard < Links; shard++)
            Attach(shard);
        After(0, Write);
        while (_events.TryDequeue(out Action? next, out (long AtUs, long Order) due))
        {
            _nowUs = due.AtUs;
            next();
            Send();
        }

        Assert.All(_links, static link => Assert.Equal(link.Sent, link.Received));
        Assert.Equal((0L, 0), (_queue.Bytes, _queue.CallsOut));
        Assert.All(_sent, item => Assert.Equal(!_uncertain.Contains(item), IsReturned(item)));
    }

    private void After(long us, Action what) => _events.Enqueue(what, (_nowUs + us, _order++));

    private void Attach(int shard) => _links[shard] = new Link(shard, ++_attach);

    /// <summary>Makes primaries write, and ends some links, until the calm phase begins.</summary>
    private void Write()
    {
        if (_random.Next(100) == 0)
            Reconnect();
        int shard = _random.Next(Links);
        if (_random.Next(60) == 0)
        {
            Link ended = _links[shard];
            _queue.End(ended);
            Assert.False(ended.IsBlocked);
            Attach(shard);
        }

        Link link = _links[shard];
        for (int i = _random.Next(1, 5); i > 0 && !link.IsBlocked; i--)
        {
            PooledBuffer item = PooledBuffer.Rent(ItemBytesMax);
            BinaryPrimitives.WriteInt64LittleEndian(item.GetSpan(16), link.Attach);
            BinaryPrimitives.WriteInt64LittleEndian(item.GetSpan(16)[8..], link.Sent++);
            item.Advance(_random.Next(5) == 0 ? _random.Next(16, ItemBytesMax) : 40);
            _sent.Add(item);
            link.IsBlocked = !_queue.Add(link, item);
        }

        Assert.InRange(_queue.Bytes, 0, Bounds.BytesMax + (Links * ItemBytesMax));
        if (!IsQuiet)
            After(_random.Next(200), Write);
    }

    /// <summary>Replaces the connection. The old one breaks, or is only superseded and still delivers its calls.</summary>
    private void Reconnect()
    {
        if (_connection is not null && _random.Next(2) == 0)
            _connection.BreaksAtUs = _nowUs + _random.Next(1500);
        _connection = _random.Next(3) == 0 ? null : new Connection();
    }

    private void Send()
    {
        while (_queue.TryBegin(Now, _connection) is { } call)
        {
            Pipelined += call.Links.Count(link => _inFlight.Any(earlier => earlier.Links.Contains(link)));
            _inFlight.Add(call);
            Assert.True(call.Items.Count == 1 || call.Bytes <= Bounds.LargeCallBytesMax);
            if (call.Connection is Connection connection)
                CarryInOrder(call, connection);
            else
                Carry(call);
        }
    }

    private void CarryInOrder(PairCall call, Connection connection)
    {
        connection.ArrivalUs = Math.Max(connection.ArrivalUs, _nowUs + _random.Next(50, 3000));
        connection.ResponseUs = Math.Max(connection.ResponseUs, connection.ArrivalUs + _random.Next(50, 500));
        After(connection.ArrivalUs - _nowUs, () =>
        {
            if (_nowUs < connection.BreaksAtUs)
                Arrive(call);
        });
        After(connection.ResponseUs - _nowUs, () =>
        {
            // A connection that breaks reports its calls in any order.
            if (_nowUs < connection.BreaksAtUs)
                Answered(call);
            else
                After(_random.Next(2000), () => Failed(call));
        });
    }

    private void Carry(PairCall call)
    {
        long there = _random.Next(50, 3000), back = _random.Next(50, 500), timeout = 10_000;
        int draw = IsQuiet ? 0 : _random.Next(20);
        switch (draw)
        {
            case 0 or > 4:
                After(there, () => Arrive(call));
                After(there + back, () => Answered(call));
                break;
            case 1:
                After(there, () => Arrive(call));
                After(timeout, () => Failed(call));
                break;
            case 2:
                After(back, () => Failed(call));
                break;
            case 3:
                After(timeout, () => Failed(call));
                break;
            default:
                // The call sat in a queue until it timed out.
                After(timeout, () => Failed(call));
                After(timeout + _random.Next(30_000), () => Arrive(call));
                break;
        }
    }

    private void Arrive(PairCall call)
    {
        foreach ((PairLink link, PooledBuffer item) in call.Items)
            _links[link.Shard].Receive(BinaryPrimitives.ReadInt64LittleEndian(item.Span), BinaryPrimitives.ReadInt64LittleEndian(item.Span[8..]));
    }

    private void Answered(PairCall call)
    {
        _inFlight.Remove(call);
        _queue.OnAnswered(call);
        call.Recycle();
    }

    private void Failed(PairCall call)
    {
        _uncertain.UnionWith(call.Items.Select(static item => item.Item));
        if (_queue.OnFailed(call) is not { } pause)
            return;
        After((long)pause.TotalMicroseconds, () =>
        {
            _inFlight.Remove(call);
            _queue.Repeat(call);
        });
    }

    private static bool IsReturned(PooledBuffer item)
    {
        try
        {
            return item.Memory.Length < 0;
        }
        catch (ObjectDisposedException)
        {
            return true;
        }
    }

    private sealed class Connection
    {
        public long ArrivalUs { get; set; }

        public long ResponseUs { get; set; }

        public long BreaksAtUs { get; set; } = long.MaxValue;
    }

    /// <summary>A link and the items that its replica has received. A missed item would end the link.</summary>
    private sealed class Link(int shard, long attach) : PairLink(shard)
    {
        public long Attach => attach;

        public long Sent { get; set; }

        public long Received { get; private set; }

        public bool IsBlocked { get; set; }

        public override void OnCapacity() => IsBlocked = false;

        public void Receive(long itsAttach, long number)
        {
            if (itsAttach != attach || number < Received)
                return;
            Assert.Equal(Received, number);
            Received++;
        }
    }
}
