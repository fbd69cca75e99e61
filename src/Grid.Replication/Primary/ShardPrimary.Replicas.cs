using Grid.Replication.FullSync;
using Grid.Replication.Layout;
using Grid.Replication.Links;
using Grid.Replication.Records;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <content>The events from replicas, their streams and snapshots, the disk and the cluster's membership.</content>
public sealed partial class ShardPrimary
{
    /// <summary>The last known shard record.</summary>
    public ShardRecord Record => _inSync.Record;

    /// <summary>The proposed record whose write is in flight, if any.</summary>
    public ShardRecord? ProposedRecord => _inSync.Proposed;

    /// <summary>The desired placement of the replicas, or null if none is set.</summary>
    public IReadOnlyList<string>? Wanted => _targets.Named;

    /// <summary>The silos whose replicas cannot keep up with the writes, whether or not they are currently linked.</summary>
    public IReadOnlyCollection<string> Laggards => _replicas.Retention.Laggards;

    /// <summary>The decision of the last sync window, or null before the first.</summary>
    public WindowDecision? LastWindow => _replicas.FullSyncs.LastWindow;

    /// <inheritdoc cref="PrimaryTerm.AreReplicasUnread"/>
    internal bool AreReplicasUnread
    {
        get => _term.AreReplicasUnread;
        set => _term.AreReplicasUnread = value;
    }

    /// <summary>Whether a committed reply waits for the journal, so that its progress must be reported. Read this under the lock.</summary>
    internal bool AwaitsJournal => _replies.AtGates > 0;

    internal ReplicaTargets Targets => _targets;

    internal Committer Committer => _committer;

    internal LinkTable Links => _links;

    internal LinkInspector LinkInspector => new(_copy.Log, _links, _replicas.Retention);

    /// <summary>Returns the current status of each link.</summary>
    public LinkView[] ViewLinks() => LinkInspector.ViewLinks();

    /// <inheritdoc cref="ReplicaLinks.FindExpected"/>
    internal string[] FindExpectedReplicas() => _replicas.FindExpected();

    /// <summary>Returns the replicas that must hold a mutation before it is committed.</summary>
    public IReadOnlyList<CopyName> RequiredMembers() => _inSync.Required;

    /// <summary>Returns whether no other primary can be serving.</summary>
    public bool HoldsLease(Instant now) => _term.HoldsLease(now);

    /// <inheritdoc cref="InSyncSet.NeedsMajority"/>
    internal bool NeedsMajority(Instant now) => _inSync.NeedsMajority(now);

    /// <summary>Sets the desired placement of the replicas.</summary>
    /// <param name="silos">The silos in any order, or null to allow any silo. The primary's own silo is ignored.</param>
    /// <param name="now">The current time.</param>
    public void Want(IEnumerable<string>? silos, Instant now)
    {
        if (!IsStillPrimary())
            return;
        _targets.Name(silos);
        _records.UpdateInSync(now);
        _replicas.AskForReplicas(now);
    }

    /// <summary>Sets the draining silos, which are not used to fill vacancies. All other silos then count as healthy.</summary>
    public void Avoid(IEnumerable<string> silos) =>
        _targets.Standings = new Standings([.. silos.Distinct().Select(static silo => new SiloState(silo) { IsDrained = true })]);

    /// <summary>
    /// Sets whether departed silos are expected to return with their copies. Call this on every tick and before reporting the live silos.
    /// </summary>
    /// <param name="awaited">True to create only as many replacement replicas as <see cref="PrimaryOptions.MinInSync"/> requires.</param>
    public void AwaitSilos(bool awaited) => _targets.AwaitsSilos = awaited;

    /// <summary>Handles a change in the set of live silos.</summary>
    public void OnSilosChanged(IReadOnlyCollection<string> alive, Instant now) => OnSilosChanged(alive, suspended: [], now);

    /// <summary>Handles a change in the set of live silos. The suspended ones are not among them, but their syncs continue.</summary>
    internal void OnSilosChanged(IReadOnlyCollection<string> alive, IReadOnlyCollection<string> suspended, Instant now)
    {
        if (!IsStillPrimary())
            return;
        _term.HasActivity = true;
        _inSync.OnSilosChanged(alive);
        _replicas.OnSilosChanged(suspended, now);
        _records.UpdateInSync(now);
        _replicas.AskForReplicas(now);
    }

