using System.Diagnostics.CodeAnalysis;
using Grid.Replication.Records;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <summary>
/// Tracks the copies that must acknowledge a write: the record's in-sync set, its changes, and the lease that its members grant.
/// </summary>
/// <remarks>
/// The set changes by compare-and-set on the shard record, one change at a time. Until the outcome of a change is known, the record may
/// hold either set, so the members of both are required. Not thread-safe. This class produces no effects.
/// </remarks>
internal sealed partial class InSyncSet
{
    private const long NeverMs = long.MinValue / 2;

    private readonly CopyName _own;
    private readonly LinkTable _links;
    private readonly ReplicaTargets _targets;
    private readonly Dictionary<CopyName, long> _lostSinceMs = [];
    private long _majorityAtMs = NeverMs;
    private long _cutOffAtMs = NeverMs;
    private bool _takesFirstWrite;

    /// <summary>The number of replicas that are in both the current and the proposed set.</summary>
    private int _sureMembers;

    /// <summary>Initializes the set from the record that began the term.</summary>
    public InSyncSet(ShardRecord record, LinkTable links, ReplicaTargets targets)
    {
        _own = record.Primary!.Value;
        _links = links;
        _targets = targets;
        Know(record, proposed: null);
    }

    public required PrimaryOptions Options { get; set; }

    /// <summary>The last known shard record.</summary>
    public ShardRecord Record { get; private set; }

    /// <summary>The proposed record whose write is in flight, if any.</summary>
    public ShardRecord? Proposed { get; private set; }

    /// <summary>The replicas in the current or proposed in-sync set.</summary>
    public CopyName[] Required { get; private set; }

    /// <summary>The length of <see cref="Required"/>, without a visit to the array.</summary>
    public int RequiredCount { get; private set; }

    /// <summary>Whether the record names no replica. A proposed one does not count, because an operator can still abandon the primary.</summary>
    public bool IsAlone { get; private set; }

    public HashSet<string> Alive { get; private set; } = [];

    /// <summary>Whether the current and proposed sets share enough members to commit.</summary>
    public bool IsEnough => Options.MinInSync == 0 || _sureMembers >= Options.MinInSync;

    /// <summary>Whether the primary's silo is draining.</summary>
    public bool IsDraining => _targets.IsAvoided(_own.Silo);

    /// <summary>Whether every copy that commits wait for is on a draining silo, so that the shard depends on a replica's join.</summary>
    public bool AreAllDraining => IsDraining && Array.TrueForAll(Required, member => _targets.IsAvoided(member.Silo));

    /// <summary>Sets the known record and the proposed record.</summary>
    [MemberNotNull(nameof(Record), nameof(Required))]
    public void Know(ShardRecord record, ShardRecord? proposed)
    {
        Record = record;
        Proposed = proposed;
        IsAlone = !record.Members.Any();
        IsOwnCopyListed = record.OnDisk.Contains(_own) && proposed?.OnDisk.Contains(_own) != false;
        Required = [.. proposed is null ? record.Members : record.Members.Union(proposed.Members)];
        RequiredCount = Required.Length;
        _sureMembers = proposed is null ? record.InSync.Length - 1 : record.Members.Intersect(proposed.Members).Count();
        RecomputeLeaseExpiry();
    }

    /// <summary>
    /// Returns the highest offset up to <paramref name="limit"/> that every required copy has acknowledged, or a negative value if one has
    /// acknowledged nothing.
    /// </summary>
    public long HeldByAll(long limit)
    {
        long all = limit;
        int missing = RequiredCount;
        foreach (PrimaryLink link in _links)
        {
            if (missing > 0 && link.Phase == LinkPhase.Online && IsRequired(link))
            {
                all = Math.Min(all, link.Acknowledged);
                missing--;
            }
        }

        return missing > 0 ? -1 : all;
    }

    /// <summary>Returns whether commits wait for a copy.</summary>
    public bool IsRequired(CopyName copy) => Required.Contains(copy);

    /// <summary>Returns whether commits wait for a link's copy. The link caches that until the set gets a new array.</summary>
    public bool IsRequired(PrimaryLink link)
    {
        if (link.RequiredIn != Required && IsRequired(link.Copy))
            link.RequiredIn = Required;
        return link.RequiredIn == Required;
    }

    /// <summary>Returns whether a copy is required, possibly under its silo's previous name. Its data on disk must then be kept.</summary>
    public bool IsKnown(CopyName copy) => Required.Any(member => member.CopyId == copy.CopyId);

    /// <summary>
    /// Returns whether the shard has enough in-sync copies without this one. A silo holds at most one copy of a shard, so a silo that
    /// presents a different copy has lost the one in the record.
    /// </summary>
    public bool IsSurplus(CopyName copy)
    {
        if (!IsKnown(copy) && IsShed(copy.Silo))
            return true;
        if (IsRequired(copy) || _targets.IsNamed(copy.Silo))
            return false;
        return _sureMembers - CountLost(copy) >= Seats && !IsKnown(copy);

        int CountLost(CopyName present) => Record.Members.Count(member => member.Silo == present.Silo && member != present);
    }

    /// <summary>Returns whether enough members are healthy to accept a replicated write.</summary>
    public bool IsWritable(Instant now) =>
        Options.MinInSync == 0 || (IsEnough && (HasEnoughWellLinks(now) || CountWell(now) >= Options.MinInSync));

    /// <summary>
    /// Returns true once, for the shard's first write. That write cannot commit until the record marks the shard as written.
    /// </summary>
    public bool TakeFirstWrite()
    {
        if (!Record.Unwritten || _takesFirstWrite)
            return false;
        _takesFirstWrite = true;
        return true;
    }

