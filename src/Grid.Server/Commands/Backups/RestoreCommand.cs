using System.CommandLine;
using Grid.Client.Contracts.Operator;
using Grid.Server.Backups;
using Grid.Server.Backups.Stores;
using Grid.Server.Clusters;
using Grid.Server.Restores;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Backups;

/// <summary><c>grid restore</c>: restores a backup into a cluster, or verifies it.</summary>
internal static class RestoreCommand
{
    public static Command Create()
    {
        Command restore = new("restore",
            "Restore a backup into a cluster with any number of shards and silos. Its keyspaces are closed until they are " +
            "complete. Absolute expiry times are preserved and expired entries are skipped. To resume a restore, run it again.");
        RestoreOptions options = new();
        options.AddTo(restore);
        restore.SetAction(async (parsed, cancellation) =>
        {
            BackupLocation location = BackupLocation.Parse(parsed.GetValue(options.Location)!);
            await using ClusterConnection? cluster =
                parsed.GetValue(options.Once) ? await options.Connect.OpenAsync(parsed, cancellation) : null;
            InitialRestore? initial = cluster is null ? null : await InitialRestore.ReadAsync(cluster, location.ToString(), cancellation);
            if (initial?.Remaining == RemainingRestore.Nothing)
            {
                RestoreReport.PrintNotRepeated(location.ToString(), initial.SkipReason, parsed.GetValue(options.Json));
                return ExitCode.Done;
            }

            try
            {
                using IBackupStore store = location.OpenToRead();
                await RunAsync(new BackupDirectory(store), location.ToString(), initial, options, parsed, cancellation);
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
        BackupDirectory directory, string location, InitialRestore? initial, RestoreOptions options, ParseResult parsed,
        CancellationToken cancellation)
    {
        RestorePoints points = await RestorePoints.ReadAsync(directory, location, cancellation);
        if (parsed.GetValue(options.List))
        {
            points.Print(parsed.GetValue(options.Json));
            return;
        }

        (BackupManifest backup, DateTimeOffset? time) = Select(points, initial?.FindStarted(location), options, parsed);
        using RestoreData data = new(directory, backup);
        RestoreReport report = new(location, data, parsed.GetValue(options.Json));
        RestoreSettings settings = options.SettingsOf(parsed);
        RestoreRun run = new(data, settings, TimeProvider.System);
        bool isCheck = parsed.GetValue(options.Check);
        await using ClusterConnection? opened =
            isCheck || initial is not null ? null : await options.Connect.OpenAsync(parsed, cancellation);
        ClusterConnection? cluster = initial?.Cluster ?? opened;

        // A time is refused with one exit code, whether the listing or the read finds that a file is unusable.
        int corruptExitCode = isCheck || time is not null ? ExitCode.No : ExitCode.Failed;
        IReadOnlyDictionary<string, long> entries = await CheckAsync(run, report, time, corruptExitCode, cancellation);
        ReportMissingKeyspaces(run, report, settings);
        WarnIfNotCausal(data, entries.Keys);
        IReadOnlyList<UserRecord>? users = parsed.GetValue(options.Users) ? UsersOf(data) : null;
        if (cluster is null)
        {
            report.PrintChecked(entries, run.TotalEntries);
            return;
        }

        if (entries.Count == 0 && users is null)
            throw new CommandException(ExitCode.No, "the backup has no entries in the selected keyspaces; nothing was written.");
        ClusterRestore restore = new(cluster, run, settings, report) { Initial = initial };
        RestorePlan plan = await restore.PlanAsync(entries.Keys, cancellation);
        long unusedEpoch = points.FindUnusedEpoch(backup, TimeProvider.System.GetUtcNow());
        if (parsed.GetValue(options.DryRun))
            await restore.PreviewAsync(plan, cancellation);
        else
            await restore.RunAsync(plan, users, unusedEpoch, options.CommandOf(parsed, location, data), cancellation);
    }

    private static (BackupManifest Backup, DateTimeOffset? Time) Select(
        RestorePoints points, StartedRestore? started, RestoreOptions options, ParseResult parsed)
    {
        if (parsed.GetValue(options.Number) is not null || parsed.GetValue(options.At) is not null)
            return points.Select(parsed.GetValue(options.Number), parsed.GetValue(options.At));
        if (parsed.GetValue(options.Exact) && started is null)
            points.DemandOneCluster();
        return points.Select(started?.Backup, started?.At);
    }

    private static void WarnIfNotCausal(RestoreData data, IEnumerable<string> keyspaces)
    {
        if (data.IsCausal || (data.Reached is null && !keyspaces.Any(SystemKeyspaces.IsIndivisible)))
            return;
        string remedy = data.Reached is null ? "a time of a continuous backup" : "a time when the backup and all silos ran 0.6.0 or later";
        Terminal.Note("warning: the shards were captured at different moments, so a job or an event that finished just then can lack " +
            $"its handler's writes. To avoid that, restore {remedy}.");
    }

    private static IReadOnlyList<UserRecord> UsersOf(RestoreData data) => data.Metadata.Users
        ?? throw new CommandException(ExitCode.No, "the backup was made without --users, so it has none; nothing was written.");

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
    private static void ReportMissingKeyspaces(RestoreRun run, RestoreReport report, RestoreSettings settings)
    {
        foreach (string name in report.Data.Metadata.Incomplete.Where(name => settings.NameOf(name) is not null))
            Terminal.Note($"warning: keyspace '{name}' may be incomplete, because a link was still copying it at that time.");
        foreach (string name in run.Missing)
        {
            string missing =
                $"backup {report.Name} has no entries in keyspace '{name}'; its keyspaces are: " +
                $"{(run.Keyspaces.Count == 0 ? "none" : string.Join(", ", run.Keyspaces))}.";
            if (settings.Mode != RestoreMode.IntoEmpty && settings.Names.ContainsKey(name))
                throw new CommandException(ExitCode.No,
                    $"{missing} Nothing was written: if the name in --map is mistyped, the restore would change live data.");
            Terminal.Note($"warning: {missing}");
        }
    }
}
