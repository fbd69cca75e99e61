using Grid.Client.Contracts.Operator;
using Grid.Server.Terminals;

namespace Grid.Server.Backups;

/// <summary>Pure functions that decide which files a backup can reuse and which can be deleted.</summary>
internal static class BackupPlan
{
    /// <summary>The maximum number of mutation files after a checkpoint.</summary>
    public const int MutationFilesMax = 24;

    /// <summary>The size below which mutations never trigger a new checkpoint.</summary>
    public const long MutationBytesMin = 1 << 20;

    /// <summary>A keyspace that loses fewer entries than this, and not all of them, has not shrunk sharply.</summary>
    private const int MinLostEntries = 10;

    /// <summary>
    /// Returns the position from which to back up a shard incrementally. Returns null if there is no previous backup, or if so many
    /// mutations have accumulated that a new checkpoint is cheaper to store and read.
    /// </summary>
    /// <param name="last">The shard in the last backup, or null if there is none.</param>
    public static BackupPoint? Since(ShardBackup? last)
    {
        if (last is null)
            return null;
        long mutations = last.Files.Skip(1).Sum(static file => file.Bytes);
        bool isLong = last.Files.Count > MutationFilesMax || (mutations > MutationBytesMin && mutations > last.Files[0].Bytes / 2);
        return isLong ? null : new BackupPoint(last.Lineage, last.Epoch, last.Offset);
    }

    /// <summary>Returns whether a backup that is retained by age may reuse a checkpoint, which still has what was deleted since.</summary>
    public static bool IsCheckpointRecent(ShardBackup last, BackupList all, BackupSettings settings, DateTimeOffset now)
    {
        if (settings.Retain is not { } retention)
            return true;
        int? writer = BackupNames.WriterOf(last.Files[0].Name);
        TimeSpan maxAge = settings.IsContinuous ? TimeSpan.FromDays(Math.Min(1, retention.TotalDays)) : retention;
        return all.Readable.Any(backup => backup.Number == writer && now - backup.Began < maxAge);
    }

    /// <summary>Builds the shard's manifest entry after its new file, if any, has been written.</summary>
    /// <param name="last">The shard in the last backup.</param>
    /// <param name="start">The silo's response to the backup request.</param>
    /// <param name="file">The new file, or null if the shard is unchanged.</param>
    /// <param name="at">The time at which the shard was captured.</param>
    public static ShardBackup Next(ShardBackup? last, BackupStart start, BackupFile? file, DateTimeOffset at) => new()
    {
        Shard = start.Shard,
        At = at,
        Lineage = start.Point.Lineage,
        Branch = start.Branch,
        Epoch = start.Point.Epoch,
        Offset = start.Point.Offset,
        Entries = start.Entries,
        LastingEntries = start.Content == BackupContent.Unchanged ? last!.LastingEntries : null,
        WallAheadMs = start.WallAheadMs,
        Files = start.Content switch
        {
            BackupContent.Base => [file!],
            BackupContent.Mutations => [.. last!.Files, file!],
            _ => last!.Files,
        },
    };

    /// <summary>
    /// Returns the backups older than the newest <paramref name="keep"/> readable ones. An unreadable backup does not count toward the
    /// limit and is deleted by age like any other.
    /// </summary>
    /// <param name="numbers">All backups.</param>
    /// <param name="readable">The backups with a valid manifest.</param>
    /// <param name="keep">The number of backups to retain.</param>
    public static IEnumerable<int> Outdated(IEnumerable<int> numbers, IEnumerable<int> readable, int keep)
    {
        int[] kept = [.. readable.OrderDescending().Take(keep)];
        return kept.Length == keep ? numbers.Where(number => number < kept[^1]) : [];
    }

    /// <summary>Returns the backups that the settings no longer retain. The newest readable one is always retained.</summary>
    public static IEnumerable<int> Outdated(BackupList all, BackupSettings settings, DateTimeOffset now)
    {
        // Only the continuous backup deletes the backups that its log continues.
        int[] foreign = [.. all.Readable.Where(one => one.Log is not null && !settings.IsContinuous).Select(static one => one.Number)];
        BackupManifest[] own = [.. all.Readable.ExceptBy(foreign, static one => one.Number)];
        IEnumerable<int> numbers = own.Select(static one => one.Number);
        if (settings.Retain is not { } age)
            return Outdated(all.Numbers.Except(foreign), numbers, settings.Keep);

        // The oldest retained time is restored from the last backup before it.
        int recent = Math.Max(1, Array.FindLastIndex(own, one => one.Ended >= now - age) + 1);
        int? start = Array.Find(own, one => one.Log is not null && one.Ended < now - age)?.Number;
        return Outdated(all.Numbers.Except(foreign), numbers, recent).Where(number => number != start);
    }

