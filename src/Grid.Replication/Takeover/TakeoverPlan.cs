using System.Collections.Immutable;
using Grid.Formats.Mutations;
using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Replication.Records;

namespace Grid.Replication.Takeover;

/// <summary>A silo's report on its copy of a shard.</summary>
/// <param name="Name">The copy.</param>
/// <param name="State">The copy's completeness.</param>
/// <param name="Position">The end of its log.</param>
/// <param name="EpochSeen">The highest epoch that it has seen.</param>
/// <param name="Reigns">Whether a primary on that silo owns it.</param>
/// <param name="Surrendered">The handover that ended its last term as primary, if any.</param>
/// <param name="Entries">The number of entries, for operators.</param>
/// <param name="Unapplied">The number of unapplied mutations in its tail, for operators.</param>
/// <param name="RecordVersionSeen">The highest shard record version that it has seen.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct PolledCopy(
    CopyName Name,
    CopyState State,
    LogPosition Position,
    long EpochSeen,
    bool Reigns,
    SurrenderedReign? Surrendered = null,
    long Entries = 0,
    long Unapplied = 0,
    long RecordVersionSeen = 0)
{
    /// <summary>How the copy was restored from disk, or null if it was not.</summary>
    public DiskOrigin? RestoredFrom { get; init; }

    /// <summary>The copy's lineage.</summary>
    internal Guid Lineage { get; init; }

    /// <summary>
    /// Returns whether a copy has seen a newer record than the one that was read, because the record changed or the store lost a write. No
    /// copy may be adopted under the older record, whose in-sync set may include incomplete copies.
    /// </summary>
    internal static bool IsOutdated(ShardRecord record, IEnumerable<PolledCopy> polled, out PolledCopy witness)
    {
        witness = polled.OrderByDescending(copy => copy.RecordVersionSeen).FirstOrDefault();
        return witness.RecordVersionSeen > record.Version;
    }
}

/// <summary>A term that ended with a handover.</summary>
/// <param name="Epoch">The term's epoch.</param>
/// <param name="Receiver">The copy that should take over.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct SurrenderedReign(long Epoch, CopyName Receiver);

/// <summary>The action to take for a shard that has no known primary.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum TakeoverVerdict
{
    /// <summary>The shard never had a primary or was never written. Create an empty copy and make it primary.</summary>
    Create,

    /// <summary>Make an existing copy the primary, in place.</summary>
    Adopt,

    /// <summary>The shard already has a primary.</summary>
    Reigned,

    /// <summary>No in-sync copy is available now.</summary>
    Unavailable,
}

