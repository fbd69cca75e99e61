using System.CommandLine;
using System.Diagnostics;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Server.Clusters;
using Grid.Server.Commands.Backups.Continuous;
using Grid.Server.Commands.Backups.Stores;
using Grid.Server.Commands.Transfer;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Backups;

/// <summary><c>grid restore</c>: restores a backup into a cluster, or verifies it.</summary>
internal static class RestoreCommand
{
    public static Command Create()
    {
        Command restore = new("restore",
            "Restore a backup into a cluster with any number of shards and silos. Absolute expiry times are preserved and expired entries " +
            "are skipped. To repeat an interrupted restore, add --overwrite.");
        RestoreOptions options = new();
        options.AddTo(restore);
        restore.SetAction(async (parsed, cancellation) =>
        {
            BackupLocation location = BackupLocation.Parse(parsed.GetValue(options.Location)!);
            try
            {
                using IBackupStore store = location.OpenToRead();
                await RunAsync(new BackupDirectory(store), location.ToString(), options, parsed, cancellation);
                return ExitCode.Done;
            }
            catch (IOException failure)
            {
                throw new CommandException(ExitCode.Failed, $"{location} cannot be read: {failure.Message.TrimEnd('.')}.", failure);
            }
        });
        return restore;
    }

    private static async Task RunAsync(
        BackupDirectory directory, string location, RestoreOptions options, ParseResult parsed, CancellationToken cancellation)
    {
        RestorePoints points = await RestorePoints.ReadAsync(directory, location, cancellation);
        if (parsed.GetValue(options.List))
        {
            points.Print(parsed.GetValue(options.Json));
            return;
        }

        (BackupManifest backup, DateTimeOffset? time) = points.Select(parsed.GetValue(options.Number), parsed.GetValue(options.At));
        using RestoreData data = new(directory, backup);
        RestoreReport report = new(location, data, parsed.GetValue(options.Json));
        RestoreSettings settings = options.SettingsOf(parsed);
        RestoreRun run = new(data, settings, TimeProvider.System);
        bool isCheck = parsed.GetValue(options.Check);
        bool overwrites = parsed.GetValue(options.Overwrite);
        await using ClusterConnection? cluster = isCheck ? null : await options.Connect.OpenAsync(parsed, cancellation);
        IReadOnlyDictionary<string, long> entries = await CheckAsync(run, report, time, isCheck ? ExitCode.No : ExitCode.Failed, cancellation);
        ReportMissingKeyspaces(run, report, settings, overwrites);
        IReadOnlyList<UserRecord>? users = parsed.GetValue(options.Users) ? UsersOf(data) : null;
        if (cluster is null)
        {
            report.PrintChecked(entries, run.TotalEntries);
            return;
        }

        if (entries.Count == 0 && users is null)
            throw new CommandException(ExitCode.No, "the backup has no entries in the selected keyspaces; nothing was written.");
        if (!overwrites)
            RefuseBackingStores(await cluster.Operator.AskStatusAsync(cancellation), entries.Keys);
        await EnsureKeyspacesEmptyAsync(cluster.Grid, entries, overwrites, cancellation);
        UserRecord[]? added = users is null ? null : await BackupUsers.FindMissingAsync(cluster, users, cancellation);
        DefinitionRestorer definitions = new(cluster.Grid);
        foreach (KeyspaceDefinition one in SelectDefinitions(data.Metadata, settings, entries.Keys, options.Writing.IsEntriesOnly(parsed)))
            await definitions.PrepareAsync(one, cancellation);
        long began = Stopwatch.GetTimestamp();
        Durability? durability = options.Writing.Durability(parsed);
        await WriteAsync(run, report, () => new GridTarget(cluster.Grid, durability, definitions), cancellation);
        TimeSpan took = Stopwatch.GetElapsedTime(began);
        await definitions.CompleteAsync(cancellation);
        if (added is { Length: > 0 })
            await BackupUsers.AddAsync(cluster, added, cancellation);
        report.Announce(run.Report, definitions, added?.Select(static user => user.Name).ToArray(), took);
    }

    private static IReadOnlyList<UserRecord> UsersOf(RestoreData data) => data.Metadata.Users
        ?? throw new CommandException(ExitCode.No, "the backup was made without --users, so it has none; nothing was written.");

    /// <summary>Returns the definitions to apply under their target names, and an empty one for each other keyspace that is written.</summary>
    private static IEnumerable<KeyspaceDefinition> SelectDefinitions(
        BackupMetadata backup, RestoreSettings settings, IEnumerable<string> written, bool isEntriesOnly)
    {
        KeyspaceDefinition[] selected =
        [
            .. (isEntriesOnly ? [] : backup.Keyspaces ?? [])
                .Select(one => settings.NameOf(one.Name) is { } target ? one with { Name = target } : null)
                .OfType<KeyspaceDefinition>(),
        ];
        return selected.Concat(written.Except(selected.Select(static one => one.Name)).Select(static name => new KeyspaceDefinition { Name = name }));
    }

