using System.CommandLine;
using System.Diagnostics;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Node.Disks;
using Grid.Server.Clusters;
using Grid.Server.Commands.Transfer;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Backups;

/// <summary><c>grid restore</c>: restores a backup into a cluster, or verifies it.</summary>
internal static class RestoreCommand
{
    public static Command Create()
    {
        Argument<string> folder = new("DIRECTORY") { Description = "The directory written by 'grid backup'." };
        Option<int?> number = new("--backup") { Description = "The backup to restore. Default: the newest.", HelpName = "NUMBER" };
        Option<bool> check = new("--check")
        {
            Description = "Only verify the backup. Needs no cluster and writes nothing. Exits with code 4 if the backup cannot be restored.",
        };
        Option<string[]> keyspace = new("--keyspace", "-k")
        {
            Description = "Restore only this keyspace. Can be repeated. Default: all.",
            HelpName = "NAME",
        };
        Option<string[]> map = new("--map", "-m")
        {
            Description = "Restore a keyspace under another name, for example --map users=users-yesterday.",
            HelpName = "NAME=NAME",
        };
        Option<bool> overwrite = new("--overwrite")
        {
            Description = "Allow restoring into non-empty keyspaces. Keys in the backup are overwritten and other keys are kept. Required " +
                "to resume an interrupted restore.",
        };
        Option<bool> json = new("--json") { Description = "Print the result as JSON." };
        WritingOptions writing = new();
        ConnectOptions connect = new(timeoutSeconds: 20);
        Command restore = new("restore",
            "Restore a backup into a cluster with any number of shards and silos. Absolute expiry times are preserved and expired entries " +
            "are skipped. To repeat an interrupted restore, add --overwrite.")
        { folder, number, check, keyspace, map, overwrite, json };
        writing.AddTo(restore);
        connect.AddTo(restore);
        map.Validators.Add(result =>
        {
            foreach (string wrong in result.Tokens.Select(token => token.Value).Where(static text => text.Split('=') is not [{ Length: > 0 }, { Length: > 0 }]))
                result.AddError($"--map {wrong}: expected NAME=NAME, for example users=users-yesterday.");
            foreach (IGrouping<string, string> twice in result.Tokens.Select(static token => token.Value.Split('=')[0]).GroupBy(static name => name, StringComparer.Ordinal).Where(static names => names.Count() > 1))
                result.AddError($"--map names '{twice.Key}' more than once; a keyspace can have only one target.");
        });
        restore.SetAction(async (parsed, cancellation) =>
        {
            using FileFolder files = Open(parsed.GetValue(folder)!);
            BackupDirectory directory = new(files);
            RestoreReport report = new(files.Path, Find(directory, files.Path, parsed.GetValue(number)), parsed.GetValue(json));
            if (parsed.GetValue(number) is null)
                WarnIfShrunk(directory);
            RestoreSettings settings = new()
            {
                Keyspaces = (parsed.GetValue(keyspace) ?? []).ToHashSet(StringComparer.Ordinal),
                Names = (parsed.GetValue(map) ?? []).Select(static text => text.Split('=')).ToDictionary(static pair => pair[0], static pair => pair[1], StringComparer.Ordinal),
                Concurrency = writing.Concurrency(parsed),
            };
            RestoreRun run = new(directory, report.Backup, settings, TimeProvider.System);
            if (parsed.GetValue(check))
            {
                IReadOnlyDictionary<string, long> found = await CheckAsync(run, report, ExitCode.No, cancellation);
                ReportMissingKeyspaces(run, report, settings, parsed.GetValue(overwrite));
                report.PrintChecked(found);
                return ExitCode.Done;
            }

            await using ClusterConnection cluster = await connect.OpenAsync(parsed, cancellation);
            IReadOnlyDictionary<string, long> entries = await CheckAsync(run, report, ExitCode.Failed, cancellation);
            ReportMissingKeyspaces(run, report, settings, parsed.GetValue(overwrite));
            if (!parsed.GetValue(overwrite))
                RefuseBackingStores(await cluster.Operator.AskStatusAsync(cancellation), entries.Keys);
            await EnsureKeyspacesEmptyAsync(cluster.Grid, entries, parsed.GetValue(overwrite), cancellation);
            DefinitionRestorer definitions = new(cluster.Grid);
            foreach (KeyspaceDefinition definition in SelectDefinitions(report.Backup, settings, entries.Keys, writing.IsEntriesOnly(parsed)))
                await definitions.PrepareAsync(definition, cancellation);
            long began = Stopwatch.GetTimestamp();
            Durability? durability = writing.Durability(parsed);
            await WriteAsync(run, report, () => new GridTarget(cluster.Grid, durability, definitions), cancellation);
            TimeSpan took = Stopwatch.GetElapsedTime(began);
            await definitions.CompleteAsync(cancellation);
            report.Announce(run.Report, definitions, took);
            return ExitCode.Done;
        });
        return restore;
    }

