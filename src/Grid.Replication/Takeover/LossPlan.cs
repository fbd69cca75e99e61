using Grid.Replication.Copies;
using Grid.Replication.Records;

namespace Grid.Replication.Takeover;

/// <summary>
/// The plan for an accepted loss. A shard without an in-sync copy continues from the best surviving copy, in memory or on disk, or empty.
/// The plan is a pure function of the shard record and the polled copies.
/// </summary>
/// <param name="Obstacle">The reason why the loss cannot be accepted now, or null if it can.</param>
/// <param name="Lost">The recorded in-sync copies, all of which are gone.</param>
/// <param name="Best">The copy to continue from, or null if none survived.</param>
/// <param name="Epoch">The new epoch, which is above every epoch seen.</param>
/// <param name="VersionSeen">The highest record version that any copy has seen, or may have seen if the record is lost.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record LossPlan(string? Obstacle, IReadOnlyList<CopyName> Lost, PolledCopy? Best, long Epoch, long VersionSeen)
{
    /// <summary>
    /// The margins by which a shard with a lost record skips past the highest epoch and version seen. An absent silo may have seen higher
    /// values and return with its disk. A reused epoch would be ambiguous, and a higher record version would block all takeovers.
    /// </summary>
    private const int EpochsUnseen = 1000;
    private const int VersionsUnseen = 1_000_000;

    /// <summary>After a loss, the remaining disks do not show how far the shard had advanced, so they are treated as very old.</summary>
    private static readonly TimeSpan AssumedDiskAge = TimeSpan.FromDays(365);

    /// <summary>The copies that the record lists as on disk, and that no silo has restored.</summary>
    internal IReadOnlyList<CopyName> StoppedDisks { get; private init; } = [];

    /// <summary>
    /// Returns a substitute for a record that the store lost along with the primary that could have restored it. The in-sync set is
    /// unknown, so the best complete copy is used.
    /// </summary>
    public static ShardRecord Forgotten(int shard) => ShardRecord.Fresh(shard, Guid.Empty, Guid.Empty) with { Version = 0, Epoch = 1 };

    /// <summary>Computes the plan.</summary>
    /// <param name="record">The shard's record.</param>
    /// <param name="answers">The copy reported by each silo that responded, or null if it has none.</param>
    /// <param name="alive">The silos that are not dead.</param>
    public static LossPlan Decide(ShardRecord record, IReadOnlyDictionary<string, PolledCopy?> answers, IReadOnlyCollection<string> alive)
    {
        PolledCopy[] polled = [.. answers.Values.OfType<PolledCopy>()];
        string? problem = record.Epoch == 0 ? "it never had a primary, so nothing can be lost" : ProblemOf(record, polled, answers, alive);
        PolledCopy? best = DiskRecovery.FindLongest(polled.Where(copy => copy.State == CopyState.Complete && copy.Position.Offset > 0));
        bool isForgotten = record.Version == 0;
        long epoch = Math.Max(record.Epoch, polled.Select(copy => copy.EpochSeen).DefaultIfEmpty().Max()) + (isForgotten ? EpochsUnseen : 1);
        long version = Math.Max(record.Version, polled.Select(copy => copy.RecordVersionSeen).DefaultIfEmpty().Max()) + (isForgotten ? VersionsUnseen : 0);
        return new LossPlan(problem, [.. record.InSync], best, epoch, version) { StoppedDisks = DiskRecovery.FindMissing(record, polled) };
    }

    /// <summary>Returns the new shard record, with a new lineage and <paramref name="copy"/> as the only in-sync copy.</summary>
    public ShardRecord Next(ShardRecord record, CopyName copy, Guid lineage, Guid nonce)
    {
        ShardRecord next = record.WithPrimary(copy, Epoch, [], nonce) with { Lineage = lineage, Version = VersionSeen + 1 };
        return record.OnDisk.IsEmpty && Best?.RestoredFrom is null ? next : DiskResumption.Resume(next, AssumedDiskAge);
    }

    private static string? ProblemOf(ShardRecord record, PolledCopy[] polled, IReadOnlyDictionary<string, PolledCopy?> answers, IReadOnlyCollection<string> alive)
    {
        // The copies in an outdated record are not known to be complete, so they are only candidates for the best copy.
        foreach (CopyName member in PolledCopy.IsOutdated(record, polled, out _) ? [] : record.InSync)
        {
            if (!alive.Contains(member.Silo))
                continue;
            if (!answers.ContainsKey(member.Silo))
                return $"silo {member.Silo}, which has an in-sync copy, is not responding and is not declared dead yet; " +
                    "wait until it responds or is declared dead";
            if (polled.Any(copy => copy.Name == member && copy.State == CopyState.Complete))
                return $"silo {member.Silo} has an in-sync copy, which can take over";
        }

        string? silent = alive.Order(StringComparer.Ordinal).FirstOrDefault(silo => !answers.ContainsKey(silo));
        if (silent is not null)
            return $"silo {silent} is not responding and is not declared dead yet: it may have the best copy remaining";
        PolledCopy primary = polled.FirstOrDefault(copy => copy.Reigns);
        if (primary.Reigns)
            return $"it has a primary, {primary.Name}";
        return !PolledCopy.IsOutdated(record, polled, out _) && DiskRecovery.FindBest(record, polled) is { } restored
            ? $"all in-sync copies are back, and silo {restored.Name.Silo} can take over from its disk"
            : null;
    }
}
