using Grid.Replication.Primary.Execution;
using Grid.Replication.Records;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <summary>Advances the term's committed offset, and releases everything that waits for it.</summary>
internal sealed class Committer(PrimaryTerm term, ReplicaJoins joins, EntryWriter entries, WaitingReplies replies, Watchers watchers)
{
    /// <summary>Called after each advance, while a handover waits for the last commit.</summary>
    public Action<Instant>? Advanced { get; set; }

    /// <summary>Advances the committed offset to the lowest offset in the required set, and releases the waiting replies.</summary>
    public void Advance(Instant now)
    {
        if (now.MonotonicMs < term.CommitsHeldUntilMs)
            return;
        term.CommitsHeldUntilMs = null;
        long committed = term.InSync.HeldByAll(CommitLimit());
        committed = Math.Min(committed, joins.CommitLimit);
        committed = Math.Min(committed, term.ReadLeases.HeldByAll(now));
        if (committed <= term.Committed)
            return;
        term.Committed = committed;
        term.Copy.CommittedSeen = committed;
        entries.ForgetTombstones();
        replies.ReleaseCommitted(now);
        replies.ReleaseLeased(now);
        watchers.Answer(now);
        Advanced?.Invoke(now);
    }

    /// <summary>Commits new mutations if they need no acknowledgement.</summary>
    public void OnAppended(Instant now)
    {
        if (term.InSync.RequiredCount == 0)
            Advance(now);
    }

    /// <summary>Stops commits until <see cref="Release"/>, or for about <paramref name="maxMs"/>. It never extends a hold.</summary>
    /// <remarks>It has no effects, so the caller needs only the copy's lock.</remarks>
    public void Hold(int maxMs, Instant now) => term.CommitsHeldUntilMs ??= now.MonotonicMs + maxMs;

    /// <summary>Ends a hold, and commits the mutations that it has delayed. The primary must still own its copy.</summary>
    public void Release(Instant now)
    {
        term.CommitsHeldUntilMs = null;
        Advance(now);
    }

    /// <summary>Starts or ends the waits for joining replicas and for read leases, and ends a hold that has expired.</summary>
    public void Tick(Instant now)
    {
        bool hasReleased = term.ReadLeases.Tick(now);
        if (joins.Update(now) || hasReleased || term.CommitsHeldUntilMs is not null)
            Advance(now);
    }

    /// <summary>
    /// Returns the highest offset that may be committed. While the record is <see cref="ShardRecord.Unwritten"/>, another silo could start
    /// the shard empty, so the limit is the term's barrier.
    /// </summary>
    private long CommitLimit() => term.InSync.Record.Unwritten ? Math.Min(term.LogEnd, term.EpochStart) : term.LogEnd;
}
