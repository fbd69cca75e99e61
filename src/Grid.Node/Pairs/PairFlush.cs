using Grid.Transport;

namespace Grid.Node.Pairs;

/// <summary>
/// Delays the calls of one lane until its last scheduled turn has ended, because each turn may add items. A bundle, or a call with
/// acknowledgements, runs one turn per shard, and all their items are sent in one call. A single turn is not delayed.
/// </summary>
/// <remarks>Thread-safe. No flush is missed, because every turn that a flush is deferred to flushes again when it ends.</remarks>
internal sealed class PairFlush : IFlushable
{
    /// <summary>The maximum delay while turns keep following each other.</summary>
    private static readonly TimeSpan HeldMax = TimeSpan.FromMicroseconds(250);

    private readonly Lock _lock = new();
    private readonly TimeProvider _time;
    private PairLine[] _lines = [];
    private int _turns;
    private long _heldSince;

    public PairFlush(TimeProvider time)
    {
        _time = time;
        Group = new GroupCommit(time, AreAllLinesBusy);
    }

    /// <summary>The primaries whose mutations wait for the lane's next call.</summary>
    public GroupCommit Group { get; }

    /// <summary>Whether any primary of the lane has a link to a replica.</summary>
    public bool HasLinks => Volatile.Read(ref _lines).Length > 0;

    bool IFlushable.FeedsOthers => true;

    /// <summary>Updates the set of active lines after a link opens or closes.</summary>
    public void Note(PairLine line)
    {
        lock (_lock)
        {
            if (line.IsInUse != _lines.Contains(line))
                Volatile.Write(ref _lines, line.IsInUse ? [.. _lines, line] : [.. _lines.Where(other => other != line)]);
        }
    }

    /// <summary>Registers a scheduled turn.</summary>
    /// <returns>True if the caller must call <see cref="EndTurn"/>. False if no line is active, which avoids contention on the
    /// counter.</returns>
    public bool ExpectTurn()
    {
        if (Volatile.Read(ref _lines).Length == 0)
            return false;
        Interlocked.Increment(ref _turns);
        return true;
    }

    /// <summary>Ends a registered turn and flushes.</summary>
    public void EndTurn()
    {
        Interlocked.Decrement(ref _turns);
        Flush();
    }

    /// <summary>Sends queued items now, or after the remaining turns.</summary>
    public void Flush()
    {
        Group.SendDue();
        PairLine[] lines = Volatile.Read(ref _lines);
        if (lines.Length == 0)
            return;

        // The barrier ensures that either an ending turn sees the queued items or this thread sees that it has ended.
        Interlocked.MemoryBarrier();
        if (Volatile.Read(ref _turns) > 0 && !IsOverdue())
            return;
        Volatile.Write(ref _heldSince, 0);
        foreach (PairLine line in lines)
            line.Flush();
    }

    /// <summary>It takes all of them, so that a slow silo doesn't delay the shards whose replicas are elsewhere.</summary>
    private bool AreAllLinesBusy() =>
        Volatile.Read(ref _lines) is [_, ..] lines && Array.TrueForAll(lines, static line => line.HasGroupInFlight);

    private bool IsOverdue()
    {
        long since = Volatile.Read(ref _heldSince);
        if (since != 0)
            return _time.GetElapsedTime(since) > HeldMax;
        Volatile.Write(ref _heldSince, _time.GetTimestamp());
        return false;
    }
}
