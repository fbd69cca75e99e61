using Grid.Formats;
using Grid.Formats.Buffers;

namespace Grid.Replication.Pairs;

/// <summary>
/// Coalesces the command streams from all primaries on one silo to their replicas on another silo into calls. This is a pure state machine:
/// the host supplies the time, makes the calls and reports their outcomes.
/// </summary>
/// <remarks>
/// <para>
/// On an ordered connection, calls with small items are pipelined. Other calls can overtake each other, so a link that is in one of them is
/// in no other. The receiver needs no state about earlier calls, because item sequence numbers (<see cref="Formats.Links.LinkItem"/>)
/// reveal late and duplicate calls.
/// </para>
/// <para>A failed call is retried while any of its links is open. The primaries close links that time out.</para>
/// <para>
/// A link releases an item when it has arrived or the link closes. A call releases its own references when it succeeds. Those of a failed
/// call are left to the garbage collector, because a queued message may still read the items later.
/// </para>
/// <para>Not thread-safe: the caller serializes all calls.</para>
/// </remarks>
internal sealed class PairQueue
{
    private readonly PairBounds _bounds;
    private readonly CallScheduler _small;
    private readonly CallScheduler _large;
    private readonly List<PairLink> _held = [];
    private int _failuresInRow;

    public PairQueue(PairBounds bounds)
    {
        _bounds = bounds;
        _small = new CallScheduler(bounds.SmallItemBytesMax, bounds.SmallCallBytesMax, bounds.SmallCallsMax, bounds);
        _large = new CallScheduler(int.MaxValue, bounds.LargeCallBytesMax, bounds.LargeCallsMax, bounds);
    }

    /// <summary>The queued and in-flight bytes of all links.</summary>
    public long Bytes { get; private set; }

    /// <summary>The number of calls in flight or waiting to be retried.</summary>
    public int CallsOut => _small.CallsOut + _large.CallsOut;

    /// <summary>Whether any link waits for a call. Otherwise, none can start at any time or on any connection.</summary>
    public bool HasWaiting => _small.HasWaiting || _large.HasWaiting;

    /// <summary>Queues an item and takes ownership of its reference.</summary>
    /// <returns>False if the sender must wait for <see cref="PairLink.OnCapacity"/> before sending more.</returns>
    public bool Add(PairLink link, PooledBuffer item)
    {
        if (link.HasEnded)
        {
            item.Release();
            return true;
        }

        link.Add(item);
        Bytes += item.Length;
        Enter(link);
        if (HasCapacity(link))
            return true;
        if (!link.IsHeld)
        {
            link.IsHeld = true;
            _held.Add(link);
        }

        return false;
    }

    /// <summary>Closes a link, drops its queued items and ignores the outcome of those in flight.</summary>
    public void End(PairLink link)
    {
        if (link.HasEnded)
            return;
        Bytes -= link.Bytes;
        link.End();
        Relieve();
    }

    /// <summary>Returns whether a call can start now.</summary>
    /// <param name="now">The current time on any monotonic clock.</param>
    /// <param name="connection">Identifies the ordered connection to the other silo, or is null if there is none.</param>
    public bool MayBegin(TimeSpan now, object? connection = null) => _small.MayBegin(now, connection) || _large.MayBegin(now, null);

    /// <summary>Starts the next call, or returns null if none can start now.</summary>
    /// <inheritdoc cref="MayBegin" path="/param"/>
    public PairCall? TryBegin(TimeSpan now, object? connection = null)
    {
        if ((_small.TryBegin(now, connection) ?? _large.TryBegin(now, null)) is not { } call)
            return null;
        foreach (PairLink link in call.Links)
            Enter(link);
        return call;
    }

    /// <summary>Handles a successful call.</summary>
    public void OnAnswered(PairCall call)
    {
        _failuresInRow = 0;
        Leave(call);
        foreach ((_, PooledBuffer item) in call.Items)
            item.Recycle();
        Relieve();
    }

    /// <summary>Handles a call that failed or has an unknown outcome.</summary>
    /// <returns>The delay before calling <see cref="Repeat"/>, or null if all of the call's links have closed.</returns>
    public TimeSpan? OnFailed(PairCall call)
    {
        foreach (PairLink link in call.Links)
            link.OnFailed();
        if (call.IsAbandoned)
            return null;
        _failuresInRow++;
        return new Backoff(_bounds.PauseMin, _bounds.PauseMax).GetDelay(_failuresInRow);
    }

    /// <summary>Requeues the items of a failed call after its retry delay.</summary>
    public void Repeat(PairCall call) => Leave(call);

    private void Leave(PairCall call)
    {
        foreach (PairLink link in call.Links)
        {
            if (link.HasEnded)
                continue;
            Bytes -= link.Leave(call);
            Enter(link);
        }

        call.ReleaseSlot();
    }

    /// <summary>Queues a link in the scheduler of its next item, unless that item must wait for the link's calls.</summary>
    private void Enter(PairLink link)
    {
        if (link.IsScheduled || link.Next is not { } next)
            return;
        bool isLarge = next.Length > _bounds.SmallItemBytesMax;
        if (link.MayJoin(isLarge ? null : link.Connection))
            (isLarge ? _large : _small).Enter(link);
    }

    private bool HasCapacity(PairLink link) => link.Bytes <= _bounds.LinkBytesMax && Bytes <= _bounds.BytesMax;

    /// <summary>Resumes the senders that no longer need to wait, oldest first.</summary>
    private void Relieve()
    {
        for (int i = 0; i < _held.Count;)
        {
            PairLink link = _held[i];
            if (!link.HasEnded && !HasCapacity(link))
            {
                i++;
                continue;
            }

            _held.RemoveAt(i);
            link.IsHeld = false;
            link.OnCapacity();
        }
    }
}
