using Grid.Replication.FullSync;
using Grid.Replication.Links;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <content>Forwards full sync events to <see cref="FullSyncs"/>.</content>
public sealed partial class ShardPrimary : IFullSyncLinks
{
    private readonly FullSyncs _fullSyncs;

    /// <summary>The decision of the last sync window, or null before the first.</summary>
    public WindowDecision? LastWindow => _fullSyncs.LastWindow;

    /// <summary>Handles a granted sync permit. The replicas that are waiting form the cohort.</summary>
    /// <param name="request">The number of the granted request. A grant for a withdrawn request is ignored.</param>
    /// <param name="now">The current time.</param>
    public void OnSyncPermitted(long request, Instant now)
    {
        if (IsStillPrimary())
            _fullSyncs.OnPermitted(request, now);
    }

    /// <summary>Handles the completed transfer of a snapshot to a member.</summary>
    public void OnSnapshotSent(string silo, long attach, Instant now)
    {
        if (!IsStillPrimary() || !_links.TryFind(silo, out PrimaryLink? link) || link.Attach != attach)
            return;
        link.ReceivedAtMs = now.MonotonicMs;
        _fullSyncs.ReleaseHeldBack(link, now);
    }

    /// <summary>Handles a failed snapshot transfer. Closes the member's link so that it reattaches, unless it is already online.</summary>
    public void OnMemberFailed(string silo, long attach, string reason, Instant now)
    {
        if (IsStillPrimary() && _links.TryFind(silo, out PrimaryLink? link) && link.Attach == attach && link.Phase == LinkPhase.Syncing)
            EndLink(link, LinkEndReason.StreamFailed, reason, now);
    }

    /// <summary>Handles a completed snapshot file. The scan has been disposed.</summary>
    /// <param name="snapshotId">The snapshot's id.</param>
    /// <param name="bytes">The file length.</param>
    /// <param name="entries">The number of entries.</param>
    /// <param name="now">The current time.</param>
    public void OnSnapshotSaved(long snapshotId, long bytes, long entries, Instant now)
    {
        if (IsStillPrimary())
            _fullSyncs.OnSaved(snapshotId, bytes, entries, now);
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
        if (_fullSyncs.TakeEnded(snapshotId) is { } snapshot && IsStillPrimary())
            _fullSyncs.OnEnded(snapshot, failed, now);
    }

    /// <summary>Handles an unreadable snapshot file. The host reports the affected members with <see cref="OnMemberFailed"/>.</summary>
    public void OnSnapshotUnreadable(long snapshotId, string reason)
    {
        if (IsStillPrimary())
            _fullSyncs.Suspect(snapshotId, _copy.Name.Silo, reason);
    }

    /// <inheritdoc cref="FullSyncs.OnEncoded"/>
    internal void OnSnapshotEncoded(long snapshotId, long rawBytes, long wireBytes) => _fullSyncs.OnEncoded(snapshotId, rawBytes, wireBytes);

    /// <summary>Returns the delta sync that answers a replica's requests, or null if its link has none.</summary>
    internal OutgoingDelta? FindDelta(string silo, long attach) =>
        IsStillPrimary() && _links.TryFind(silo, out PrimaryLink? link) && link.Attach == attach ? _fullSyncs.DeltaOf(link) : null;

    bool IFullSyncLinks.AreAllLinked => _targets.AreAllLinked(_inSync.Alive, Record, _term.Options.Replicas);

    void IFullSyncLinks.End(PrimaryLink link, LinkEndReason why, string details, Instant now) => EndLink(link, why, details, now);

    void IFullSyncLinks.Announce(PrimaryLink link, SyncAnnouncement announcement, Instant now) =>
        _sender.Send(link, (announcement with { CommandTraits = link.TraitsBy(_term.Options) }).ToItem(link.Attach, link.Sequence++, _epoch, Committed), now);

    void IFullSyncLinks.SendMutations(PrimaryLink link, Instant now) => _sender.SendMutations(link, now);
}
