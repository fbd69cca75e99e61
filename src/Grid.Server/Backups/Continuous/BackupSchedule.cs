using Grid.Formats;
using Grid.Server.Formatting;
using Grid.Server.Terminals;

namespace Grid.Server.Backups.Continuous;

/// <summary>Takes the full backups from which a recorder's log is restored, and deletes what has expired.</summary>
internal sealed class BackupSchedule(
    BackupDirectory directory,
    ILogSource source,
    LogRecorder recorder,
    ContinuousSettings settings,
    BackupMonitor monitor,
    TimeProvider time)
{
    private static readonly TimeSpan FlushTimeout = TimeSpan.FromMinutes(2);

    /// <summary>Failures and repeated gaps must not make the cluster send full backups without a pause.</summary>
    private readonly Backoff _pause = new(settings.ReadPeriod, TimeSpan.FromMinutes(15));

    /// <summary>The newest backup from which the end of the log can be restored.</summary>
    private volatile BackupManifest? _start;
    private long? _checkedAt;
    private long _attemptedAt;
    private int _attempts;
    private bool _isCheckRequested;

    /// <summary>Has the store's contents checked now. Thread-safe.</summary>
    public void RequestCheck() => Volatile.Write(ref _isCheckRequested, true);

    /// <summary>Runs until it is canceled.</summary>
    public async Task RunAsync(CancellationToken cancellation)
    {
        await monitor.RetryAsync("read the backups", () => FindStartAsync(cancellation), cancellation);
        while (true)
        {
            // This does not wait for an upload, because it may be what frees a full store.
            bool isRequested = Interlocked.Exchange(ref _isCheckRequested, false);
            if (isRequested || _checkedAt is not { } checkedAt || time.GetElapsedTime(checkedAt) >= settings.CheckPeriod)
            {
                _checkedAt = time.GetTimestamp();
                await monitor.TryAsync("check the backups", () => FindStartAsync(cancellation), cancellation);
                await monitor.TryAsync("delete expired backups", () => DeleteExpiredAsync(cancellation), cancellation);
            }

            bool isDue = recorder.Stored is { } newest && settings.NeedsBackup(_start, newest, time.GetUtcNow());
            if (!isDue && time.GetElapsedTime(_attemptedAt) >= settings.MinLog.Age / 2)
                _attempts = 0;
            if (isDue && (_attempts == 0 || time.GetElapsedTime(_attemptedAt) >= _pause.GetDelay(_attempts)))
                await monitor.TryAsync("take a full backup", () => BackUpAsync(cancellation), cancellation);
            await Task.Delay(settings.ReadPeriod, time, cancellation);
        }
    }

    /// <summary>Keeps the monitor's restorable time current until it is canceled, also during a long backup.</summary>
    public async Task ReportAsync(CancellationToken cancellation)
    {
        while (true)
        {
            Guid? chain = _start?.Log!.Chain;
            if (recorder.Stored is { LastComplete: { } round } newest && newest.Chain == chain)
                monitor.Restorable = round.To;
            await Task.Delay(settings.ReadPeriod, time, cancellation);
        }
    }

    /// <summary>Finds the start in the store, so that files that another program has deleted cause a new backup.</summary>
    private async Task FindStartAsync(CancellationToken cancellation)
    {
        BackupManifest? found = await ReadStartAsync(cancellation);
        if (found is null && _start is { } lost)
            monitor.NoteGap($"files of backup {lost.Number} or of its log were deleted or are corrupt");
        _start = found;
    }

    private async Task<BackupManifest?> ReadStartAsync(CancellationToken cancellation)
    {
        long written = recorder.Stored?.Number ?? 0;
        BackupList backups = await directory.ReadAllAsync(cancellation);
        if (backups.Readable.FirstOrDefault(static backup => backup.Log is not null) is not { Log.FirstSegment: var first } start)
            return null;
        StoredFiles files = await StoredFiles.ReadAsync(directory, cancellation);
        long[] segments = [.. files.Segments.Where(number => number >= first)];
        bool hasLog = segments is [.., long last] && last >= written && last - first + 1 == segments.Length;
        return hasLog && !Array.Exists(segments, files.IsCorrupt) && files.FindProblem(start) is null ? start : null;
    }

    private async Task DeleteExpiredAsync(CancellationToken cancellation)
    {
        (BackupList left, var spared) = await new BackupRetention(directory, settings.Backup, time).ApplyAsync(cancellation);
        foreach (BackupManifest larger in spared)
            monitor.Note(BackupPlan.ShrinkWarning(larger, left.Newest!));
        foreach (string problem in left.Problems.Values)
            monitor.Note($"warning: {problem}. No data is deleted until that file expires or is removed.");
        if (left.Problems.Count > 0)
            return;

        // A backup that is retained only because the data shrank does not retain the log after it.
        IEnumerable<int> outdated = BackupPlan.Outdated(left, settings.Backup, time.GetUtcNow());
        long? needed = left.Readable.ExceptBy(outdated, static backup => backup.Number).Min(static backup => backup.Log?.FirstSegment);
        IEnumerable<long> expired = (await LogSegment.ListAsync(directory, cancellation)).Where(number => number < needed);
        await directory.TryDeleteAsync([.. expired.Select(BackupNames.Segment)], cancellation);
    }

    /// <summary>
    /// Takes a backup between two complete rounds. If both are in one chain, the backup is a state of that chain's history, and the
    /// segments after the first round have every mutation after it.
    /// </summary>
    private async Task BackUpAsync(CancellationToken cancellation)
    {
        (SegmentHeader before, BackupMetadata metadata) = await TryFlushAsync(cancellation)
            ?? throw new TimeoutException("the log is not current, because the store or a shard is unavailable");
        try
        {
            (IBackupSource shards, Func<Task> confirm) = await source.BeginBackupAsync(cancellation);
            BackupSettings backup = settings.Backup with
            {
                Keyspaces = metadata.Keyspaces,
                Users = metadata.Users,
                MinOffsets = [.. before.Cursors.Select(static cursor => cursor!.Offset)],
                ConfirmAsync = confirm,
                AnchorAsync = async () => await TryFlushAsync(cancellation) is { Header: var after } && after.Chain == before.Chain
                    ? new LogAnchor(before.Chain, before.Number + 1, before.ChainBytes, after.LastComplete!.To)
                    : null,
            };
            Announce(await new BackupRun(directory, shards, backup, time).RunAsync(static _ => { }, cancellation));
        }
        finally
        {
            _attempts++;
            _attemptedAt = time.GetTimestamp();
        }
    }

    private async Task<LogPoint?> TryFlushAsync(CancellationToken cancellation)
    {
        try
        {
            return await recorder.FlushAsync().WaitAsync(FlushTimeout, time, cancellation);
        }
        catch (TimeoutException)
        {
            return null;
        }
    }

    private void Announce(BackupReport report)
    {
        BackupManifest made = report.Manifest;
        _start = made.Log is null ? _start : made;
        _checkedAt = null;
        monitor.AddWritten(report.BytesWritten);
        foreach (string problem in report.Problems)
            monitor.Note($"warning: {problem}. Earlier backups that need this file cannot be restored.");
        monitor.Note(
            $"backup {made.Number} is complete: {Amounts.Count(made.Entries())} entries in {Amounts.Bytes(made.Bytes())}. " +
            (made.Log is { } log ? $"The log continues it from {MomentText.Of(log.From)}." : "The log was interrupted meanwhile."));
    }
}