/// <summary>
/// Selects a shard's next primary: the responding in-sync copy with the highest position, in an epoch above every epoch seen. The plan is a
/// pure function of the shard record and the polled copies.
/// </summary>
/// <param name="Verdict">The action to take.</param>
/// <param name="Silo">The new primary's silo.</param>
/// <param name="Copy">The copy to adopt.</param>
/// <param name="Epoch">The new epoch.</param>
/// <param name="InSync">
/// The new in-sync set: the members on active silos, except those reported as missing or incomplete. A member that did not respond stays,
/// because this silo may be the one that is partitioned.
/// </param>
/// <param name="Reason">The reason, for operators.</param>
/// <param name="EndedEpoch">
/// An epoch whose primary confirmed that it stopped serving, so its lease need not be waited out, or 0. It is not enough that its silo
/// knows of no primary, because a lost activation may still be running.
/// </param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record TakeoverPlan(
    TakeoverVerdict Verdict, string Silo, CopyName Copy, long Epoch, IReadOnlyList<CopyName> InSync, string Reason, long EndedEpoch = 0)
{
    /// <summary>
    /// The extra wait beyond the time that a lone primary may serve, because silos learn of its death at different times.
    /// </summary>
    private const int UnheardMarginMs = 500;

    /// <summary>Whether the shard had a primary but was never written, so it restarts with a new lineage.</summary>
    public bool BeginsAnew { get; private init; }

    /// <summary>Whether every in-sync copy is permanently gone, so that no takeover will ever be possible.</summary>
    public bool IsLost { get; private init; }

    /// <summary>
    /// Whether the shard recovers from disk because no member has it in memory. Act on this only with the latest membership, or a member
    /// that joined recently would be treated as gone.
    /// </summary>
    public bool IsFromDisk { get; internal init; }

    /// <summary>The adopted copy, if a recovery found it ahead of all the disks that the record lists. Otherwise null.</summary>
    internal PolledCopy? Survivor { get; init; }

    /// <summary>
    /// Returns the time in milliseconds that the adopted copy must wait before serving. It waits for its last grant to expire, unless that
    /// grant went to <see cref="EndedEpoch"/>. A grant to an earlier epoch must be waited out, because that primary may still rely on it.
    /// </summary>
    public long WaitMs(ShardCopy copy, long nowMs)
    {
        ArgumentNullException.ThrowIfNull(copy);
        return EndedEpoch > 0 && copy.GrantedEpoch == EndedEpoch ? 0 : Math.Max(0, copy.GrantedUntilMs - nowMs);
    }

    /// <summary>Like the other overload, but a survivor waits for a whole lease, because the last lease did not need its grant.</summary>
    internal long WaitMs(ShardCopy copy, int leaseMs, long nowMs) => Math.Max(WaitMs(copy, nowMs), Survivor is null ? 0 : leaseMs);

    /// <summary>
    /// Returns whether the adopted copy must be flushed before the record changes, because a disk that leaves the record may be the only
    /// one with an acknowledged write.
    /// </summary>
    internal bool NeedsFlush(ShardRecord record) => record.OnDisk.Any(listed => listed != Copy && !InSync.Contains(listed));

    /// <summary>Returns the record that makes the adopted copy the primary.</summary>
    /// <param name="record">The record that the plan is based on.</param>
    /// <param name="nonce">The ID of the write.</param>
    /// <param name="diskAge">The time since the silo's disk was last written before its start.</param>
    /// <param name="isFlushed">Whether the adopted copy's whole log is on disk.</param>
    internal ShardRecord Adopt(ShardRecord record, Guid nonce, TimeSpan diskAge, bool isFlushed)
    {
        ShardRecord next = record.WithPrimary(Copy, Epoch, InSync, nonce);
        if (NeedsFlush(record))
            next = next with { OnDisk = ListDisks(next, isFlushed) };
        return IsFromDisk ? DiskResumption.Resume(next, diskAge) : next;
    }

    /// <summary>
    /// Returns the time in milliseconds to wait before a shard restarts empty. A primary that was alone in its set needed no grants, and
    /// can serve reads until its contact with the other silos times out.
    /// </summary>
    /// <param name="leaseMs">The lease duration.</param>
    /// <param name="replicaTimeoutMs">The replica timeout.</param>
    public static int WaitBeforeAnewMs(int leaseMs, int replicaTimeoutMs) => Math.Max(leaseMs, replicaTimeoutMs) + UnheardMarginMs;

    /// <summary>Computes the plan.</summary>
    /// <param name="record">The shard's record.</param>
    /// <param name="polled">The copy of each silo that responded, without an id if it has none. All other members are dead or
    /// unresponsive.</param>
    /// <param name="alive">The silos that are not dead.</param>
    /// <param name="active">The live silos that accept new work, because they are neither joining nor shutting down.</param>
    public static TakeoverPlan Decide(
        ShardRecord record, IReadOnlyCollection<PolledCopy> polled, IReadOnlyCollection<string> alive, IReadOnlyCollection<string> active) =>
        Decide(record, polled, alive, active, suspended: []);

    /// <summary>
    /// Decides in a cluster that may have suspended silos, which are alive but not active. A shard is taken over from a suspended silo as
    /// from a dead one, but the copies there still exist: they are never considered lost, and never replaced by a copy from disk.
    /// </summary>
    internal static TakeoverPlan Decide(
        ShardRecord record,
        IReadOnlyCollection<PolledCopy> polled,
        IReadOnlyCollection<string> alive,
        IReadOnlyCollection<string> active,
        IReadOnlyCollection<string> suspended)
    {
        if (record.Epoch == 0)
        {
            string? silo = ReplicaPlacement.Rank(record.Shard, active).FirstOrDefault();
            return silo is null
                ? Unavailable(record.Epoch, "no silo is active")
                : new TakeoverPlan(TakeoverVerdict.Create, silo, default, 1, [], "the shard never had a primary");
        }

        CopyName primary = record.Primary!.Value;
        PolledCopy recorded = polled.FirstOrDefault(copy => copy.Name == primary);
        if (recorded.Reigns)
            return new TakeoverPlan(TakeoverVerdict.Reigned, primary.Silo, primary, record.Epoch, record.InSync, $"{primary} is already the primary");
        if (PolledCopy.IsOutdated(record, polled, out PolledCopy witness))
        {
            return Unavailable(
                record.Epoch,
                $"the record was read at version {record.Version}, but {witness.Name} has seen version {witness.RecordVersionSeen}. If this " +
                "persists, the metadata store has lost a write: restore the store, or have an operator accept the loss");
        }

        PolledCopy[] candidates = [.. polled.Where(copy => copy.State == CopyState.Complete && record.Names(copy.Name) && active.Contains(copy.Name.Silo))];
        if (candidates.Length == 0 && record.Unwritten && IsPrimaryGone(record, polled, alive))
            return StartEmpty(record, polled, active);
        if (candidates.Length == 0)
            return WithoutCopy(record, polled, alive, active, suspended);
        if (recorded.Name != primary && MustRespond(primary.Silo, active) && !polled.Any(copy => copy.Name.Silo == primary.Silo))
            return Unavailable(record.Epoch, $"primary {primary} does not answer and is not declared dead yet");
        SurrenderedReign? surrendered = recorded.Surrendered is { } ended && ended.Epoch == record.Epoch ? ended : null;
        PolledCopy best = candidates
            .OrderByDescending(copy => copy.Position)
            .ThenByDescending(copy => copy.Name == surrendered?.Receiver)
            .ThenByDescending(copy => copy.Name == primary)
            .ThenBy(copy => copy.Name.Silo, StringComparer.Ordinal)
            .First();
        long epoch = Math.Max(record.Epoch, polled.Max(copy => copy.EpochSeen)) + 1;
        return new TakeoverPlan(
            TakeoverVerdict.Adopt,
            best.Name.Silo,
            best.Name,
            epoch,
            [.. record.InSync.Where(member => active.Contains(member.Silo) && !IsGone(member, polled))],
            $"{best.Name} is at {best.Position}",
            surrendered is null ? 0 : record.Epoch);
    }

    /// <summary>
    /// Returns whether further responses cannot change the decision. That is so if the primary is active, or if it handed over and the
    /// receiver has responded, since no copy is ahead of the receiver.
    /// </summary>
    /// <param name="record">The shard's record.</param>
    /// <param name="polled">The copies reported so far.</param>
    public static bool KnowsEnough(ShardRecord record, IReadOnlyCollection<PolledCopy> polled)
    {
        if (record.Primary is not { } primary || polled.FirstOrDefault(copy => copy.Name == primary) is not { Name.Silo: not null } recorded)
            return false;
        return recorded.Reigns
            || (recorded.Surrendered is { } ended && ended.Epoch == record.Epoch && polled.Any(copy => copy.Name == ended.Receiver && copy.State == CopyState.Complete));
    }

    private ImmutableArray<CopyName> ListDisks(ShardRecord next, bool isFlushed)
    {
        if (!isFlushed)
            return [];
        return [.. next.InSync.Where(copy => copy == Copy || next.OnDisk.Contains(copy))];
    }

    /// <summary>Returns whether a member's silo responded without that complete copy.</summary>
    private static bool IsGone(CopyName member, IReadOnlyCollection<PolledCopy> polled) =>
        polled.Any(copy => copy.Name.Silo == member.Silo) && !polled.Any(copy => copy.Name == member && copy.State == CopyState.Complete);

    /// <summary>Returns a plan for a shard that cannot be taken over now.</summary>
    /// <param name="epoch">The last known epoch, or 0 if there is none.</param>
    /// <param name="reason">The reason, for operators.</param>
    public static TakeoverPlan Unavailable(long epoch, string reason) => new(TakeoverVerdict.Unavailable, "", default, epoch, [], reason);

    /// <summary>A silo that is shutting down must not have primaries either, so a takeover doesn't wait for its death.</summary>
    private static bool MustRespond(string silo, IReadOnlyCollection<string> active) => active.Contains(silo);

    private static bool IsPrimaryGone(ShardRecord record, IReadOnlyCollection<PolledCopy> polled, IReadOnlyCollection<string> alive) =>
        !alive.Contains(record.Primary!.Value.Silo) || polled.Any(copy => copy.Name.Silo == record.Primary.Value.Silo);

    /// <summary>
    /// Plans an empty restart. If the previous primary wrote anything, it changed the record first, so the compare-and-set fails.
    /// </summary>
    private static TakeoverPlan StartEmpty(ShardRecord record, IReadOnlyCollection<PolledCopy> polled, IReadOnlyCollection<string> active)
    {
        long epoch = Math.Max(record.Epoch, polled.Select(copy => copy.EpochSeen).DefaultIfEmpty().Max()) + 1;
        return ReplicaPlacement.Rank(record.Shard, active).FirstOrDefault() is { } silo
            ? new TakeoverPlan(TakeoverVerdict.Create, silo, default, epoch, [], $"shard {record.Shard} was never written, and its first primary is gone")
            {
                BeginsAnew = true,
            }
            : Unavailable(record.Epoch, "no silo is active");
    }

    /// <summary>Returns a plan for a shard that can never be taken over.</summary>
    internal static TakeoverPlan Lost(long epoch, string reason) => Unavailable(epoch, reason) with { IsLost = true };

    /// <summary>
    /// Plans for a shard with no candidate. In-memory data on a dead or emptied silo is gone, but data on disk may return.
    /// </summary>
    private static TakeoverPlan WithoutCopy(
        ShardRecord record,
        IReadOnlyCollection<PolledCopy> polled,
        IReadOnlyCollection<string> alive,
        IReadOnlyCollection<string> active,
        IReadOnlyCollection<string> suspended)
    {
        string[] left = [.. record.InSync.Where(copy => alive.Contains(copy.Silo) && !IsGone(copy, polled)).Select(copy => copy.Silo)];
        if (left.Length > 0)
        {
            return Unavailable(
                record.Epoch,
                $"no in-sync copy of shard {record.Shard} can take over now, but {string.Join(", ", left)} has one and is alive: " +
                "wait until it responds or is declared dead");
        }

        if (!record.OnDisk.IsEmpty)
            return DiskRecovery.Decide(record, polled, active, suspended.Where(alive.Contains));
        if (DiskRecovery.FindLongest(polled.Where(IsRestoredWithData)) is { } restored)
        {
            return Lost(
                record.Epoch,
                $"the latest writes of shard {record.Shard} may be lost: {restored.Name.Silo} has restored a copy from disk, but that " +
                "disk was not in sync when the silo stopped. An operator must accept the loss: " +
                $"'grid shard accept-loss {record.Shard}' continues with the best remaining copy");
        }

        string silos = string.Join(", ", record.InSync.Select(copy => copy.Silo).Distinct());
        return Lost(
            record.Epoch,
            $"the data of shard {record.Shard} is lost: every in-sync copy was in the memory of {silos}, which stopped or was emptied, and no " +
            $"silo can restore it. An operator must accept the loss: 'grid shard accept-loss {record.Shard}' continues with the best remaining " +
            "copy, or with an empty shard");
    }

    private static bool IsRestoredWithData(PolledCopy copy) =>
        copy is { RestoredFrom: not null, State: CopyState.Complete, Position.Offset: > 0 };
}
