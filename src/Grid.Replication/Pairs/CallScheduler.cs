using System.Diagnostics.CodeAnalysis;
using Grid.Formats.Buffers;

namespace Grid.Replication.Pairs;

/// <summary>Schedules links round-robin into calls of one size class, small or large.</summary>
/// <param name="itemBytesMax">The maximum size of an item that can share a call.</param>
/// <param name="callBytesMax">The maximum size of a call. One item always fits.</param>
/// <param name="callsMax">The maximum number of calls in flight without an ordered connection.</param>
/// <param name="bounds">The limits shared by all schedulers.</param>
internal sealed class CallScheduler(int itemBytesMax, int callBytesMax, int callsMax, PairBounds bounds)
{
    private readonly Queue<PairLink> _ready = new();
    private readonly List<PairCall> _out = [];
    private readonly Stack<PairCall> _spare = new();

    public int ItemBytesMax => itemBytesMax;

    public int CallBytesMax => callBytesMax;

    public int CallItemsMax => bounds.CallItemsMax;

    /// <summary>The number of calls in flight or waiting to be retried.</summary>
    public int CallsOut => _out.Count;

    /// <summary>Whether any link waits for its turn.</summary>
    public bool HasWaiting => _ready.Count > 0;

    /// <summary>Queues a link that has an item to send.</summary>
    public void Enter(PairLink link)
    {
        link.IsScheduled = true;
        _ready.Enqueue(link);
    }

    /// <summary>Returns whether a call can start now, on an ordered connection or on none.</summary>
    public bool MayBegin(TimeSpan now, object? connection)
    {
        if (!TryPeek(connection, out _, out _))
            return false;
        if (connection is not null)
            return _out.Count < bounds.MaxPipelinedCalls;
        return _out.Count == 0 || (_out.Count < callsMax && now - _out[^1].BeganAt >= bounds.SecondCallAfter);
    }

    /// <summary>Starts the next call, or returns null if none can start now.</summary>
    public PairCall? TryBegin(TimeSpan now, object? connection)
    {
        if (!MayBegin(now, connection))
            return null;
        PairCall call = _spare.TryPop(out PairCall? spare) ? spare : new PairCall(this);
        call.BeganAt = now;
        call.Connection = connection;
        while (TryPeek(connection, out PairLink? link, out PooledBuffer? next) && call.HasCapacityFor(next.Length))
        {
            _ready.Dequeue().IsScheduled = false;
            call.Take(link);
        }

        _out.Add(call);
        return call;
    }

    /// <summary>Releases a call's slot.</summary>
    public void OnOver(PairCall call) => _out.Remove(call);

    /// <summary>Keeps an empty call for reuse.</summary>
    public void Return(PairCall call) => _spare.Push(call);

    /// <summary>Gets the next link and its next item. A link that cannot send leaves the scheduler until one of its calls ends.</summary>
    private bool TryPeek(object? connection, [NotNullWhen(true)] out PairLink? link, [NotNullWhen(true)] out PooledBuffer? next)
    {
        while (_ready.TryPeek(out link))
        {
            next = link.Next;
            if (next is not null && link.MayJoin(connection))
                return true;
            _ready.Dequeue().IsScheduled = false;
        }

        next = null;
        return false;
    }
}