    /// <summary>Returns the definitions to apply under their target names, and an empty one for each other keyspace that is written.</summary>
    private static IEnumerable<KeyspaceDefinition> SelectDefinitions(
        BackupManifest backup, RestoreSettings settings, IEnumerable<string> written, bool isEntriesOnly)
    {
        KeyspaceDefinition[] selected =
        [
            .. (isEntriesOnly ? [] : backup.Keyspaces ?? [])
                .Select(one => settings.NameOf(one.Name) is { } target ? one with { Name = target } : null)
                .OfType<KeyspaceDefinition>(),
        ];
        return selected.Concat(written.Except(selected.Select(static one => one.Name)).Select(static name => new KeyspaceDefinition { Name = name }));
    }

    private static FileFolder Open(string path)
    {
        string full = GivenPath.Full(path, "DIRECTORY");
        if (File.Exists(full))
            throw new CommandException(ExitCode.Usage,
                $"{full} is a file; expected a directory written by 'grid backup'. To load an RDB file, use 'grid import'.");
        if (!Directory.Exists(full))
            throw new CommandException(ExitCode.Usage, $"the directory {full} does not exist. Specify a directory written by 'grid backup'.");
        try
        {
            return FileFolder.OpenToRead(full);
        }
        catch (IOException failure)
        {
            throw new CommandException(ExitCode.Failed,
                $"{full} cannot be read: {failure.Message} If 'grid backup' is writing to it, try again after it finishes.", failure);
        }
    }

    private static BackupManifest Find(BackupDirectory directory, string folder, int? number)
    {
        IReadOnlyList<int> numbers = directory.Numbers();
        if (numbers.Count == 0)
            throw new CommandException(ExitCode.Usage, directory.HasData()
                ? $"{folder} has no complete backup because the first backup was interrupted. Run 'grid backup' again."
                : $"{folder} has no backup. Specify a directory written by 'grid backup'.");
        if (number is { } wanted && !numbers.Contains(wanted))
            throw new CommandException(ExitCode.Usage, $"{folder} has no backup {wanted}; available backups: {string.Join(", ", numbers)}.");
        int chosen = number ?? numbers[0];
        try
        {
            return directory.Read(chosen);
        }
        catch (BackupException unusable)
        {
            string others = string.Join(", ", numbers.Where(other => other != chosen));
            throw new CommandException(ExitCode.No,
                $"backup {chosen} in {folder} cannot be restored, and nothing was written: " +
                $"{unusable.Message}.{(others.Length > 0 ? $" Other backups for --backup: {others}." : "")}", unusable);
        }
    }

    /// <summary>Warns if the newest backup, which is restored by default, may have been taken after the cluster lost its data.</summary>
    private static void WarnIfShrunk(BackupDirectory directory)
    {
        IEnumerable<BackupManifest> readable = directory.Numbers().Select(number => directory.TryRead(number, out _)).OfType<BackupManifest>();
        foreach (BackupManifest larger in BackupPlan.Protected(readable, keep: 1))
            Terminal.Note(
                $"warning: backup {larger.Number} has {Amounts.Count(larger.Entries())} entries, many of which the newest backup lacks. If " +
                $"the cluster lost data in between, use --backup {larger.Number}.");
    }

    private static async Task<IReadOnlyDictionary<string, long>> CheckAsync(RestoreRun run, RestoreReport report, int corruptExitCode, CancellationToken cancellation)
    {
        try
        {
            return await Terminal.ProgressAsync($"check {report.Folder}", run.TotalBytes, bytes: true, progress => run.CheckAsync(progress, cancellation));
        }
        catch (BackupException corrupt)
        {
            throw new CommandException(corruptExitCode,
                $"backup {report.Backup.Number} in {report.Folder} cannot be restored, and nothing was written: {corrupt.Message}. The " +
                $"next 'grid backup' writes that shard in full. Use --backup to select an older backup.", corrupt);
        }
    }

    /// <summary>
    /// Reports named keyspaces that are not in the backup. Such a keyspace was either empty or mistyped. With a mistyped --map and
    /// --overwrite, the real keyspace would overwrite live data.
    /// </summary>
    private static void ReportMissingKeyspaces(RestoreRun run, RestoreReport report, RestoreSettings settings, bool overwrites)
    {
        foreach (string name in run.Missing)
        {
            string missing =
                $"backup {report.Backup.Number} has no entries in keyspace '{name}'; its keyspaces are: " +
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
        if (entries.Count == 0)
            throw new CommandException(ExitCode.No, "the backup has no entries in the selected keyspaces; nothing was written.");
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
                $"with the backup's keys, or --map NAME=NAME to restore into another keyspace.");
    }

    private static async Task WriteAsync(RestoreRun run, RestoreReport report, Func<IImportTarget> target, CancellationToken cancellation)
    {
        const string Again = "To finish, run the same command with --overwrite; rewriting the restored entries is harmless.";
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
            throw new CommandException(ExitCode.Failed, $"{Stopped()}: {duplicate.Message} Drop the index first. {Again}", duplicate);
        }
        catch (GridException failure)
        {
            throw new CommandException(ExitCode.Failed, $"{Stopped()}: a write failed: {failure.Message} Wait until 'grid status' shows the shards online. {Again}", failure);
        }
        catch (OperationCanceledException)
        {
            throw new CommandException(ExitCode.Interrupted, $"interrupted after writing {Amounts.Count(run.Report.Written)} entries. {Again}");
        }
    }
}