    /// <summary>
    /// Records that a majority of the live silos, including this one, responded to requests sent at or after <paramref name="atMs"/>. Call
    /// this on every tick.
    /// </summary>
    /// <param name="atMs">A time on the <see cref="Instant.MonotonicMs"/> clock, from <see cref="SiloContacts"/>. It may be earlier than
    /// the previous value.</param>
    /// <param name="now">The current time.</param>
    public void OnMajorityAnswered(long atMs, Instant now) => _inSync.OnMajorityAnswered(atMs, now);

    /// <summary>Handles the outcome of <see cref="IPrimaryOutput.WriteRecord"/>.</summary>
    /// <param name="outcome">The outcome of the write.</param>
    /// <param name="current">The record that is now stored.</param>
    /// <param name="now">The current time.</param>
    public void OnRecordWritten(RecordOutcome outcome, ShardRecord current, Instant now)
    {
        if (!IsStillPrimary() || _inSync.Proposed is null)
            return;
        if (current.Epoch != _epoch || current.Primary != _copy.Name)
        {
            StepDown($"Shard {_copy.Shard} has another primary: {current}.");
            return;
        }

        _records.OnWritten(outcome, current);
        _replicas.OnRecordChanged(now);
        _committer.Advance(now);
        _replies.ReleasePersisted(now);
        AdvanceHandOver(now);
        _records.UpdateInSync(now);
    }

    /// <summary>Handles a copy's lease grant.</summary>
    public void OnGranted(CopyName copy, long number, Instant now)
    {
        if (!IsStillPrimary())
            return;
        ExtendLease(copy, number, now);
        ResumeWhenConfirmed(now);
        if (!_inSync.IsRequired(copy))
            _records.UpdateInSync(now);
    }

    /// <summary>Handles a replica's request to attach.</summary>
    public AttachAnswer OnAttach(AttachRequest request, Instant now)
    {
        if (!IsStillPrimary())
            return AttachAnswer.NotPrimary;
        if (request.EpochSeen > _epoch)
        {
            StepDown($"{request.Copy} has seen epoch {request.EpochSeen}, above {_epoch}.");
            return AttachAnswer.NotPrimary;
        }

        return _replicas.Attach(request, now);
    }

    /// <summary>Sends unsent mutations on all links. Call this at the end of a turn that appended mutations.</summary>
    public void Flush(Instant now) => _sender.Flush(now);

    /// <summary>Handles the stream's acceptance of an item.</summary>
    public void OnSent(string silo, long attach, Instant now)
    {
        if (!IsStillPrimary() || !_links.TryFind(silo, attach, out PrimaryLink? link))
            return;
        link.Unsent.RemoveFirst();
        if (link.NextOffset <= LogEnd)
            _sender.SendMutations(link, now);
    }

    /// <summary>Completes a link's handoff, because the replica has processed every item on its command stream.</summary>
    internal void OnCommandStreamDrained(string silo, long attach, Instant now)
    {
        if (!IsStillPrimary() || !_links.TryFind(silo, attach, out PrimaryLink? link))
            return;
        link.Handoff.OnDrained(_output);
        _sender.SendMutations(link, now);
        _records.UpdateInSync(now);
    }

    /// <summary>Closes a link whose command stream failed. The replica will reattach.</summary>
    public void OnLinkFailed(string silo, long attach, string reason, Instant now)
    {
        if (IsStillPrimary() && _links.TryFind(silo, attach, out PrimaryLink? link))
            _replicas.End(link, LinkEndReason.StreamFailed, reason, now);
    }

    /// <summary>Schedules a tick, because requested mutations were loaded or lost. The caller need not be on the primary's turn.</summary>
    internal void OnArchiveRead()
    {
        _term.HasActivity = true;
        _wake();
    }

    /// <summary>Handles a replica's acknowledgement.</summary>
    public void OnAcknowledged(Acknowledgement acknowledgement, Instant now)
    {
        if (IsStillPrimary() && _links.TryFind(acknowledgement.Copy.Silo, out PrimaryLink? link) && Credit(link, acknowledgement, now))
            _records.AdmitIfCaughtUp(link, now);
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
        if (link.Phase != LinkPhase.Online || acknowledgement.Offset >= link.NextOffset || !_inSync.IsRequired(link))
            return false;
        Credit(link, acknowledgement, now);
        return true;
    }

