using Grid.Client.Contracts.Operator;

namespace Grid.Server.Backups.Continuous;

/// <summary>Runs a continuous backup. Its only state is in the store, so it can be killed at any point.</summary>
/// <remarks>See src/docs/internals/backup.md.</remarks>
internal sealed class ContinuousBackup(
    BackupDirectory directory, ILogSource source, ContinuousSettings settings, BackupMonitor monitor, TimeProvider time)
{
    /// <summary>Logged when the first segment is stored. The start script waits for this or for <see cref="StandbyNote"/>.</summary>
    public const string RecordingNote = "recording the log";

    public const string StandbyNote = "standing by";

    /// <summary>The number of upload periods without a new segment after which a standby takes over.</summary>
    private const int StandbyPeriods = 3;

    /// <summary>Runs until it is stopped, and then tries for one upload period to store the rest of the log.</summary>
    /// <exception cref="CommandException">The store has the backups of another cluster.</exception>
    /// <exception cref="OperationCanceledException">It was stopped.</exception>
    public async Task RunAsync(CancellationToken stop)
    {
        while (true)
        {
            await RecordAsync(await monitor.RetryAsync("read the log", () => ResumeAsync(stop), stop), stop);
            stop.ThrowIfCancellationRequested();
            monitor.Note($"another process is writing this log; {StandbyNote} until it stops.");
            await monitor.RetryAsync("watch the log", () => StandByAsync(stop), stop);
        }
    }

    private async Task<SegmentBuilder> ResumeAsync(CancellationToken cancellation)
    {
        BackupList backups = await directory.ReadAllAsync(cancellation);
        long newest = (await LogSegment.ListAsync(directory, cancellation)).LastOrDefault();
        SegmentHeader? last = newest == 0 ? null : await TryReadAsync(newest, cancellation);
        try
        {
            settings.Backup.DemandCluster(last?.Cluster ?? backups.Newest?.Cluster);
            if (last is not null)
                await ExpectNoForeignWriterAsync(last, cancellation);
        }
        catch (BackupException foreign)
        {
            throw new CommandException(ExitCode.Usage, $"the location cannot be used: {foreign.Message}.", foreign);
        }

        monitor.Restorable = (await LogCatalog.ReadAsync(directory, backups, cancellation)).Newest ?? DateTimeOffset.UnixEpoch;

        // If segments were deleted, their numbers are not used again, or the retention would delete the new ones.
        long used = Math.Max(newest, backups.Readable.Max(static backup => backup.Log?.FirstSegment) ?? 0);
        return last?.Number == used
            ? new SegmentBuilder(last)
            : new SegmentBuilder(settings.Backup.Cluster, Guid.NewGuid(), used + 1, source.Shards);
    }

    /// <summary>
    /// Clusters often share the default ID, and a new writer would displace the other cluster's. A log of another history can also be from
    /// before this cluster restarted or was replaced, but then it no longer grows.
    /// </summary>
    private async Task ExpectNoForeignWriterAsync(SegmentHeader last, CancellationToken cancellation)
    {
        if (await SharesHistoryAsync(last, cancellation))
            return;
        monitor.Note("the stored log does not match this cluster; checking that no other cluster is writing it.");
        await Task.Delay(settings.UploadPeriod * StandbyPeriods, time, cancellation);
        long newest = (await LogSegment.ListAsync(directory, cancellation)).LastOrDefault();
        if (newest > last.Number && await TryReadAsync(newest, cancellation) is { } added && !await SharesHistoryAsync(added, cancellation))
            throw new BackupException("another cluster with the same ID is backing up to it. Use a separate location for each cluster");
    }

    private async Task<bool> SharesHistoryAsync(SegmentHeader segment, CancellationToken cancellation)
    {
        IReadOnlyList<BackupLogReply> heads = await source.ReadLogsAsync(new BackupCursor?[source.Shards], cut: null, cancellation);
        BackupLogRun[] runs = [.. heads.SelectMany(static reply => reply.Runs)];
        return runs.Length > 0
            ? Array.Exists(runs, run => segment.Cursors.ElementAtOrDefault(run.Shard) is { } stored && stored.Mark == run.End?.Mark)
            : throw new InvalidOperationException("no primary has responded");
    }

    private async Task<SegmentHeader?> TryReadAsync(long number, CancellationToken cancellation)
    {
        try
        {
            return await LogSegment.ReadHeaderAsync(directory, number, cancellation);
        }
        catch (BackupException corrupt)
        {
            monitor.NoteGap(corrupt.Message);
            return null;
        }
    }

    /// <summary>Returns when the backup is stopped, or another writer has taken over.</summary>
    private async Task RecordAsync(SegmentBuilder builder, CancellationToken stop)
    {
        using CancellationTokenSource reading = CancellationTokenSource.CreateLinkedTokenSource(stop);
        using CancellationTokenSource uploading = new(Timeout.InfiniteTimeSpan, time);
        using LogRecorder recorder = new(directory, source, settings, monitor, time);
        BackupSchedule schedule = new(directory, source, recorder, settings, monitor, time);
        Task[] loops =
        [
            recorder.ReadMetadataAsync(reading.Token),
            recorder.ReadLogsAsync(builder, reading.Token),
            recorder.UploadAsync(uploading.Token),
            schedule.ReportAsync(reading.Token),
            schedule.RunAsync(reading.Token),
            new BackupVerifier(directory.Store, settings, monitor, time).RunAsync(schedule.RequestCheck, reading.Token),
        ];
        await Task.WhenAny(loops);
        await reading.CancelAsync();
        uploading.CancelAfter(settings.UploadPeriod);
        await Task.WhenAll(loops).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Task.WhenAll(loops.Where(static loop => loop.IsFaulted));
    }

    private async Task StandByAsync(CancellationToken cancellation)
    {
        long next = (await LogSegment.ListAsync(directory, cancellation)).LastOrDefault() + 1;
        for (long seen = 0; seen != next;)
        {
            seen = next;
            await Task.Delay(settings.UploadPeriod * StandbyPeriods, time, cancellation);
            while ((await directory.Store.ListAsync(BackupNames.Segment(next), cancellation)).Count > 0)
                next++;
        }
    }
}