    /// <summary>
    /// Returns the outdated backups that must be retained because the data shrank sharply after them, newest first. Each has more than
    /// twice the entries of every newer backup that is retained, in all or in one keyspace.
    /// </summary>
    /// <param name="retained">The backups that are retained in any case.</param>
    /// <param name="outdated">The other backups with a valid manifest.</param>
    public static IReadOnlyList<BackupManifest> Protected(IEnumerable<BackupManifest> retained, IEnumerable<BackupManifest> outdated)
    {
        List<(BackupManifest Backup, Dictionary<string, long> Counts)> kept = [.. retained.Select(static one => (one, one.LastingEntries()))];
        List<BackupManifest> spared = [];
        foreach (BackupManifest older in outdated.OrderByDescending(static one => one.Number))
        {
            Dictionary<string, long> counts = older.LastingEntries();
            var newer = kept.FindAll(one => one.Backup.Number > older.Number);
            bool hasLastCopy = counts.Any(keyspace => newer.All(one => HasShrunk(keyspace, one.Counts)));
            if (hasLastCopy || newer.All(one => HasShrunk(older, one.Backup)))
            {
                kept.Add((older, counts));
                spared.Add(older);
            }
        }

        return spared;
    }

    /// <summary>Returns the backups after which the data shrank sharply and has not grown back.</summary>
    /// <param name="readable">The backups, newest first.</param>
    public static IReadOnlyList<BackupManifest> LargerThanNewest(IReadOnlyList<BackupManifest> readable) =>
        Protected(readable.Take(1), readable.Skip(1));

    public static string ShrinkWarning(BackupManifest larger, BackupManifest newest) =>
        $"warning: {DescribeLoss(larger, newest)}. If the cluster has lost data, run " +
        (larger.Log is null ? $"'grid restore --backup {larger.Number}'. " : "'grid restore --at' with a time before the loss. ") +
        "Otherwise, add --accept-shrink to let that backup expire.";

    /// <summary>Describes what an older backup has and a newer one lacks, as a clause.</summary>
    public static string DescribeLoss(BackupManifest older, BackupManifest newer)
    {
        Dictionary<string, long> now = newer.LastingEntries();
        KeyValuePair<string, long>[] lost = [.. older.LastingEntries().Where(keyspace => HasShrunk(keyspace, now))];
        if (lost.Length == 0 || HasShrunk(older, newer))
            return Describe(older.Entries(), "", newer.Entries());
        (string name, long entries) = lost.MaxBy(static keyspace => keyspace.Value);
        return Describe(entries, $" in keyspace '{name}'", now.GetValueOrDefault(name));

        string Describe(long before, string where, long after) =>
            $"backup {older.Number} has {Amounts.Count(before)} entries{where} and backup {newer.Number} has {Amounts.Count(after)}";
    }

    /// <summary>
    /// Returns whether a backup suggests data loss since an older one: the cluster, or a shard that has started over, has less than half
    /// of its entries.
    /// </summary>
    public static bool HasShrunk(BackupManifest older, BackupManifest newer) =>
        2 * newer.Entries() < older.Entries()
        || (older.Shards.Count == newer.Shards.Count
            && older.Shards.Zip(newer.Shards, static (old, now) => old.Lineage != now.Lineage && 2 * now.Entries < old.Entries).Contains(true));

    /// <summary>Returns the files that no retained backup needs.</summary>
    public static IEnumerable<string> Unneeded(IEnumerable<string> names, IEnumerable<BackupManifest> kept)
    {
        HashSet<string> needed = [.. kept.SelectMany(static one => one.Files()).Select(static file => file.Name)];
        return names.Where(name => BackupNames.IsTemporary(name) || (BackupNames.IsData(name) && !needed.Contains(name)));
    }

    private static bool HasShrunk(KeyValuePair<string, long> keyspace, Dictionary<string, long> newer)
    {
        long left = newer.GetValueOrDefault(keyspace.Key);
        return 2 * left < keyspace.Value && (left == 0 || keyspace.Value - left >= MinLostEntries);
    }
}