    private static async Task<IReadOnlyDictionary<string, long>> CheckAsync(
        RestoreRun run, RestoreReport report, DateTimeOffset? time, int corruptExitCode, CancellationToken cancellation)
    {
        try
        {
            if (time is not null || !report.Data.Directory.Store.IsLocal)
                await Terminal.ProgressAsync($"read {report.Folder}", report.Backup.Shards.Count + 1, bytes: false, LoadAsync);
            return await Terminal.ProgressAsync(
                $"check {report.Folder}", run.TotalBytes, bytes: true, progress => run.CheckAsync(progress, cancellation));
        }
        catch (BackupException corrupt)
        {
            string remedy = time is null
                ? "The next 'grid backup' writes that shard in full. Use --backup to select an older backup."
                : "Use --at to select another time, or add --backup to start from an older backup.";
            throw new CommandException(corruptExitCode,
                $"backup {report.Backup.Number} in {report.Folder} cannot be restored, and nothing was written: {corrupt.Message}. {remedy}",
                corrupt);
        }
        catch (IOException failure) when (failure is not StoreRequestException)
        {
            throw new CommandException(ExitCode.Failed,
                $"nothing was written, because a temporary file failed: {failure.Message.TrimEnd('.')}. Set TMPDIR to a directory with " +
                "space for the backup and its log.", failure);
        }

        async Task<bool> LoadAsync(Action<double> progress)
        {
            await report.Data.LoadAsync(time, progress, cancellation);
            return true;
        }
    }

    /// <summary>
    /// Reports named keyspaces that are not in the backup. Such a keyspace was either empty or mistyped. With a mistyped --map and
    /// --overwrite, the real keyspace would overwrite live data.
    /// </summary>
    private static void ReportMissingKeyspaces(RestoreRun run, RestoreReport report, RestoreSettings settings, bool overwrites)
    {
        foreach (string name in report.Data.Metadata.Incomplete.Where(name => settings.NameOf(name) is not null))
            Terminal.Note($"warning: keyspace '{name}' may be incomplete, because a link was still copying it at that time.");
        foreach (string name in run.Missing)
        {
            string missing =
                $"backup {report.Name} has no entries in keyspace '{name}'; its keyspaces are: " +
                $"{(run.Keyspaces.Count == 0 ? "none" : string.Join(", ", run.Keyspaces))}.";
            if (overwrites && settings.Names.ContainsKey(name))
                throw new CommandException(ExitCode.No,
                    $"{missing} Nothing was written: if the name in --map is mistyped, --overwrite would replace live data.");
            Terminal.Note($"warning: {missing}");
        }
    }

    /// <summary>A keyspace with a backing store can look empty, but the restored entries would replace its rows.</summary>
    private static void RefuseBackingStores(ClusterStatus status, IEnumerable<string> keyspaces)
    {
        if (status.BackingStores?.FirstOrDefault(store => keyspaces.Contains(store.Keyspace)) is { } backed)
            throw new CommandException(ExitCode.No,
                $"keyspace '{backed.Keyspace}' has a backing store; nothing was written. Use --overwrite to replace its rows with the " +
                "backup's entries, --keyspace to select other keyspaces, or --map NAME=NAME to restore into another keyspace.");
    }

    /// <summary>Guards against accidentally restoring into the wrong cluster or over newer data.</summary>
    private static async Task EnsureKeyspacesEmptyAsync(IGrid grid, IReadOnlyDictionary<string, long> entries, bool overwrite, CancellationToken cancellation)
    {
        List<string> taken = [];
        try
        {
            foreach (string name in entries.Keys)
            {
                if ((await grid.GetKeyspace(name).GetStatisticsAsync(cancellationToken: cancellation)).Entries is > 0 and var there)
                    taken.Add($"{Amounts.Count(there)} in '{name}'");
            }
        }
        catch (ArgumentException outside)
        {
            throw CommandException.Usage(outside);
        }
        catch (GridException failure)
        {
            throw new CommandException(ExitCode.Failed,
                $"nothing was written, because the cluster's entry counts are unavailable: {failure.Message} Try again when 'grid status' " +
                $"shows the shards online.", failure);
        }

        if (taken.Count > 0 && !overwrite)
            throw new CommandException(ExitCode.No,
                $"the cluster already has entries ({string.Join(", ", taken)}); nothing was written. Use --overwrite to overwrite them " +
                $"with the backup's keys, --keyspace to select other keyspaces, or --map NAME=NAME to restore into another keyspace.");
    }

    private static async Task WriteAsync(RestoreRun run, RestoreReport report, Func<IImportTarget> target, CancellationToken cancellation)
    {
        // The newest time and a relative one would select other data in the next run.
        string sameTime = report.Data.Reached is { } reached ? $" and --at {MomentText.Of(reached)}" : "";
        string again = $"To finish, run the same command with --overwrite{sameTime}; rewriting the restored entries is harmless.";
        string Stopped() => $"the restore of {report.Folder} stopped after writing {Amounts.Count(run.Report.Written)} entries";
        try
        {
            await Terminal.ProgressAsync($"restore {report.Folder}", run.TotalBytes, bytes: true, async progress =>
            {
                await run.WriteAsync(target, progress, cancellation);
                return true;
            });
        }
        catch (BackupException changed)
        {
            throw new CommandException(ExitCode.Failed, $"{Stopped()}: {changed.Message}.", changed);
        }
        catch (GridDuplicateException duplicate)
        {
            throw new CommandException(ExitCode.Failed, $"{Stopped()}: {duplicate.Message} Drop the index first. {again}", duplicate);
        }
        catch (GridException failure)
        {
            throw new CommandException(ExitCode.Failed, $"{Stopped()}: a write failed: {failure.Message} Wait until 'grid status' shows the shards online. {again}", failure);
        }
        catch (OperationCanceledException)
        {
            throw new CommandException(ExitCode.Interrupted, $"interrupted after writing {Amounts.Count(run.Report.Written)} entries. {again}");
        }
    }
}
