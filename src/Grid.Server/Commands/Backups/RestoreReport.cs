using Grid.Server.Backups;
using Grid.Server.Formatting;
using Grid.Server.Restores;
using Grid.Server.Terminals;
using Grid.Server.Transfer;

namespace Grid.Server.Commands.Backups;

/// <summary>Prints the result of checking or restoring a backup.</summary>
internal sealed record RestoreReport(string Folder, RestoreData Data, bool Json)
{
    public BackupManifest Backup => Data.Backup;

    /// <summary>The text that follows the word "backup" in messages.</summary>
    public string Name => Data.Reached is null ? $"{Backup.Number}" : $"{Backup.Number} with its log";

    /// <inheritdoc cref="RestorePlan.Skipped"/>
    public IReadOnlyList<string> Skipped { get; init; } = [];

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

    public void PrintPreview(KeyspaceChanges[] changes, long expired)
    {
        if (Json)
        {
            Terminal.WriteJson(new { Directory = Folder, Backup.Number, At = Data.Reached, Changes = changes, Expired = expired, Skipped });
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

    public void Announce(ImportReport report, RestoreSession session, DefinitionRestorer definitions, string[]? addedUsers, TimeSpan took)
    {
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
                Skipped,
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
            definitions.Print(output: null);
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
        definitions.Print(Console.Out);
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

    private static string List(IReadOnlyDictionary<string, long> keyspaces) =>
        keyspaces.Count == 0 ? "" : $" ({string.Join(", ", keyspaces.Select(static keyspace => $"{Amounts.Count(keyspace.Value)} in '{keyspace.Key}'"))})";
}
