using System.Collections.Concurrent;
using System.Diagnostics;
using Grid.Formats.Buffers;
using Grid.Node.Copies;
using Grid.Node.FullSync;
using Grid.Node.Settings;
using Grid.Node.Time;
using Grid.Replication.Copies;
using Grid.Replication.Disk;
using Grid.Replication.Links;
using Grid.Replication.Log;
using Grid.Replication.Primary;
using Grid.Silo.Telemetry;
using Microsoft.Extensions.Logging;

namespace Grid.Node.Disks;

/// <summary>
/// Writes the checkpoints that each copy's journal continues from. A checkpoint is a full sync payload, either saved as it is received
/// (<see cref="ReceivedBase"/>) or produced locally.
/// </summary>
/// <remarks>
/// Checkpoints are written one at a time on dedicated threads, so a stalled disk does not block full syncs. If the journal is keeping up
/// with the copy, the writer pauses after each short burst (<see cref="WorkPacer"/>). Otherwise, the copy's log retains the mutations after
/// the checkpoint (<see cref="LogHold"/>); if they exceed the limit, the checkpoint restarts with twice the limit. Only the journal writer
/// may call <see cref="Tend"/>; all other members are thread-safe.
/// </remarks>
internal sealed partial class CopyBases(
    CopyHost host, INodeSettings settings, OperationMeter operations, ILogger<CopyBases> logger, TimeProvider time) : IDisposable
{
    private const int PieceBytes = 256 << 10;

    /// <summary>The maximum number of times that the log retention limit is doubled.</summary>
    private const int DoublingsMax = 16;

    /// <summary>The journal writer must not wait long for a copy that runs a script.</summary>
    private static readonly TimeSpan MaxLockWait = TimeSpan.FromMilliseconds(20);

    private readonly CompactionSchedule _compactions = new();
    private readonly ConcurrentQueue<(BaseFile Made, LogHold? Hold)> _complete = new();
    private readonly Dictionary<int, Attempts> _attempts = [];
    private readonly CancellationTokenSource _stopping = new();
    private IDiskFolder? _folder;
    private BackgroundThreads? _threads;
    private Task _producing = Task.CompletedTask;
    private volatile bool _isProducing;
    private bool _hasWork;

    /// <summary>The delay before retrying a failed checkpoint, in milliseconds.</summary>
    public int RetryMs { get; init; } = 5000;

    /// <summary>Whether the threads that write checkpoints have a lower priority.</summary>
    public bool HasLowPriority { get; init; } = true;

    /// <summary>Raised when a checkpoint is ready for the journal.</summary>
    public event Action? Completed;

    /// <summary>Whether a checkpoint is waiting for <see cref="Tend"/>.</summary>
    public bool HasCompleted => !_complete.IsEmpty;

    /// <summary>Whether no checkpoint is needed, in progress or waiting, as of the last <see cref="Tend"/>.</summary>
    public bool IsIdle => !_hasWork && !HasCompleted;

    /// <summary>Starts writing checkpoints to a directory.</summary>
    public void Start(IDiskFolder folder)
    {
        _threads = new BackgroundThreads(HasLowPriority);
        _folder = folder;
    }

    /// <summary>Cancels and deletes the checkpoint in progress.</summary>
    public async Task StopAsync()
    {
        await _stopping.CancelAsync();
        await _producing;
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _threads?.Dispose();
        _stopping.Dispose();
    }

    /// <summary>
    /// Starts saving an incoming full sync as the copy's checkpoint. Returns null if there is no disk or it is failing. The caller must be
    /// the loader, which has exclusive access to the copy.
    /// </summary>
    public ReceivedBase? Receive(ShardCopy copy, SyncAnnouncement announcement)
    {
        if (_folder is null || !host.KeepsOnDisk)
            return null;

        // Allow for the mutations buffered during the load, which are already in the log when it ends.
        long maxBytes = settings.Current.MaxLoadBufferBytes + settings.Current.CheckpointLogBytes;
        LogHold hold = new(maxBytes) { After = announcement.BaseOffset };
        copy.Log.Hold = hold;
        return new ReceivedBase(copy, _folder, NewBase(copy, announcement), hold, _threads!, made => Add(made, hold), LogNotReceived);
    }

    /// <summary>Adds completed checkpoints to the journal and starts the next one that is needed.</summary>
    public void Tend(CopyJournal journal, List<HostedCopy> copies)
    {
        while (_complete.TryDequeue(out (BaseFile Made, LogHold? Hold) complete))
            Take(journal, complete.Made, complete.Hold);
        if (_isProducing || _stopping.IsCancellationRequested)
            return;
        long nowMs = time.NowMs;
        CompactIfWasteful(journal, copies, nowMs);
        IReadOnlyList<int> needed = journal.WantBase();
        _hasWork = needed.Count > 0 || journal.IsCompacting;
        if (needed.Count == 0)
            return;
        int[] wanted = [.. needed.Where(shard => !_attempts.TryGetValue(shard, out Attempts made) || nowMs - made.LastAtMs >= RetryMs)];

        // A copy whose log is held already has a checkpoint in progress.
        HostedCopy? next = copies.Where(hosted => wanted.Contains(hosted.Shard) && hosted.Copy is { State: CopyState.Complete, Log.Hold: null })
            .OrderBy(hosted => !journal.IsStuck(hosted.Shard))
            .ThenBy(hosted => _attempts.GetValueOrDefault(hosted.Shard).LastAtMs)
            .FirstOrDefault();
        if (next is null)
            return;
        Attempts before = _attempts.GetValueOrDefault(next.Shard);
        _attempts[next.Shard] = new Attempts(before.Count + 1, nowMs);
        NodeOptions options = settings.Current;
        LogHold? hold = journal.IsStuck(next.Shard)
            ? new LogHold(Math.Min(options.CheckpointLogBytes << Math.Min(before.Count, DoublingsMax), options.MaxCheckpointLogBytes))
            : null;

        _isProducing = true;
        _producing = MakeAsync(next.Shard, hold, failures: before.Count);
    }

    private void CompactIfWasteful(CopyJournal journal, List<HostedCopy> copies, long nowMs)
    {
        if (!_compactions.IsDue(nowMs))
            return;
        long dataBytes = 0;
        foreach (HostedCopy hosted in copies)
        {
            if (hosted.TryUse(AddData, MaxLockWait) is null)
                return;
        }

        long storedBytes = journal.StoredBytes;
        if (!_compactions.ShouldCompact(nowMs, storedBytes, journal.Counts.Written, dataBytes, operations.BatchCount))
            return;
        LogCompacting(storedBytes, dataBytes);
        journal.Compact();

        bool AddData(ShardCopy copy)
        {
            // A loader has exclusive access to its copy.
            if (copy.State == CopyState.Complete)
                dataBytes += copy.Store.DataBytes;
            return true;
        }
    }

    private void Take(CopyJournal journal, BaseFile made, LogHold? hold)
    {
        HostedCopy? hosted = host.Find(made.Shard);
        bool fits = hosted?.Use(copy =>
        {
            if (hosted.IsFreed || copy.State != CopyState.Complete || copy.Applied < made.Offset || !journal.Fits(copy, made))
                return false;
            journal.Begin(copy, made);
            return true;
        }) ?? false;
        if (fits)
        {
            _attempts.Remove(made.Shard);
            return;
        }

        hold?.End();
        _folder!.Delete(made.Name);
    }

    private void Add(BaseFile made, LogHold? hold)
    {
        _complete.Enqueue((made, hold));
        Completed?.Invoke();
    }

    private async Task MakeAsync(int shard, LogHold? hold, int failures)
    {
        long began = Stopwatch.GetTimestamp();
        try
        {
            BaseFile made = await Task.Run(() => WriteAsync(shard, hold, failures));
            double seconds = Stopwatch.GetElapsedTime(began).TotalSeconds;
            LogMade(shard, made.Offset, made.Bytes, seconds);
            _isProducing = false;
            Add(made, hold);
        }
        catch (OperationCanceledException)
        {
            // The silo is stopping. The journal has the same data.
            _isProducing = false;
        }
        catch (Exception failure)
        {
            // This comes first, because the steps after it can run out of memory too.
            _isProducing = false;
            hold?.End();
            if (hold is not null)
                host.Find(shard)?.Use(copy => copy.IsJournalStarved = ResourceShortage.Is(failure));
            LogNotMade(failure, shard);
        }
    }

    private async Task<BaseFile> WriteAsync(int shard, LogHold? hold, int failures)
    {
        // Do not throttle a retry, because the previous attempt could not keep up with the writes.
        bool isUrgent = hold is not null || failures > 0;
        using CopyReading reading = new(host, shard, () => settings.Current.MaxScanKeptBytes) { Failures = failures };
        Beginning at = await reading.BeginAsync(copy => Fix(copy, reading, hold));

        // The scan takes the copy's lock, so it runs at normal priority. It never leaves its thread, because each slice completes at once.
        return await Task.Factory.StartNew(
            () => ScanAsync(reading, at, hold, isUrgent ? null : new WorkPacer()),
            _stopping.Token, TaskCreationOptions.LongRunning, TaskScheduler.Default).Unwrap();
    }

    private async Task<BaseFile> ScanAsync(CopyReading reading, Beginning at, LogHold? hold, WorkPacer? pacer)
    {
        using SnapshotProducer producer = new(at.Plan, at.Base.Shard, PieceBytes, RunSlice, headRoom: 0);
        using BaseWriter writer = new(_folder!, at.Base);
        await foreach (PooledBuffer piece in producer.ProduceAsync(_stopping.Token))
        {
            writer.Append(piece.Span);
            piece.Release();
            if (hold is { IsOver: true })
                throw new InvalidOperationException($"More than {hold.BytesMax} bytes of mutations were written to the shard during the checkpoint, which exceeds its log retention limit. The next attempt doubles the limit, up to Grid:SyncPinBytesMax and as far as memory allows.");
        }

        return writer.Complete();

        Task<bool> RunSlice(Func<bool> slice)
        {
            pacer?.Pace();
            return Task.FromResult(reading.Use(_ => slice()));
        }
    }

    /// <summary>Fixes the checkpoint's offset. Called under the copy's lock.</summary>
    private Beginning Fix(ShardCopy copy, CopyReading reading, LogHold? hold)
    {
        SnapshotPlan plan = reading.Plan(copy, settings.Current.CheckpointCodec);
        if (hold is not null)
        {
            hold.After = plan.Announcement.BaseOffset;
            copy.Log.Hold = hold;
        }

        return new Beginning(plan, NewBase(copy, plan.Announcement));
    }

    private static BaseFile NewBase(ShardCopy copy, SyncAnnouncement announcement) =>
        new(copy.Shard, copy.Name.CopyId, announcement.BaseOffset, SiloEntropy.Instance.NextId(), announcement.Compressed, 0);

    private sealed record Beginning(SnapshotPlan Plan, BaseFile Base);

    /// <summary>The checkpoint attempts for a copy since the last successful one.</summary>
    private readonly record struct Attempts(int Count, long LastAtMs);

    [LoggerMessage(EventId = 1701, Level = LogLevel.Debug,
        Message = "Shard {Shard}: wrote a checkpoint at offset {Offset}: {Bytes} bytes in {Seconds} s")]
    private partial void LogMade(int shard, long offset, long bytes, double seconds);

    [LoggerMessage(EventId = 1730, Level = LogLevel.Information,
        Message = "Compacting the data directory, which holds {StoredBytes} bytes for {DataBytes} bytes of data")]
    private partial void LogCompacting(long storedBytes, long dataBytes);

    [LoggerMessage(EventId = 1702, Level = LogLevel.Warning, Message = "Shard {Shard}: failed to write a checkpoint; retrying")]
    private partial void LogNotMade(Exception failure, int shard);

    [LoggerMessage(EventId = 1703, Level = LogLevel.Warning,
        Message = "Shard {Shard}: failed to save the full sync to disk; a checkpoint will be written from memory instead")]
    private partial void LogNotReceived(Exception failure, int shard);
}
