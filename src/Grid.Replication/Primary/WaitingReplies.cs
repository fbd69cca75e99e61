using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Replication.Stores;
using Grid.Replication.Time;
using Grid.Replication.Transactions;

namespace Grid.Replication.Primary;

/// <summary>
/// Holds replies until they are safe to send. A reply waits for all disks if it is for a persisted write, then for the commit of everything
/// that it observed, then at its <see cref="DiskGate"/>, and then for the lease if its own commit does not prove that the term continues.
/// A write that is not committed also waits for the replicas that may read its keyspace.
/// </summary>
internal sealed class WaitingReplies(PrimaryTerm term)
{
    private readonly Queue<AwaitedDisk> _awaitingDisks = new();
    private readonly PriorityQueue<PendingReply, (long Offset, long Order)> _waiting = new();
    private readonly Queue<PendingReply> _unleased = new();
    private readonly DiskGate _writes = term.WriteGate;
    private readonly DiskGate _flushes = term.FlushGate;
    private long _replyOrder;
    private long _persistUpTo;

    /// <summary>The latest offset that was not persisted in time. Persisted writes are rejected until every disk reaches it.</summary>
    private long _overdue;

    public int Count => _waiting.Count + _unleased.Count + _awaitingDisks.Count + AtGates;

    /// <summary>The number of committed replies that wait for one disk.</summary>
    public int AtGates => _writes.Count + _flushes.Count;

    /// <summary>Whether no reply waits for the lease, or for more of a disk than a prompt write to the primary's journal.</summary>
    public bool AwaitOnlyCommits =>
        _unleased.Count + _awaitingDisks.Count + _flushes.Count == 0 && (_writes.Count == 0 || !_writes.NeedsReplicas);

    /// <summary>Whether a reply waits for the lease, or may do so after its commit.</summary>
    public bool MayAwaitLease => _waiting.Count + _unleased.Count + AtGates > 0;

    /// <summary>The tokens of the replies that wait for a commit, with its offset.</summary>
    public IEnumerable<(object Token, long Offset)> AwaitingCommit =>
        _waiting.UnorderedItems.Select(static item => (item.Element.Token, item.Priority.Offset));

    /// <summary>The tokens of the replies that wait for the disks, with the offset that those must reach.</summary>
    public IEnumerable<(object Token, long Offset)> AwaitingDisks => _awaitingDisks
        .Select(static item => (item.Reply.Token, item.Offset))
        .Concat(_writes.Replies.Concat(_flushes.Replies).Select(static reply => (reply.Token, reply.DiskOffset)));

    /// <summary>The tokens of the replies that wait for the lease, or for the replicas that serve reads.</summary>
    public IEnumerable<object> AwaitingLease => _unleased.Select(static reply => reply.Token);

    /// <summary>The highest offset that the replicas must flush.</summary>
    public long PersistUpTo =>
        Math.Max(Math.Max(_persistUpTo, term.InSync.NeededForRecord), Math.Max(_writes.AskedOfReplicas, _flushes.AskedOfReplicas));

    /// <summary>
    /// Releases a reply once the whole current log is on every disk. That covers its own writes and everything it observed.
    /// </summary>
    public void ReplyWhenPersisted(in PendingReply pending, long observed, Instant now)
    {
        _awaitingDisks.Enqueue(new AwaitedDisk(pending, term.LogEnd, observed, now.MonotonicMs));
        _persistUpTo = term.LogEnd;
        term.InSync.AreDisksAwaited = true;
        if (term.Copy.Persisted < term.LogEnd)
            term.Output.Persist();
        ReleasePersisted(now);
    }

    /// <summary>Releases a reply once <paramref name="observed"/> is committed, which may be immediately.</summary>
    public void ReplyWhenCommitted(PendingReply pending, long observed, Instant now)
    {
        if (observed <= term.Committed)
            OnCommitted(pending, term.InSync.IsEnough, now);
        else
            _waiting.Enqueue(pending, (observed, _replyOrder++));
    }

    /// <summary>Releases the replies whose disks have caught up.</summary>
    public void ReleasePersisted(Instant now)
    {
        while (_writes.TryTakeReady(out PendingReply ready) || _flushes.TryTakeReady(out ready))
            Release(ready, term.InSync.IsEnough, now);
        if (_awaitingDisks.Count == 0)
            return;
        long persisted = term.InSync.OnEveryDisk(term.Copy.Persisted);
        while (_awaitingDisks.TryPeek(out AwaitedDisk next) && next.Offset <= persisted)
        {
            _awaitingDisks.Dequeue();
            term.InSync.Promised = Math.Max(term.InSync.Promised, next.Offset);
            ReplyWhenCommitted(next.Reply, next.Observed, now);
        }
    }

    /// <summary>Releases the replies whose offsets are committed.</summary>
    public void ReleaseCommitted(Instant now)
    {
        if (_waiting.Count == 0)
            return;
        bool enough = term.InSync.IsEnough;
        while (_waiting.TryPeek(out PendingReply pending, out (long Offset, long Order) priority) && priority.Offset <= term.Committed)
        {
            _waiting.Dequeue();
            OnCommitted(pending, enough, now);
        }
    }

    /// <summary>Sends the replies that were waiting only for the lease.</summary>
    public void ReleaseLeased(Instant now)
    {
        if (_unleased.Count == 0 || !term.HoldsLease(now))
            return;
        bool enough = term.InSync.IsEnough;
        while (_unleased.TryPeek(out PendingReply pending) && !AwaitsReaders(pending, now))
            Answer(_unleased.Dequeue(), enough);
    }

