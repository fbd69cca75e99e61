using Grid.Replication.Links;
using Grid.Replication.Records;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Replication.Primary;

/// <content>Advances the committed offset and releases the replies that wait for it.</content>
public sealed partial class ShardPrimary
{
    private readonly WaitingReplies _replies;

    /// <summary>The number of replies that are waiting for disks, a commit or the lease.</summary>
    internal int RepliesWaiting => _replies.Count;

    /// <summary>Handles a replica's acknowledgement.</summary>
    public void OnAcknowledged(Acknowledgement acknowledgement, Instant now)
    {
        if (!IsStillPrimary() || acknowledgement.Epoch != _epoch)
            return;
        if (!_links.TryFind(acknowledgement.Copy.Silo, out PrimaryLink? link) || link.Attach != acknowledgement.Attach)
            return;
        link.ReceivedAtMs = now.MonotonicMs;
        link.KeptBytes = acknowledgement.Kept;
        if (acknowledgement.Memory != MemoryPressure.None || _term.Ledger.HasCrowdedPeer)
            _term.Ledger.NotePressure(link.Silo, acknowledgement.Memory);
        link.AskedAtMs = Math.Max(link.AskedAtMs, acknowledgement.SentAtMs);
        if (acknowledgement.Offset < 0 || link.Copy != acknowledgement.Copy || !link.Pins)
            return;
        if (acknowledgement.Offset >= link.NextOffset)
        {
            EndLink(link, LinkEndReason.Misbehaved, $"it acknowledged {acknowledgement.Offset}, which was never sent to it", now);
            return;
        }

        link.AcknowledgedAtMs = now.MonotonicMs;
        link.Applied = Math.Max(link.Applied, acknowledgement.Applied);
        link.Acknowledged = Math.Max(link.Acknowledged, acknowledgement.Offset);
        NoteDisk(link, acknowledgement);
        if (link.Phase == LinkPhase.Syncing && !GoOnline(link, now))
            return;
        link.Handoff.OnAcknowledged(_output);
        AdvanceCommitted(now);
        if (_down)
            return;
        _replies.ReleasePersisted(now);
        if (!_inSync.IsRequired(link.Copy) && _inSync.MayJoin(link, MustHave, now))
            UpdateInSync(now);
    }

    /// <summary>
    /// Handles an acknowledgement that can only release replies, which is the usual case. The caller must hold the copy's lock, but need
    /// not be on the primary's turn.
    /// </summary>
    /// <returns>False if it may have other effects. The caller must then pass it to <see cref="OnAcknowledged"/>.</returns>
    internal bool TryAcknowledge(in Acknowledgement acknowledgement, Instant now)
    {
        if (!IsSteady || !_links.TryFind(acknowledgement.Copy.Silo, out PrimaryLink? link))
            return false;
        if (link.Phase != LinkPhase.Online || acknowledgement.Offset >= link.NextOffset || !_inSync.IsRequired(link.Copy))
            return false;
        OnAcknowledged(acknowledgement, now);
        return true;
    }

    /// <summary>Handles an advance of <see cref="Copies.ShardCopy.Persisted"/> or a failure of the copy's disk.</summary>
    public void OnPersisted(Instant now)
    {
        if (!IsStillPrimary())
            return;
        _inSync.NoteDisks(_copy.Persisted, LogEnd, now);
        _replies.ReleasePersisted(now);
    }

    /// <summary>
    /// Handles disk progress that can only release replies. The caller must hold the copy's lock, but need not be on the primary's turn.
    /// </summary>
    /// <returns>False if it may have other effects. The caller must then use <see cref="OnPersisted"/>.</returns>
    internal bool TryPersisted(Instant now)
    {
        if (!IsSteady)
            return false;
        OnPersisted(now);
        return true;
    }

    /// <summary>Whether the term is not ending and no handover is in progress that a reply could advance.</summary>
    internal bool IsSteady => !_down && _handOver is null && _copy.IsOwnedBy(_ownerToken) && _copy.EpochSeen <= _epoch;

    /// <summary>
    /// Brings a link online after its snapshot has loaded, and applies changed settings. Returns false if that closed the link.
    /// </summary>
    private bool GoOnline(PrimaryLink link, Instant now)
    {
        link.Phase = LinkPhase.Online;
        link.Handoff.OnLoaded(LogEnd);
        _targets.OnFollows(link.Silo);
        _output.Report(PrimaryEvent.ReplicaOnline, link.Silo, $"loaded, at {link.Acknowledged} of {LogEnd}");
        AskGrants([link.Copy], now);
        link.HoldsBack = false;
        _sender.SendMutations(link, now);
        _fullSyncs.DropSnapshotWhenOld(now);
        _fullSyncs.CloseWindowWhenDue(now);
        RenegotiateIfNeeded(link, now);
        return _links.Contains(link);
    }

    /// <summary>Advances the committed offset to the lowest offset in the required set, and releases the waiting replies.</summary>
    private void AdvanceCommitted(Instant now)
    {
        long committed = _inSync.HeldByAll(CommitLimit());
        committed = Math.Min(committed, _inSync.RecallLimit);
        if (committed <= Committed)
            return;
        _term.Committed = committed;
        _copy.CommittedSeen = committed;
        _executor.Entries.ForgetTombstones();
        _replies.ReleaseCommitted(now);
        _replies.ReleaseLeased(now);
        _watchers.Answer(now);
        AdvanceHandOver(now);
    }

    /// <summary>
    /// Returns the highest offset that may be committed. While the record is <see cref="ShardRecord.Unwritten"/>, another silo could start
    /// the shard empty, so the limit is the term's barrier.
    /// </summary>
    private long CommitLimit() => Record.Unwritten ? Math.Min(LogEnd, _term.EpochStart) : LogEnd;

    /// <summary>
    /// Acknowledgements can be reordered, so the persisted offset only grows, unless the latest one reports a disk failure.
    /// </summary>
    private static void NoteDisk(PrimaryLink link, in Acknowledgement acknowledgement)
    {
        if (acknowledgement.Persisted < 0 && acknowledgement.SentAtMs < link.AskedAtMs)
            return;
        link.Persisted = acknowledgement.Persisted < 0 ? PrimaryLink.NoDisk : Math.Max(link.Persisted, acknowledgement.Persisted);
    }
}
