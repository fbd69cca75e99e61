using System.Diagnostics.CodeAnalysis;
using Grid.Formats.Buffers;

namespace Grid.Replication.Pairs;

/// <summary>Schedules links round-robin into calls of one size class, small or large.</summary>
/// <param name="itemBytesMax">The maximum size of an item that can share a call.</param>
/// <param name="callBytesMax">The maximum size of a call. One item always fits.</param>
/// <param name="callsMax">The maximum number of calls in flight.</param>
/// <param name="bounds">The limits shared by all lanes.</param>
internal sealed class PairLane(int itemBytesMax, int callBytesMax, int callsMax, PairBounds bounds)
{
    private readonly Queue<PairLink> _ready = new();
    private readonly List<PairCall> _out = [];

    public int ItemBytesMax => itemBytesMax;

    public int CallBytesMax => callBytesMax;

    public int CallItemsMax => bounds.CallItemsMax;

    /// <summary>The number of calls in flight or waiting to be retried.</summary>
    public int CallsOut => _out.Count;

    /// <summary>An empty call that the next <see cref="TryBegin"/> reuses.</summary>
    public PairCall? Spare { get; set; }

    /// <summary>Queues a link that has an item to send.</summary>
    public void Enter(PairLink link) => _ready.Enqueue(link);

    /// <summary>Returns whether a call can start now.</summary>
    public bool MayBegin(TimeSpan now) =>
        TryPeek(out _, out _) && (_out.Count == 0 || (_out.Count < callsMax && now - _out[^1].BeganAt >= bounds.SecondCallAfter));

    /// <summary>Starts the next call, or returns null if none can start now.</summary>
    public PairCall? TryBegin(TimeSpan now)
    {
        if (!MayBegin(now))
            return null;
        PairCall call = Spare ?? new PairCall(this);
        Spare = null;
        call.BeganAt = now;
        while (TryPeek(out PairLink? link, out PooledBuffer? next) && call.HasCapacityFor(next.Length))
        {
            _ready.Dequeue();
            call.Take(link);
        }

        _out.Add(call);
        return call;
    }

    /// <summary>Releases a call's slot.</summary>
    public void OnOver(PairCall call) => _out.Remove(call);

    /// <summary>Gets the next link and its next item, and discards links that closed while queued.</summary>
    private bool TryPeek([NotNullWhen(true)] out PairLink? link, [NotNullWhen(true)] out PooledBuffer? next)
    {
        while (_ready.TryPeek(out link))
        {
            next = link.Next;
            if (next is not null)
                return true;
            _ready.Dequeue();
        }

        next = null;
        return false;
    }
}
