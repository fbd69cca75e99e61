using System.Diagnostics.Metrics;
using Grid.Formats;
using Grid.Server.Formatting;

namespace Grid.Server.Backups.Continuous;

/// <summary>Reports the state of a continuous backup as metrics and log lines. Thread-safe.</summary>
internal sealed class BackupMonitor : IDisposable
{
    public const string MeterName = "Grid.Backup";

    private static readonly KeyValuePair<string, object?> OfStore = new("source", "store");
    private static readonly KeyValuePair<string, object?> OfCluster = new("source", "cluster");
    private static readonly TimeSpan RepeatPeriod = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan MaxClockSkew = TimeSpan.FromSeconds(1);
    private static readonly Backoff RetryDelay = Backoff.FromMilliseconds(250, 5000);

    private readonly Meter _meter = new(MeterName);
    private readonly Action<string> _write;
    private readonly TimeProvider _time;

    /// <summary>The actions whose failures were logged since <see cref="_periodBegan"/>.</summary>
    private readonly HashSet<string> _logged = [];
    private long _periodBegan;
    private long _restorableUnixMs;
    private long _bufferedBytes;
    private long _writtenBytes;
    private long _storeFailures;
    private long _clusterFailures;
    private long _gaps;
    private double _clockSkewSeconds;

    public BackupMonitor(Action<string> write, TimeProvider time)
    {
        _write = write;
        _time = time;
        _meter.CreateObservableGauge(
            "grid.backup.restorable.timestamp", () => _restorableUnixMs / 1000.0, "s", "The newest restorable time, or 0.");
        _meter.CreateObservableGauge("grid.backup.buffered", () => _bufferedBytes, "By", "The size of the segments that await upload.");
        _meter.CreateObservableGauge(
            "grid.backup.clock.skew", () => _clockSkewSeconds, "s", "How far a silo's clock is ahead of this one.");
        _meter.CreateObservableCounter("grid.backup.written", () => _writtenBytes, "By", "The size of the stored segments and backups.");
        _meter.CreateObservableCounter("grid.backup.gaps", () => _gaps, description: "Breaks of the log, and corrupt files.");
        _meter.CreateObservableCounter<long>(
            "grid.backup.failures", () => [new(_storeFailures, OfStore), new(_clusterFailures, OfCluster)], description: "Failed attempts.");
    }

    /// <summary>The newest restorable time, or the Unix epoch if none is known.</summary>
    public DateTimeOffset Restorable
    {
        get => DateTimeOffset.FromUnixTimeMilliseconds(Volatile.Read(ref _restorableUnixMs));
        set => Volatile.Write(ref _restorableUnixMs, value.ToUnixTimeMilliseconds());
    }

    public long BufferedBytes => Volatile.Read(ref _bufferedBytes);

    public void AddBuffered(long bytes) => Interlocked.Add(ref _bufferedBytes, bytes);

    public void AddWritten(long bytes) => Interlocked.Add(ref _writtenBytes, bytes);

    public void Note(string text) => _write($"{MomentText.Of(_time.GetUtcNow())} {text}");

    public void NoteGap(string reason)
    {
        Interlocked.Increment(ref _gaps);
        Note($"warning: the log has a gap, because {reason}. Times from now until the next full backup cannot be restored.");
    }

    public void NoteNoCut()
    {
        if (IsFirstInPeriod("find a cut"))
        {
            Note("warning: the current time is not restorable, because the shards cannot be captured together. A shard is unavailable " +
                "or slow, or a restore or a change of prefix rules is unfinished. See 'grid doctor'.");
        }
    }

    public void NoteCorrupt(string problem)
    {
        Interlocked.Increment(ref _gaps);
        Note($"warning: {problem}. The times that need this file cannot be restored.");
    }

    /// <summary>Compares the times that the silos reported during a round with this machine's.</summary>
    public void NoteClocks(TimeRange round, IEnumerable<DateTimeOffset> silos)
    {
        TimeSpan skew = silos.Select(silo => round.Contains(silo) ? TimeSpan.Zero : silo - (silo > round.To ? round.To : round.From))
            .DefaultIfEmpty()
            .MaxBy(static difference => difference.Duration());
        _clockSkewSeconds = skew.TotalSeconds;
        if (skew.Duration() > MaxClockSkew && IsFirstInPeriod("compare the clocks"))
        {
            Note($"warning: this machine's clock is {skew.Duration().TotalSeconds:0} s {(skew > TimeSpan.Zero ? "behind" : "ahead of")} " +
                "a silo's, so the times for 'grid restore --at' differ from the cluster's by that much. Synchronize the clocks.");
        }
    }

    /// <summary>Runs an action and reports its failure, because the backup must outlast any outage. Only a usage error is thrown.</summary>
    /// <param name="action">A phrase that follows "failed to".</param>
    /// <param name="run">The action.</param>
    /// <param name="cancellation">The token whose cancellation is not a failure.</param>
    /// <returns>Whether it succeeded.</returns>
    public async Task<bool> TryAsync(string action, Func<Task> run, CancellationToken cancellation)
    {
        try
        {
            await run();
            return true;
        }
        catch (Exception failure) when (failure is not (OutOfMemoryException or CommandException { ExitCode: ExitCode.Usage }))
        {
            cancellation.ThrowIfCancellationRequested();
            Interlocked.Increment(ref failure is IOException or BackupException ? ref _storeFailures : ref _clusterFailures);
            if (IsFirstInPeriod(action))
                Note($"warning: failed to {action}: {failure.Message.Split('\n')[0].TrimEnd('\r', '.')}. Retrying.");
            return false;
        }
    }

    /// <summary>Repeats <see cref="TryAsync"/> with backoff until it succeeds.</summary>
    public async Task RetryAsync(string action, Func<Task> run, CancellationToken cancellation)
    {
        for (int failures = 1; !await TryAsync(action, run, cancellation); failures++)
            await Task.Delay(RetryDelay.GetDelay(failures), _time, cancellation);
    }

    /// <summary>Repeats <see cref="TryAsync"/> with backoff until it succeeds, and returns the result.</summary>
    public async Task<T> RetryAsync<T>(string action, Func<Task<T>> run, CancellationToken cancellation)
    {
        T result = default!;
        await RetryAsync(action, RunAsync, cancellation);
        return result;

        async Task RunAsync() => result = await run();
    }

    public void Dispose() => _meter.Dispose();

    private bool IsFirstInPeriod(string action)
    {
        lock (_logged)
        {
            if (_time.GetElapsedTime(_periodBegan) > RepeatPeriod)
            {
                _periodBegan = _time.GetTimestamp();
                _logged.Clear();
            }

            return _logged.Add(action);
        }
    }
}