    /// <summary>Fails, as indeterminate, the replies that have waited for a disk for the replica timeout, and hurries the others.</summary>
    public void Tick(Instant now)
    {
        while (_awaitingDisks.TryPeek(out AwaitedDisk oldest) && now.MonotonicMs - oldest.SinceMs >= term.Options.ReplicaTimeoutMs)
        {
            _awaitingDisks.Dequeue();
            _overdue = oldest.Offset;
            FailOverdue(oldest.Reply, WhyNotPersisted());
        }

        while (_writes.TryTakeOverdue(now, out PendingReply overdue) || _flushes.TryTakeOverdue(now, out overdue))
            FailOverdue(overdue, overdue.Gate!.FindObstacle());
        _writes.Tick(now);
        _flushes.Tick(now);
    }

    /// <summary>Returns the reason to reject persisted writes before applying them, or null if they can be accepted.</summary>
    public PersistenceObstacle? WhyNotPersisted() => term.InSync.FindObstacle(_overdue, term.Copy.Persisted);

    /// <summary>Fails all replies at the end of the term.</summary>
    public void RefuseAll(string reason)
    {
        while (_waiting.TryDequeue(out PendingReply pending, out _))
            Refuse(pending, reason);
        while (_unleased.TryDequeue(out PendingReply pending))
            Refuse(pending, reason);
        while (_awaitingDisks.TryDequeue(out AwaitedDisk awaited))
            Refuse(awaited.Reply, reason);
        while (_writes.TryTakeAny(out PendingReply held) || _flushes.TryTakeAny(out held))
            Refuse(held, reason);
    }

    private void OnCommitted(in PendingReply pending, bool enoughInSync, Instant now)
    {
        if (pending.Gate?.TryHold(pending, now) != true)
            Release(pending, enoughInSync, now);
    }

    private void FailOverdue(in PendingReply pending, PersistenceObstacle? obstacle)
    {
        pending.Reply.Release();
        string reason = $"Shard {term.Copy.Shard}: the write was applied, but is not confirmed as persisted after " +
            $"{term.Options.ReplicaTimeoutMs} ms: {obstacle?.Reason ?? "the confirmation came too late"}.";
        Fail(pending, ReplyHeader.Refusal(BatchStatus.Indeterminate, term.Epoch, reason));
    }

    /// <summary>
    /// Sends a committed reply or holds it for the lease. A reply whose own write committed needs no lease, because no other term can have
    /// begun before the members acknowledged it. This does not hold for a primary that is alone in its set, since an operator may have
    /// abandoned it without its knowledge.
    /// </summary>
    private void Release(in PendingReply pending, bool enoughInSync, Instant now)
    {
        bool awaitsLease = (pending.NeedsLease || (pending.NeedsReplicas && term.InSync.IsAlone)) && !term.HoldsLease(now);
        if (awaitsLease || AwaitsReaders(pending, now))
            _unleased.Enqueue(pending);
        else
            Answer(pending, enoughInSync);
    }

    private bool AwaitsReaders(in PendingReply pending, Instant now) =>
        pending.ReadersNeed != 0 && pending.ReadersNeed > term.ReadLeases.HeldByAll(now);

    private void Answer(in PendingReply pending, bool enoughInSync)
    {
        if (!pending.NeedsReplicas || enoughInSync)
        {
            if (pending.Token is Outbox.Recipient shard)
                shard.Send(pending.Reply);
            else if (pending.Token is StoreSaver saver)
                saver.OnDurable(pending.Reply);
            else
                term.Output.Reply(pending.Token, pending.Reply);
            return;
        }

        pending.Reply.Release();
        PooledBuffer refusal = ReplyHeader.Refusal(
            BatchStatus.Indeterminate,
            term.Epoch,
            $"Shard {term.Copy.Shard} lost replicas while the write was in flight: fewer than {term.Options.MinInSync} replicas are in sync.");
        Fail(pending, refusal);
    }

    private void Refuse(in PendingReply pending, string reason)
    {
        pending.Reply.Release();
        BatchStatus status = pending.Writes ? BatchStatus.Indeterminate : BatchStatus.NotPrimary;
        Fail(pending, ReplyHeader.Refusal(status, 0, reason));
    }

    /// <summary>Sends a rejection to a client. Another shard gets nothing in place of its message.</summary>
    private void Fail(in PendingReply pending, PooledBuffer refusal)
    {
        (pending.Token as StoreSaver)?.OnEnded();
        if (pending.Token is Outbox.Recipient or StoreSaver)
            refusal.Release();
        else
            term.Output.Reply(pending.Token, refusal);
    }

    /// <param name="Reply">The reply.</param>
    /// <param name="Offset">The offset that must be on every disk.</param>
    /// <param name="Observed">The offset that must be committed.</param>
    /// <param name="SinceMs">The time when the wait began.</param>
    private readonly record struct AwaitedDisk(PendingReply Reply, long Offset, long Observed, long SinceMs);
}

/// <summary>A reply that is waiting for a commit or the lease.</summary>
internal readonly record struct PendingReply(object Token, PooledBuffer Reply, bool Writes, bool NeedsReplicas, bool NeedsLease)
{
    /// <summary>The offset that every holder of a read lease must have, or 0.</summary>
    public long ReadersNeed { get; init; }

    /// <summary>The gate that the reply must pass after its commit, or null.</summary>
    public DiskGate? Gate { get; init; }

    /// <summary>The offset that <see cref="Gate"/> waits for.</summary>
    public long DiskOffset { get; init; }
}