    /// <summary>Returns whether the set takes a replica once it has caught up.</summary>
    public bool HasVacancyFor(PrimaryLink link) => HasVacancy(RequiredCount, link);

    /// <summary>
    /// Returns whether a replica can join. It must have finished its handoff, granted a lease that outlasts all read leases, and
    /// acknowledged, in this epoch, both the committed offset and the term's barrier.
    /// </summary>
    /// <param name="link">The replica's link.</param>
    /// <param name="mustHave">The higher of those two offsets.</param>
    /// <param name="now">The current time.</param>
    public bool MayJoin(PrimaryLink link, long mustHave, Instant now) =>
        link.Phase == LinkPhase.Online
        && !link.Handoff.IsPending
        && _lease.HasGrant(link.Copy, now.MonotonicMs)
        && _lease.EndsAtMs([link.Copy]) >= _readLeasesEndMs
        && link.Acknowledged >= mustHave
        && !AwaitsFirstBase(link, now)
        && !IsShed(link.Silo)
        && !StaysOut(link, now);

    /// <summary>Proposes the in-sync set that matches the state of the links.</summary>
    /// <param name="mustHave">The offset that a replica must have acknowledged to join.</param>
    /// <param name="hasWrites">Whether the log has mutations after the term's barrier.</param>
    /// <param name="entropy">Generates the proposal's id.</param>
    /// <param name="now">The current time.</param>
    /// <returns>The record to write, or null if no change is needed, one is in flight, or it waits for <see cref="NeededForRecord"/>.</returns>
    public ShardRecord? Propose(long mustHave, bool hasWrites, IEntropy entropy, Instant now)
    {
        if (Proposed is not null)
            return null;
        if (IsSettled(now))
        {
            _postponedSinceMs = null;
            return null;
        }

        List<CopyName> desired = [_own, .. MembersToKeep(mustHave, now)];
        foreach (PrimaryLink link in _links)
        {
            if (HasVacancy(desired.Count - 1, link) && !desired.Contains(link.Copy) && MayJoin(link, mustHave, now))
                desired.Add(link.Copy);
        }

        if (WithDisks(Record.WithInSync(desired, entropy.NextGuid()), now) is not { } next)
            return null;
        bool isSame = next.InSync.SequenceEqual(Record.InSync) && (Record.Unwritten || next.OnDisk.SequenceEqual(Record.OnDisk));
        if (isSame && !(Record.Unwritten && (_takesFirstWrite || hasWrites)))
            return null;
        Know(Record, proposed: next);
        return next;
    }

    /// <summary>
    /// Returns whether the record certainly needs no change: its members are healthy and not too many, their disks are as it lists them,
    /// and no other copy could join. Every tick checks this, so it does not allocate.
    /// </summary>
    private bool IsSettled(Instant now)
    {
        int members = Record.InSync.Length - 1;
        if (Record.Unwritten || members > Seats || CountWell(now) < members)
            return false;
        if (FindMemberToDemote(Required, now) is not null || HasShedMember())
            return false;
        foreach (PrimaryLink link in _links)
        {
            if (link.Phase == LinkPhase.Online && !IsRequired(link.Copy) && !StaysOut(link, now))
                return false;
        }

        int onDisk = 0;
        foreach (CopyName copy in Record.InSync)
        {
            if (!IsKeptOnDisk(copy, now))
                continue;
            if (onDisk == Record.OnDisk.Length || Record.OnDisk[onDisk] != copy)
                return false;
            onDisk++;
        }

        return onDisk == Record.OnDisk.Length;
    }

    /// <summary>
    /// Returns the members that stay in the next set. A partitioned silo keeps every live member, because it may be about to be declared
    /// dead and writes acknowledged without them would be lost. Otherwise the set keeps the healthy members, plus unresponsive ones as
    /// needed to reach <see cref="PrimaryOptions.MinInSync"/>. No write is accepted below that minimum, so such a member still holds every
    /// committed write and can take over if this silo is the one that is failing.
    /// </summary>
    private List<CopyName> MembersToKeep(long mustHave, Instant now)
    {
        if (!MayLeaveOut(now))
            return [.. Record.Members.Where(IsThere)];
        List<CopyName> kept = [.. Record.Members.Where(member => IsWell(member, now))];
        if (FindMemberToDemote([.. kept], now) is { } demoted)
            kept.Remove(demoted);
        kept.RemoveAll(member => IsShed(member.Silo));
        _targets.DropUnwanted(kept, Seats);
        int joining = _links.Count(link => !Record.Names(link.Copy) && MayJoin(link, mustHave, now));
        IEnumerable<CopyName> silent = Record.Members.Where(member => !kept.Contains(member) && IsSilent(member));
        kept.AddRange(silent.Take(Math.Max(0, Options.MinInSync - kept.Count - joining)));
        return kept;
    }

    private bool HasVacancy(int members, PrimaryLink link) => members < Seats || _targets.IsNamed(link.Silo);

    /// <summary>Counts the healthy replicas in the record.</summary>
    private int CountWell(Instant now)
    {
        int well = 0;
        foreach (CopyName copy in Record.InSync)
            well += copy != Record.Primary && IsWell(copy, now) ? 1 : 0;
        return well;
    }

    /// <summary>Returns whether the links alone show enough healthy members, without comparing their names.</summary>
    private bool HasEnoughWellLinks(Instant now)
    {
        int missing = Options.MinInSync;
        foreach (PrimaryLink link in _links)
        {
            if (IsRequired(link) && IsWell(link, now) && --missing == 0)
                return Proposed is null;
        }

        return false;
    }
}