    /// <summary>Handles any progress of the copy's journal, or a failure of its disk.</summary>
    public void OnPersisted(Instant now)
    {
        if (!IsStillPrimary())
            return;
        _inSync.NoteDisks(_copy.Persisted, LogEnd, now);
        _replies.ReleasePersisted(now);
        AdvanceHandOver(now);
    }

    /// <summary>Like <see cref="TryAcknowledge"/>, for disk progress that can only release replies.</summary>
    /// <returns>False if it may have other effects. The caller must then use <see cref="OnPersisted"/>.</returns>
    internal bool TryPersisted(Instant now)
    {
        if (!IsSteady)
            return false;
        OnPersisted(now);
        return true;
    }

    /// <summary>Handles a granted sync permit, unless its request was withdrawn. The waiting replicas form the cohort.</summary>
    public void OnSyncPermitted(long request, Instant now)
    {
        if (IsStillPrimary())
            _replicas.FullSyncs.OnPermitted(request, now);
    }

    /// <summary>Handles the completed transfer of a snapshot to a member.</summary>
    public void OnSnapshotSent(string silo, long attach, Instant now)
    {
        if (!IsStillPrimary() || !_links.TryFind(silo, attach, out PrimaryLink? link))
            return;
        link.ReceivedAtMs = now.MonotonicMs;
        _replicas.FullSyncs.ReleaseHeldBack(link, now);
    }

    /// <summary>Handles a failed snapshot transfer. Closes the member's link so that it reattaches, unless it is already online.</summary>
    public void OnMemberFailed(string silo, long attach, string reason, Instant now)
    {
        if (IsStillPrimary() && _links.TryFind(silo, attach, out PrimaryLink? link) && link.Phase == LinkPhase.Syncing)
            _replicas.End(link, LinkEndReason.StreamFailed, reason, now);
    }

    /// <summary>Handles a completed snapshot file. The scan has been disposed.</summary>
    /// <param name="snapshotId">The snapshot's id.</param>
    /// <param name="bytes">The file length.</param>
    /// <param name="entries">The number of entries.</param>
    /// <param name="now">The current time.</param>
    public void OnSnapshotSaved(long snapshotId, long bytes, long entries, Instant now)
    {
        if (IsStillPrimary())
            _replicas.FullSyncs.OnSaved(snapshotId, bytes, entries, now);
    }

    /// <summary>
    /// Handles the end of a diskless snapshot or the failure of an on-disk one. The scan has been disposed. A failure closes only the links
    /// of members that are still loading the snapshot.
    /// </summary>
    /// <param name="snapshotId">The snapshot's id.</param>
    /// <param name="failed">True if the snapshot was cancelled or could not be completed.</param>
    /// <param name="now">The current time.</param>
    public void OnSnapshotEnded(long snapshotId, bool failed, Instant now)
    {
        if (_replicas.FullSyncs.TakeEnded(snapshotId) is { } snapshot && IsStillPrimary())
            _replicas.FullSyncs.OnEnded(snapshot, failed, now);
    }

    /// <summary>Handles an unreadable snapshot file. The host reports the affected members with <see cref="OnMemberFailed"/>.</summary>
    public void OnSnapshotUnreadable(long snapshotId, string reason)
    {
        if (IsStillPrimary())
            _replicas.FullSyncs.Suspect(snapshotId, _copy.Name.Silo, reason);
    }

    /// <inheritdoc cref="FullSyncs.OnEncoded"/>
    internal void OnSnapshotEncoded(long snapshotId, long rawBytes, long wireBytes) =>
        _replicas.FullSyncs.OnEncoded(snapshotId, rawBytes, wireBytes);

    /// <summary>Returns the delta sync that answers a replica's requests, or null if its link has none.</summary>
    internal OutgoingDelta? FindDelta(string silo, long attach) =>
        IsStillPrimary() && _links.TryFind(silo, attach, out PrimaryLink? link) ? _replicas.FullSyncs.DeltaOf(link) : null;

    /// <summary>Records an acknowledgement and releases its replies. Returns false if it does not count or the term has ended.</summary>
    private bool Credit(PrimaryLink link, in Acknowledgement acknowledgement, Instant now)
    {
        if (acknowledgement.Epoch != _epoch || !_replicas.Acknowledge(link, acknowledgement, now))
            return false;
        _joins.OnAcknowledged(link, now);
        _committer.Advance(now);
        if (_term.IsOver)
            return false;
        _replies.ReleasePersisted(now);
        return true;
    }
}
