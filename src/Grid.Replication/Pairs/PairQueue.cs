using Grid.Formats.Buffers;

namespace Grid.Replication.Pairs;

/// <summary>
/// Coalesces the command streams from all primaries on one silo to their replicas on another silo into calls. This is a pure state machine:
/// the host supplies the time, makes the calls and reports their outcomes.
/// </summary>
/// <remarks>
/// <para>
/// Calls can be reordered, so a link is in only one call at a time. The receiver needs no state about earlier calls, because item sequence
/// numbers (<see cref="Formats.Links.LinkItem"/>) reveal late and duplicate calls.
/// </para>
/// <para>A failed call is retried while any of its links is open. The primaries close links that time out.</para>
/// <para>
/// An item is released when its call succeeds, or when its link closes before it is sent. The items of a failed call are left to the
/// garbage collector, because a queued message may still read them later.
/// </para>
/// <para>Not thread-safe: the caller serializes all calls.</para>
/// </remarks>
internal sealed class PairQueue
{
    private readonly PairBounds _bounds;
    private readonly PairLane _small;
    private readonly PairLane _large;
    private readonly List<PairLink> _held = [];
    private int _failuresInRow;

    public PairQueue(PairBounds bounds)
    {
        _bounds = bounds;
        _small = new PairLane(bounds.SmallItemBytesMax, bounds.SmallCallBytesMax, bounds.SmallCallsMax, bounds);
        _large = new PairLane(int.MaxValue, bounds.LargeCallBytesMax, bounds.LargeCallsMax, bounds);
    }

    /// <summary>The queued and in-flight bytes of all links.</summary>
    public long Bytes { get; private set; }

    /// <summary>The number of calls in flight or waiting to be retried.</summary>
    public int CallsOut => _small.CallsOut + _large.CallsOut;

    /// <summary>Queues an item and takes ownership of its reference.</summary>
    /// <returns>False if the sender must wait for <see cref="PairLink.OnCapacity"/> before sending more.</returns>
    public bool Add(PairLink link, PooledBuffer item)
    {
        if (link.HasEnded)
        {
            item.Release();
            return true;
        }

        bool isReady = link.Call is not null || link.Next is not null;
        link.Add(item);
        Bytes += item.Length;
        if (!isReady)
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
        PairCall? call = link.Call;
        Bytes -= link.Bytes;
        link.End();
        call?.OnLinkEnded();
        Relieve();
    }

    /// <summary>Returns whether a call can start now.</summary>
    /// <param name="now">The current time on any monotonic clock.</param>
    public bool MayBegin(TimeSpan now) => _small.MayBegin(now) || _large.MayBegin(now);

    /// <summary>Starts the next call, or returns null if none can start now.</summary>
    public PairCall? TryBegin(TimeSpan now) => _small.TryBegin(now) ?? _large.TryBegin(now);

    /// <summary>Handles a successful call.</summary>
    public void OnAnswered(PairCall call)
    {
        _failuresInRow = 0;
        Leave(call, arrived: true);
        foreach ((_, PooledBuffer item) in call.Items)
            item.Release();
        Relieve();
    }

    /// <summary>Handles a call that failed or has an unknown outcome.</summary>
    /// <returns>The delay before calling <see cref="Repeat"/>, or null if all of the call's links have closed.</returns>
    public TimeSpan? OnFailed(PairCall call)
    {
        // Each failed attempt permanently keeps a reference. For closed links the call already owns one and never releases it.
        foreach ((PairLink link, PooledBuffer item) in call.Items)
        {
            if (!link.HasEnded)
                item.Retain();
        }

        if (call.IsAbandoned)
            return null;
        TimeSpan pause = _bounds.PauseMin * (1 << Math.Min(_failuresInRow, 16));
        _failuresInRow++;
        return pause < _bounds.PauseMax ? pause : _bounds.PauseMax;
    }

    /// <summary>Requeues the items of a failed call after its retry delay.</summary>
    public void Repeat(PairCall call) => Leave(call, arrived: false);

    private void Leave(PairCall call, bool arrived)
    {
        foreach (PairLink link in call.Links)
        {
            if (link.HasEnded)
                continue;
            Bytes -= link.Leave(arrived);
            if (link.Next is not null)
                Enter(link);
        }

        call.ReleaseSlot();
    }

    private void Enter(PairLink link) => (link.Next!.Length > _bounds.SmallItemBytesMax ? _large : _small).Enter(link);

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
