using Grid.Server.Backups;
using Grid.Server.Backups.Continuous;
using Grid.Server.Commands.Transfer;
using Grid.Server.Formatting;
using Grid.Server.Restores;
using Grid.Server.Terminals;
using Grid.Server.Transfer;

namespace Grid.Server.Commands.Backups;

/// <summary>Prints the result of listing, checking or restoring backups.</summary>
internal sealed record RestoreReport(string Folder, RestoreData Data, bool Json)
{
    public BackupManifest Backup => Data.Backup;

    private string Name => Data.Name;

    public static void PrintPoints(string location, RestorePoints points, bool json)
    {
        points.WarnAboutFilesAndLosses();
        LogCatalog log = points.Log;
        BackupManifest[] oldestFirst = [.. log.Intact.Reverse()];
        if (json)
        {
            Terminal.WriteJson(new
            {
                Directory = location,
                Backups = oldestFirst.Select(static one => new { one.Number, one.Began, Entries = one.Entries(), Bytes = one.Bytes() }),
                Restorable = log.Timeline.Ranges,
                log.Timeline.Clears,
                Problems = points.Backups.Problems.Values.Concat(log.Problems),
            });
            return;
        }

        PrintSection("Backups, for --backup", oldestFirst.Select(static one =>
            $"{one.Number}: {MomentText.Of(one.Began)}, {Amounts.Count(one.Entries())} entries in {Amounts.Bytes(one.Bytes())}"));
        PrintSection("Restorable times, for --at", log.Timeline.Ranges.Select(static range =>
            $"{MomentText.Of(range.From)} to {MomentText.Of(range.To)}"));
        PrintSection("Cleared keyspaces", log.Timeline.Clears.Select(RestorePoints.Describe));
    }

    public static void PrintNotRepeated(string folder, string reason, bool json)
    {
        if (json)
            Terminal.WriteJson(new { Directory = folder, Written = 0, AlreadyRestored = true });
        else
            Console.WriteLine($"Nothing was written, because {reason}. To restore it anyway, run 'grid restore' without --once.");
    }

    public void PrintChecked(IReadOnlyDictionary<string, long> keyspaces, long entries)
    {
        WarnIfNoDefinitions();
        if (Json)
            Terminal.WriteJson(new
            {
                Directory = Folder,
                Backup.Number,
                Backup.Cluster,
                Backup.Began,
                Backup.Ended,
                At = Data.Reached,
                Entries = entries,
                Bytes = Backup.Bytes(),
                Shards = Backup.Shards.Count,
                Keyspaces = keyspaces,
                HasDefinitions,
            });
        else
            Console.WriteLine(
                $"Backup {Name} is intact: {Amounts.Count(entries)} entries of cluster '{Backup.Cluster}' as of " +
                $"{Moment}{List(keyspaces)}, {Backup.Shards.Count} shards in {Amounts.Bytes(Backup.Bytes())}.");
    }

    public void PrintPreview(KeyspaceChanges[] changes, long expired, IReadOnlyList<string> skipped)
    {
        if (Json)
        {
            Terminal.WriteJson(
                new { Directory = Folder, Backup.Number, At = Data.Reached, Changes = changes, Expired = expired, Skipped = skipped });
            return;
        }

        Console.WriteLine($"Nothing was written. Restoring backup {Name} of {Moment} would have this result:");
        foreach (KeyspaceChanges one in changes)
        {
            Console.WriteLine($"  '{one.Keyspace}': {Amounts.Count(one.Added)} added, {Amounts.Count(one.Replaced)} replaced, " +
                $"{Amounts.Count(one.Deleted)} deleted, {Amounts.Count(one.Unchanged)} unchanged");
        }

        if (expired > 0)
            Console.WriteLine($"{Amounts.Count(expired)} entries have expired. To restore them, add --revive.");
    }

    public void Announce(ImportReport report, RestoreResult result, IReadOnlyList<string> skipped)
    {
        (RestoreSession session, DefinitionRestorer definitions, string[]? addedUsers, TimeSpan took) = result;
        WarnIfNoDefinitions();
        foreach (string keyspace in report.ByKeyspace.Keys.Where(SystemKeyspaces.NeedsRestart))
            Terminal.Note($"warning: restart the application's instances one at a time, because they keep '{keyspace}' in memory.");
        if (Json)
        {
            Terminal.WriteJson(new
            {
                Directory = Folder,
                Backup.Number,
                Backup.Cluster,
                Backup.Began,
                At = Data.Reached,
                report.Written,
                session.Kept,
                session.Evicted,
                Skipped = skipped,
                report.Expired,
                report.Repeated,
                report.Bytes,
                Keyspaces = report.ByKeyspace,
                HasDefinitions,
                definitions.Restored,
                definitions.NotRestored,
                AddedUsers = addedUsers,
                Seconds = Math.Round(took.TotalSeconds, 3),
            });
            DefinitionOutput.Print(definitions, output: null);
            return;
        }

        Console.WriteLine($"{Amounts.Count(report.Written)} entries restored{List(report.ByKeyspace)} from backup {Name} of {Moment}, {Amounts.Bytes(report.Bytes)} in {Amounts.Seconds(took)}: {Amounts.Rate(report.Written, took)}, {Amounts.ByteRate(report.Bytes, took)}.");
        if (report.Expired > 0)
            Console.WriteLine($"{Amounts.Count(report.Expired)} entries had already expired and were skipped; --revive restores them.");
        if (session.Evicted > 0)
            Console.WriteLine($"{Amounts.Count(session.Evicted)} entries were evicted, because the silos reached their memory limit.");
        if (session.Kept > 0)
            Console.WriteLine($"{Amounts.Count(session.Kept)} keys of the backup already existed and were not changed.");
        if (report.Repeated > 0)
            Terminal.Note($"{Amounts.Count(report.Repeated)} writes were retried because the cluster was changing.");
        DefinitionOutput.Print(definitions, Console.Out);
        Console.WriteLine(addedUsers is null
            ? "The users and the silos' configuration of this cluster are unchanged."
            : $"Added users: {string.Join(", ", addedUsers.DefaultIfEmpty("none"))}. Existing users are unchanged.");
    }

    private bool HasDefinitions => Data.Metadata.Keyspaces is not null;

    private string Moment => Data.Reached is { } reached ? MomentText.Of(reached) : $"{Backup.Began:yyyy-MM-dd HH:mm:ss} UTC";

    private void WarnIfNoDefinitions()
    {
        if (!HasDefinitions)
            Terminal.Note(
                $"warning: backup {Backup.Number} has only entries, without indexes, limits and single-shard settings. Create those with " +
                "'grid index create' and 'grid keyspace set'; --single-shard works only on an empty keyspace, before the restore.");
    }

    private static void PrintSection(string title, IEnumerable<string> lines)
    {
        Console.WriteLine($"{title}:");
        foreach (string line in lines.DefaultIfEmpty("none"))
            Console.WriteLine($"  {line}");
    }

    private static string List(IReadOnlyDictionary<string, long> keyspaces) =>
        keyspaces.Count == 0 ? "" : $" ({string.Join(", ", keyspaces.Select(static keyspace => $"{Amounts.Count(keyspace.Value)} in '{keyspace.Key}'"))})";
}
