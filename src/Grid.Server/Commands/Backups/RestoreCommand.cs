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
            "Restore a backup into a cluster with any number of shards and silos. Its keyspaces reject all callers until they are " +
            "complete. Absolute expiry times are preserved and expired entries are skipped. To resume a restore, run it again.");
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

        if (parsed.GetValue(options.Exact) && parsed.GetValue(options.Number) is null && parsed.GetValue(options.At) is null)
            points.DemandOneCluster();
        (BackupManifest backup, DateTimeOffset? time) = points.Select(parsed.GetValue(options.Number), parsed.GetValue(options.At));
        using RestoreData data = new(directory, backup);
        RestoreReport report = new(location, data, parsed.GetValue(options.Json));
        RestoreSettings settings = options.SettingsOf(parsed);
        RestoreRun run = new(data, settings, TimeProvider.System);
        bool isCheck = parsed.GetValue(options.Check);
        await using ClusterConnection? cluster = isCheck ? null : await options.Connect.OpenAsync(parsed, cancellation);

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
        RestoreSurvey survey = new(cluster, settings, run.WithSplitStrings);
        RestorePlan plan = await PlanAsync(survey, settings, entries.Keys, cancellation);
        HashSet<string> changed = [.. plan.All.Select(static one => one.Name)];
        if (parsed.GetValue(options.DryRun))
        {
            RestorePreview preview = new(cluster.Grid, plan, settings.Mode, cancellation);
            await run.ReadAsync(changed, preview, preview.DrainAsync, static _ => { }, cancellation);
            report.PrintPreview(await preview.CompleteAsync(), run.Report.Expired);
            return;
        }

        UserRecord[]? added = users is null ? null : await BackupUsers.FindMissingAsync(cluster, users, cancellation);
        DefinitionRestorer definitions = new(cluster.Grid);
        foreach (KeyspaceDefinition one in SelectDefinitions(data.Metadata, settings, changed, options.Writing.IsEntriesOnly(parsed)))
            await definitions.PrepareAsync(one, cancellation);
        RestoreRequest request = new(
            location,
            [.. plan.Closed.Select(static one => one.Name)],
            settings.Mode,
            points.FindUnusedEpoch(backup, TimeProvider.System.GetUtcNow()),
            [.. backup.Shards.Select(static shard => shard.Lineage)],
            options.CommandOf(parsed, location, data));
        RestoreSession session = new(cluster, run, settings, definitions) { Checked = plan.Checked };
        long began = Stopwatch.GetTimestamp();
        await WriteAsync(session, request, [.. changed.Except(request.Keyspaces)], run.TotalBytes, cancellation);
        await definitions.CompleteAsync(cancellation);
        TimeSpan took = Stopwatch.GetElapsedTime(began);
        if (added is { Length: > 0 })
            await BackupUsers.AddAsync(cluster, added, cancellation);
        report.Announce(run.Report, session.Kept, definitions, added?.Select(static user => user.Name).ToArray(), took);
        if (session.Conflicts > 0)
            throw new CommandException(ExitCode.No, $"a unique index refused {Amounts.Count(session.Conflicts)} of the backup's entries.");
        if (definitions.HasLostUniqueness)
            throw new CommandException(ExitCode.No, "all entries were restored, but an index is not unique, because they have duplicates.");
    }

    /// <summary>Plans the restore, and prints its warnings. A restore that earlier releases allowed runs online if it must.</summary>
    private static async Task<RestorePlan> PlanAsync(
        RestoreSurvey survey, RestoreSettings settings, IEnumerable<string> written, CancellationToken cancellation)
    {
        IReadOnlyList<TargetKeyspace> keyspaces = await survey.ReadAsync(written, cancellation);
        if (survey.Obstacle is not null && settings.Mode is RestoreMode.Exact or RestoreMode.Missing)
            throw new CommandException(ExitCode.Failed, $"nothing was written, because --exact and --missing need {survey.Obstacle}.");
        RestorePlan plan = new(settings with { IsOnline = settings.IsOnline || survey.Obstacle is not null }, keyspaces);
        if (survey.Obstacle is not null || settings.IsOnline)
        {
            plan.Warnings.Add("callers and consumers can act on partly restored data, and a new cluster can reuse versions and fencing " +
                $"tokens. To prevent that, {(survey.Obstacle is null ? "omit --online" : $"a restore needs {survey.Obstacle}")}");
        }

        plan.Warnings.ForEach(static warning => Terminal.Note($"warning: {warning}."));
        return plan;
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

    private static async Task WriteAsync(
        RestoreSession session, RestoreRequest request, HashSet<string> online, long bytes, CancellationToken cancellation)
    {
        try
        {
            await Terminal.ProgressAsync($"restore {request.Source}", bytes, bytes: true, async progress =>
            {
                if (request.Keyspaces.Length > 0)
                    await session.WriteClosedAsync(request, progress, cancellation);
                if (online.Count > 0)
                    await session.WriteOnlineAsync(online, progress, cancellation);
                return true;
            });
        }
        catch (GridCommandException displaced) when (displaced.Code == RestoreSession.DisplacedCode)
        {
            throw new CommandException(ExitCode.Failed,
                "another command has taken over or stopped this restore, or a shard has restarted and lost part of it. " +
                "'grid follow status' shows whether it still needs to be resumed.", displaced);
        }
        catch (Exception failure)
            when (failure is BackupException or GridException or InvalidOperationException || RestoreRetry.IsTransient(failure))
        {
            string remedy = failure is GridDuplicateException ? " Use --exact, or drop the index first." : "";
            throw new CommandException(ExitCode.Failed,
                $"the restore stopped: {failure.Message.TrimEnd('.')}.{remedy} {Resume()}", failure);
        }
        catch (OperationCanceledException)
        {
            throw new CommandException(ExitCode.Interrupted, $"interrupted. {Resume()}");
        }

        string Resume() => session.IsClosed
            ? $"The keyspaces that 'grid follow status' lists stay closed. Resume with the same connection options: {request.Command}"
            : $"To finish, run: {request.Command}{(request.Mode == RestoreMode.IntoEmpty ? " --overwrite" : "")}";
    }
}
