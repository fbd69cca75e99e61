using Grid.Replication.Copies;
using Grid.Replication.Records;

namespace Grid.Replication.Takeover;

/// <summary>Plans the recovery of a shard that no member has in memory, from its longest valid copy.</summary>
/// <remarks>
/// <para>
/// A copy on disk can lack the last writes that its silo acknowledged, so it is not used while any member is still in memory. After that,
/// each copy that the record lists as on disk has every persisted write, and the one with the highest position contains the committed part
/// of all the others.
/// </para>
/// <para>
/// Recovery therefore waits for all of them. A restored copy also proves that its previous process has ended, because a data directory has
/// one owner at a time, and that process's lease grants are waited out (<see cref="ShardCopy.NoteRestored"/>). A flawed copy counts as
/// back, since its missing data cannot be recovered, but only an operator can choose to recover from it.
/// </para>
/// <para>
/// A copy outside that list, such as a demoted replica, can be further ahead. A higher position in the same lineage contains every
/// persisted write too, so such a survivor is preferred.
/// </para>
/// </remarks>
internal static class DiskRecovery
{
    /// <summary>Returns the on-disk members that have not been restored yet.</summary>
    public static CopyName[] FindMissing(ShardRecord record, IReadOnlyCollection<PolledCopy> polled) =>
        [.. record.OnDisk.Where(member => !polled.Any(copy => IsBack(member, copy)))];

    /// <summary>Returns the best listed copy, or null if a member is missing or no copy is intact.</summary>
    public static PolledCopy? FindBest(ShardRecord record, IReadOnlyCollection<PolledCopy> polled) => FindMissing(record, polled).Length > 0
        ? null
        : FindLongest(polled.Where(copy => copy.RestoredFrom?.IsWhole == true && IsListed(record, copy)));

    /// <summary>Plans the takeover of a shard that has no member left in memory.</summary>
    public static TakeoverPlan Decide(
        ShardRecord record, IReadOnlyCollection<PolledCopy> polled, IReadOnlyCollection<string> active, IEnumerable<string> suspended)
    {
        CopyName[] missing = FindMissing(record, polled);
        if (missing.Length > 0)
        {
            string silos = string.Join(", ", missing.Select(copy => copy.Silo));
            return TakeoverPlan.Unavailable(
                record.Epoch,
                $"no silo has shard {record.Shard} in memory, and it recovers from disk once every in-sync copy is back. " +
                $"Missing: the data of {silos}; start a silo there with the same data directory. If the data cannot be restored, an operator " +
                $"can accept the loss: 'grid shard accept-loss {record.Shard}' continues with the best remaining copy");
        }

        if (FindBest(record, polled) is not { } best)
        {
            string flaws = string.Join("; ", polled.Where(copy => IsListed(record, copy)).Select(copy => $"{copy.Name.Silo}: {copy.RestoredFrom!.Flaw}"));
            return TakeoverPlan.Lost(
                record.Epoch,
                $"no silo has shard {record.Shard} in memory, and none of its copies on disk is intact ({flaws}). " +
                $"An operator must accept the loss: 'grid shard accept-loss {record.Shard}' continues with the best remaining copy");
        }

        if (active.Concat(suspended).Except(polled.Select(static copy => copy.Name.Silo)).FirstOrDefault() is { } silent)
        {
            return TakeoverPlan.Unavailable(
                record.Epoch,
                $"shard {record.Shard} can recover from disk, but {silent} may have a longer copy: wait until it responds or is declared dead");
        }

        return Adopt(record, polled, active, best);
    }

    /// <summary>Returns the copy with the highest position, or null if there is none.</summary>
    public static PolledCopy? FindLongest(IEnumerable<PolledCopy> copies) => copies
        .OrderByDescending(static copy => copy.Position)
        .ThenBy(static copy => copy.Name.Silo, StringComparer.Ordinal)
        .Select(static copy => (PolledCopy?)copy)
        .FirstOrDefault();

    private static TakeoverPlan Adopt(
        ShardRecord record, IReadOnlyCollection<PolledCopy> polled, IReadOnlyCollection<string> active, PolledCopy restored)
    {
        PolledCopy? survivor = FindLongest(polled.Where(copy => IsSurvivor(record, copy) && copy.Position.CompareTo(restored.Position) > 0));
        PolledCopy best = survivor ?? restored;
        if (!active.Contains(best.Name.Silo))
        {
            return TakeoverPlan.Unavailable(
                record.Epoch, $"shard {record.Shard} recovers from the copy on {best.Name.Silo}, which is not active: wait until it is");
        }

        long epoch = Math.Max(record.Epoch, polled.Max(static copy => copy.EpochSeen)) + 1;
        string reason = survivor is null
            ? $"no silo had the shard in memory; {best.Name} was restored from disk at {best.Position}"
            : $"no in-sync copy was left in memory; {best.Name} is at {best.Position}, ahead of their disks at {restored.Position}";
        return new TakeoverPlan(TakeoverVerdict.Adopt, best.Name.Silo, best.Name, epoch, [], reason) { IsFromDisk = true, Survivor = survivor };
    }

    private static bool IsSurvivor(ShardRecord record, PolledCopy copy) =>
        copy.State == CopyState.Complete && copy.Lineage == record.Lineage && !IsListed(record, copy);

    private static bool IsListed(ShardRecord record, PolledCopy copy) => record.OnDisk.Any(member => IsBack(member, copy));

    /// <summary>Matches by the copy's id on disk, because a silo's name changes with each start. A corrupt copy may be empty.</summary>
    private static bool IsBack(CopyName member, in PolledCopy copy) =>
        copy.RestoredFrom is { } found && found.CopyId == member.CopyId && (copy.State == CopyState.Complete || !found.IsWhole);
}
