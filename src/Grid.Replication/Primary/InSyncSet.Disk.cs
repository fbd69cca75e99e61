using Grid.Replication.Copies;
using Grid.Replication.Records;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <content>
/// Tracks which members are persisted. The shard record stores this, because nothing else survives the loss of all silos. A member that the
/// record lists as on disk has every write that was acknowledged as persisted. The shard can recover from any such member, and uses the one
/// with the longest log.
/// </content>
internal sealed partial class InSyncSet
{
    /// <summary>The maximum time to wait for a copy's first checkpoint.</summary>
    private const int FirstBaseMsMax = 60_000;

    private DiskProgress _ownProgress;
    private long _ownPersisted = PrimaryLink.DiskUnknown;
    private bool _isOwnJournalStarved;

    public ShardCopy? OwnCopy { get; init; }

    /// <summary>Whether writes must wait, because the only copy from which the shard could recover cannot journal them for now.</summary>
    public bool IsLastJournalStarved => _isOwnJournalStarved && Record.OnDisk is [var only] && only == _own;

    /// <summary>The highest offset that may have been acknowledged as persisted, in this term or an earlier one.</summary>
    public long Promised { get; set; } = long.MaxValue;

    /// <summary>Whether any write has requested persisted durability.</summary>
    public bool AreDisksAwaited { get; set; }

    /// <summary>
    /// Updates the disk progress of all copies. Call this on every tick and when the primary's persisted offset advances.
    /// </summary>
    /// <param name="own">The primary's persisted offset, or -1 if it has no disk.</param>
    /// <param name="logEnd">The end of the primary's log.</param>
    /// <param name="now">The current time.</param>
    public void NoteDisks(long own, long logEnd, Instant now)
    {
        _ownPersisted = own;
        _isOwnJournalStarved = OwnCopy is { IsJournalStarved: true };

        // Slow flushes don't count against the primary's disk, because every write would then wait for the flush of a replica.
        _ownProgress = _isOwnJournalStarved ? default : _ownProgress.After(OwnCopy?.Written ?? own, logEnd, now.MonotonicMs);
        foreach (PrimaryLink link in _links)
            link.DiskProgress = link.DiskProgress.After(link.Persisted, link.Acknowledged, now.MonotonicMs);
    }

    /// <summary>
    /// Returns the highest offset that the primary and every required copy have persisted. Returns -1 if a copy has no disk or the record,
    /// which recovery relies on, does not list them all as on disk.
    /// </summary>
    public long OnEveryDisk(long own)
    {
        long all = IsRecordedOnDisk(_own) ? own : PrimaryLink.NoDisk;
        foreach (CopyName member in Required)
            all = Math.Min(all, IsRecordedOnDisk(member) ? DiskOf(member) : PrimaryLink.NoDisk);
        return all;
    }

    /// <summary>Returns a required copy that last reported having no disk, or null if there is none.</summary>
    public CopyName? FindDiskless(long own)
    {
        if (own < 0)
            return _own;
        foreach (CopyName member in Required)
        {
            if (LinkOf(member) is { Persisted: PrimaryLink.NoDisk })
                return member;
        }

        return null;
    }

    /// <summary>Explains why an offset is not persisted everywhere, or returns null if it is. A fault of a disk takes precedence.</summary>
    /// <param name="offset">The offset, or 0 to report only the copies that cannot persist anything.</param>
    /// <param name="own">The primary's persisted offset, or -1 if it has no disk.</param>
    public PersistenceObstacle? FindObstacle(long offset, long own)
    {
        if (own < offset)
            return PersistenceObstacle.OfDisk(_own, own, Options.ReplicaTimeoutMs);

        // The persisted offset of a replica that is disconnected, syncing or silent says nothing about its disk.
        PersistenceObstacle? other = null;
        foreach (CopyName member in Required)
        {
            PrimaryLink? link = LinkOf(member);
            if (link is { Phase: LinkPhase.Online } && link.Persisted < offset && IsDiskToBlame(link, offset))
                return PersistenceObstacle.OfDisk(member, link.Persisted, Options.ReplicaTimeoutMs);
            if (offset > 0 ? DiskOf(member) < offset : link is { Persisted: PrimaryLink.NoDisk })
                other ??= PersistenceObstacle.OfReplica(member);
        }

        return other ?? (offset > 0 && OnEveryDisk(own) < offset ? PersistenceObstacle.OfRecord : null);
    }

    private static bool IsDiskToBlame(PrimaryLink link, long offset) =>
        link.Persisted == PrimaryLink.NoDisk || (offset > 0 && link.Persisted >= 0 && link.Acknowledged >= offset);

    /// <summary>
    /// Returns whether a copy must finish its first checkpoint before it joins, because it would delay every persisted write. Applies only
    /// if persisted writes are in use and there are enough copies without it.
    /// </summary>
    private bool AwaitsFirstBase(PrimaryLink link, Instant now) =>
        AreDisksAwaited
        && link.Persisted == 0
        && Record.InSync.Length > Math.Max(1, Options.MinInSync)
        && link.DiskProgress.KeepsUp(now.MonotonicMs, FirstBaseMsMax);

    /// <summary>Returns the offset that a member has acknowledged, or a negative value if it is not online.</summary>
    public long AcknowledgedBy(CopyName member) => LinkOf(member) is { Phase: LinkPhase.Online } link ? link.Acknowledged : -1;

    /// <summary>Returns the offset that a member has persisted, or a negative value if it is not online or has no disk.</summary>
    public long DiskOf(CopyName member) => LinkOf(member) is { Phase: LinkPhase.Online } link ? link.Persisted : PrimaryLink.NoDisk;

    private PrimaryLink? LinkOf(CopyName member) => _links.TryFind(member.Silo, out PrimaryLink? link) && link.Copy == member ? link : null;

    private bool IsRecordedOnDisk(CopyName copy) => IsOnDiskBy(Record, copy) && (Proposed is null || IsOnDiskBy(Proposed, copy));

    private static bool IsOnDiskBy(ShardRecord record, CopyName copy) => record.OnDisk.Contains(copy) || !record.Names(copy);

    /// <summary>
    /// Returns whether the record may list a copy as on disk. A listed copy has taken part in every persisted write since it was listed.
    /// Any other copy must have reached <see cref="Promised"/>. A copy that has not reported keeps its status, since nothing commits
    /// without it.
    /// </summary>
    private bool IsKeptOnDisk(CopyName copy, Instant now)
    {
        bool isRecorded = Record.OnDisk.Contains(copy);

        // All silos can run out of memory together and then abort. Their files are intact, but a shard that lists no copy is lost.
        if (copy == _own && _isOwnJournalStarved)
            return isRecorded;
        (long persisted, DiskProgress progress) = copy == _own ? (_ownPersisted, _ownProgress) : LinkOf(copy) is { } link ? (link.Persisted, link.DiskProgress) : (PrimaryLink.DiskUnknown, default);
        return persisted == PrimaryLink.DiskUnknown
            ? isRecorded
            : persisted >= 0 && progress.KeepsUp(now.MonotonicMs, Options.DiskLagMsMax) && (isRecorded || persisted >= Promised);
    }
}
