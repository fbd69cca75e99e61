using System.Diagnostics;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Server.Backups;
using Grid.Server.Clusters;
using Grid.Server.Terminals;
using Grid.Server.Transfer;

namespace Grid.Server.Restores;

/// <summary>The outcome of a restore that has written its entries.</summary>
/// <param name="Session">The counts of the entries.</param>
/// <param name="Definitions">The outcome of the keyspace definitions.</param>
/// <param name="AddedUsers">The names of the added users, or null if users were not restored.</param>
/// <param name="Took">The duration of the writes.</param>
internal sealed record RestoreResult(RestoreSession Session, DefinitionRestorer Definitions, string[]? AddedUsers, TimeSpan Took)
{
    /// <exception cref="CommandException">The restored entries conflict with a unique index.</exception>
    public void DemandNoConflicts()
    {
        if (Session.Conflicts > 0)
            throw new CommandException(ExitCode.No, $"a unique index refused {Amounts.Count(Session.Conflicts)} of the backup's entries.");
        if (Definitions.HasLostUniqueness)
            throw new CommandException(ExitCode.No, "all entries were restored, but an index is not unique, because they have duplicates.");
    }
}

/// <summary>Restores a verified backup into a cluster. All checks precede the first change.</summary>
internal sealed class ClusterRestore(
    ClusterConnection cluster, string location, RestoreData data, RestoreRun run, RestoreSettings settings, IReporter reporter)
{
    /// <summary>The state of the cluster's first restore, or null if the restore is unconditional.</summary>
    public InitialRestore? Initial { get; init; }

    /// <summary>The definitions to apply, under their target names.</summary>
    private KeyspaceDefinition[] Definitions => field ??=
    [
        .. (settings.IsEntriesOnly ? [] : data.Metadata.Keyspaces ?? [])
            .Select(one => settings.NameOf(one.Name) is { } target ? one with { Name = target } : null)
            .OfType<KeyspaceDefinition>(),
    ];

    /// <summary>Plans the restore, and reports its warnings. It runs online if the user may not close the keyspaces.</summary>
    /// <exception cref="CommandException">The restore is refused.</exception>
    public async Task<RestorePlan> PlanAsync(IEnumerable<string> written, CancellationToken cancellation)
    {
        if (Initial?.Remaining == RemainingRestore.Definitions)
        {
            reporter.Note("an earlier run has opened the keyspaces, so only their definitions and the users are completed.");
            return new RestorePlan(settings, []);
        }

        RestoreSurvey survey = new(cluster, settings, run, Definitions);
        IReadOnlyList<TargetKeyspace> keyspaces = await survey.ReadAsync(written, cancellation);
        if (survey.Obstacle is not null && settings.Mode is RestoreMode.Exact or RestoreMode.Missing)
            throw new CommandException(ExitCode.Failed, $"nothing was written, because --exact and --missing need {survey.Obstacle}.");
        if (survey.Obstacle is not null && Initial is not null)
            throw new CommandException(ExitCode.Failed, $"nothing was written, because --once needs {survey.Obstacle}.");
        RestorePlan plan = new(settings with { IsOnline = settings.IsOnline || survey.Obstacle is not null }, keyspaces);
        survey.Capacity?.Demand(plan.Closed, settings.Mode);
        if (survey.Capacity is { } capacity && settings.Mode is RestoreMode.Overwrite or RestoreMode.Missing)
            await capacity.DemandForMergeAsync(plan.Closed, names => MeasureGrowthAsync(names, cancellation));
        if (survey.Obstacle is not null || settings.IsOnline)
        {
            plan.Warnings.Add("callers and consumers can act on partly restored data, and a new cluster can reuse versions and fencing " +
                $"tokens. To prevent that, {(survey.Obstacle is null ? "omit --online" : $"a restore needs {survey.Obstacle}")}");
        }

        plan.Warnings.ForEach(warning => reporter.Note($"warning: {warning}."));
        return plan;
    }

    public async Task<KeyspaceChanges[]> PreviewAsync(RestorePlan plan, CancellationToken cancellation)
    {
        RestorePreview preview = new(cluster.Grid, plan, settings.Mode, cancellation);
        await run.ReadAsync(NamesOf(plan.All), preview, preview.DrainAsync, static _ => { }, cancellation);
        return await preview.CompleteAsync();
    }

    /// <param name="plan">The plan.</param>
    /// <param name="users">The users to add if they are missing, or null.</param>
    /// <param name="unusedEpoch">An epoch that the backup's cluster has not reached.</param>
    /// <param name="command">The command that resumes the restore.</param>
    /// <param name="cancellation">Interrupts the restore.</param>
    public async Task<RestoreResult> RunAsync(
        RestorePlan plan, IReadOnlyList<UserRecord>? users, long unusedEpoch, string command, CancellationToken cancellation)
    {
        UserRecord[]? added = users is null ? null : await BackupUsers.FindMissingAsync(cluster, users, cancellation);
        long epoch = plan.Closed.Count == 0 ? 0 : await ReserveEpochAsync(unusedEpoch, cancellation);
        if (Initial is not null)
            await Initial.DemandUnchangedAsync(cancellation);
        DefinitionRestorer definitions = await PrepareAsync(plan, cancellation);
        Guid[] lineages = [.. data.Backup.Shards.Select(static shard => shard.Lineage)];
        RestoreRequest request = new(location, [.. NamesOf(plan.Closed)], settings.Mode, epoch, lineages, command)
        {
            Readable = [.. plan.Readable],
        };
        RestoreSession session = new(cluster, run, settings, definitions, reporter.Note) { Checked = plan.Checked };
        long began = Stopwatch.GetTimestamp();
        await WriteWithProgressAsync(session, request, plan, cancellation);
        await definitions.CompleteAsync(cancellation);
        TimeSpan took = Stopwatch.GetElapsedTime(began);
        if (Initial is not null)
            await Initial.CompleteAsync(added ?? [], cancellation);
        else if (added is { Length: > 0 })
            await BackupUsers.AddAsync(cluster, added, cancellation);
        return new RestoreResult(session, definitions, added?.Select(static user => user.Name).ToArray(), took);
    }

    private static HashSet<string> NamesOf(IEnumerable<TargetKeyspace> keyspaces) => [.. keyspaces.Select(static one => one.Name)];

    /// <summary>A user who may not read the keyspaces can still restore them, without this check.</summary>
    private async Task<long> MeasureGrowthAsync(HashSet<string> keyspaces, CancellationToken cancellation)
    {
        MergeGrowth growth = new(cluster.Grid, keyspaces, settings.Mode, cancellation);
        try
        {
            await run.InspectAsync(keyspaces, growth, growth.DrainAsync, cancellation);
            return await growth.CompleteAsync();
        }
        catch (GridAccessDeniedException)
        {
            return 0;
        }
    }

    private async Task<long> ReserveEpochAsync(long unusedEpoch, CancellationToken cancellation)
    {
        (long epoch, string? problem) = await EpochReservation.ReserveAsync(
            data.Source, unusedEpoch, data.Reached ?? data.Backup.Began, TimeProvider.System.GetUtcNow(), cancellation);
        if (problem is not null)
        {
            reporter.Note($"warning: this restore cannot be recorded in {location} ({problem}), so another cluster that is soon " +
                "restored from there can repeat its versions and fencing tokens.");
        }

        return epoch;
    }

    private async Task<DefinitionRestorer> PrepareAsync(RestorePlan plan, CancellationToken cancellation)
    {
        DefinitionRestorer restorer = new(cluster.Grid);
        IEnumerable<string> undefined = NamesOf(plan.All).Except(Definitions.Select(static one => one.Name));
        foreach (KeyspaceDefinition one in Definitions.Concat(undefined.Select(static name => new KeyspaceDefinition { Name = name })))
            await restorer.PrepareAsync(one, cancellation);
        return restorer;
    }

    private async Task WriteAsync(
        RestoreSession session, RestoreRequest request, RestorePlan plan, Action<double> progress, CancellationToken cancellation)
    {
        // A first restore writes no entry after its keyspaces have opened, so it begins with those that stay available.
        if (Initial is not null)
            await WriteOnlineAsync();
        await (plan.Closed.Count > 0 ? session.WriteClosedAsync(request, OnClosedAsync, progress, cancellation) : OnClosedAsync());
        if (Initial is null)
            await WriteOnlineAsync();

        async Task WriteOnlineAsync()
        {
            if (plan.Online.Count > 0)
                await session.WriteOnlineAsync(NamesOf(plan.Online), progress, cancellation);
        }

        async Task OnClosedAsync()
        {
            if (Initial is not null)
                await Initial.StartAsync(new StartedRestore(request.Source, data.Backup.Number, data.Reached), cancellation);
        }
    }

    /// <summary>Writes the entries, and explains how to resume after a failure.</summary>
    private async Task WriteWithProgressAsync(
        RestoreSession session, RestoreRequest request, RestorePlan plan, CancellationToken cancellation)
    {
        try
        {
            await reporter.ProgressAsync($"restore {request.Source}", run.TotalBytes, bytes: true, async progress =>
            {
                await WriteAsync(session, request, plan, progress, cancellation);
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
