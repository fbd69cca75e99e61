using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <summary>
/// Holds committed replies until one copy from which the shard would recover has their mutations at a <see cref="DiskLevel"/>. See
/// src/docs/internals/crashes.md.
/// </summary>
/// <remarks>
/// The primary's own journal normally suffices. The replicas are asked to flush only while it is late, failing or not listed in the record.
/// </remarks>
internal sealed class DiskGate(PrimaryTerm term, DiskLevel level)
{
    /// <summary>The time after which the replicas' disks stand in for the primary's.</summary>
    private const int LateMs = 50;

    /// <summary>How long the replicas continue after that, so that a disk that is often late does not delay every other write.</summary>
    private const int StandInMs = 1000;

    private readonly Queue<(PendingReply Reply, long SinceMs)> _waiting = new();
    private DiskProgress _own;
    private long _standInUntilMs = long.MinValue;

    /// <summary>The latest offset that no disk reached in time. Work that needs this level is rejected until one does.</summary>
    private long _overdue;

    public int Count => _waiting.Count;

    /// <summary>The waiting replies.</summary>
    public IEnumerable<PendingReply> Replies => _waiting.Select(static waiting => waiting.Reply);

    /// <summary>The highest offset that the replicas must be asked to flush.</summary>
    public long AskedOfReplicas { get; private set; }

    /// <summary>Whether the last request or tick found that the primary's disk is not enough.</summary>
    public bool NeedsReplicas { get; private set; }

    /// <summary>The oldest offset that the log must keep, because a reply would otherwise have to wait for a whole checkpoint.</summary>
    public long OldestNeeded =>
        _waiting.Count > 0 && !(NeedsReplicas && term.InSync.RequiredCount > 0) && OwnOffset >= 0 ? term.Copy.Written + 1 : long.MaxValue;

    private long OwnOffset => level == DiskLevel.Written ? term.Copy.Written : term.Copy.Persisted;

    /// <summary>Starts to bring the whole current log to this level, which covers a reply's writes and everything that it observed.</summary>
    /// <returns>The reply, which must be passed to <see cref="TryHold"/> after its commit.</returns>
    public PendingReply Request(in PendingReply pending, Instant now)
    {
        // A shard that was never written lists no disk, and would be just as empty after a crash.
        if (!term.NeedsDisk || (term.InSync.Record.Unwritten && term.LogEnd == term.EpochStart))
            return pending;
        Request(now);
        return pending with { Gate = this, DiskOffset = term.LogEnd };
    }

    /// <summary>Holds a reply, or returns false if it can be sent.</summary>
    public bool TryHold(in PendingReply pending, Instant now)
    {
        if (_waiting.Count == 0 && TryPromise(pending))
            return false;
        _waiting.Enqueue((pending, now.MonotonicMs));
        return true;
    }

    /// <summary>Removes the oldest reply if it can be sent.</summary>
    public bool TryTakeReady(out PendingReply pending) => TryTake(_waiting.TryPeek(out var oldest) && TryPromise(oldest.Reply), out pending);

    /// <summary>Removes the oldest reply if it has waited for the replica timeout.</summary>
    public bool TryTakeOverdue(Instant now, out PendingReply pending)
    {
        bool isOverdue = _waiting.TryPeek(out var oldest) && now.MonotonicMs - oldest.SinceMs >= term.Options.ReplicaTimeoutMs;
        if (isOverdue)
            _overdue = Math.Max(_overdue, oldest.Reply.DiskOffset);
        return TryTake(isOverdue, out pending);
    }

    /// <summary>Removes the oldest reply, if there is one.</summary>
    public bool TryTakeAny(out PendingReply pending) => TryTake(_waiting.Count > 0, out pending);

    /// <summary>Repeats the request of the waiting replies, because the disks or the record may have changed.</summary>
    public void Tick(Instant now)
    {
        if (_waiting.Count > 0)
            Request(now);
    }

    /// <summary>Returns the reason to reject work that would wait here, before it has any effect, or null to accept it.</summary>
    public PersistenceObstacle? FindObstacle()
    {
        // Without memory, the journal can resume only if deletes are accepted.
        if ((_overdue == 0 && term.Copy.Persisted >= 0) || !term.NeedsDisk || term.Copy.IsJournalStarved)
            return null;
        if (!term.InSync.HasWorkingDisk)
            return PersistenceObstacle.OfAllDisks;
        if (term.InSync.OnListedDisk(level) >= _overdue)
            _overdue = 0;
        if (_overdue == 0)
            return null;
        return term.InSync.OnAnyDisk(level) >= _overdue ? PersistenceObstacle.OfRecord : PersistenceObstacle.OfSlowDisks(term.Options.ReplicaTimeoutMs);
    }

    private void Request(Instant now)
    {
        // The record lists a disk only after a flush.
        if (level == DiskLevel.Flushed || !term.InSync.IsOwnCopyListed)
            term.PersistUpTo(term.LogEnd);
        else if (OwnOffset >= 0 && OwnOffset < term.LogEnd)
            term.Output.Append();

        long own = OwnOffset;
        _own = _own.After(own, term.LogEnd, now.MonotonicMs);
        if (!_own.KeepsUp(now.MonotonicMs, LateMs))
            _standInUntilMs = now.MonotonicMs + StandInMs;
        NeedsReplicas = own < 0 || !term.InSync.IsOwnCopyListed || now.MonotonicMs < _standInUntilMs;
        if (NeedsReplicas)
            AskedOfReplicas = term.LogEnd;
    }

    private bool TryPromise(in PendingReply pending) => !term.NeedsDisk || term.InSync.TryPromise(level, pending.DiskOffset);

    private bool TryTake(bool isDue, out PendingReply pending)
    {
        pending = isDue ? _waiting.Dequeue().Reply : default;
        return isDue;
    }
}
