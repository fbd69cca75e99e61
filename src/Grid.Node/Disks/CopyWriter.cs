using System.Diagnostics;
using Grid.Node.Copies;
using Grid.Node.Settings;
using Grid.Replication.Copies;
using Grid.Replication.Disk;
using Microsoft.Extensions.Logging;

namespace Grid.Node.Disks;

/// <summary>
/// Writes the silo's copies to the journal on a dedicated thread. It serves the requests of their owners at once, and writes all copies in
/// periodic rounds. <see cref="JournalSteps"/> has the steps.
/// </summary>
/// <remarks>
/// After a failure, it retries until the disk works. Copies continue in memory meanwhile, and those whose log has advanced too far get a
/// new checkpoint.
/// </remarks>
internal sealed partial class CopyWriter(CopyHost host, CopyDisk disk, CopyBases bases, INodeSettings settings, ILogger<CopyWriter> logger)
    : IDisposable
{
    /// <summary>The time between rounds while no copy changes. They check the files, the free space and the need for a compaction.</summary>
    private static readonly TimeSpan IdlePeriod = TimeSpan.FromMilliseconds(CompactionSchedule.PeriodMs);

    private static readonly TimeSpan FailureDelay = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan FileCheckPeriod = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan EndTime = TimeSpan.FromSeconds(30);

    private readonly ManualResetEventSlim _wake = new(initialState: false, spinCount: 0);
    private readonly List<HostedCopy> _copies = [];
    private JournalRequests? _requests;
    private Thread? _thread;
    private long _wroteAllAt;
    private long _checkedFilesAt;
    private long _backlogBytes;
    private volatile bool _ends;
    private volatile bool _isLate;

    /// <summary>Occurs on the writer's thread when a round has been flushed, and after each failure.</summary>
    public event Action? RoundEnded;

    /// <summary>Starts the writer thread.</summary>
    public void Start(CopyJournal journal)
    {
        _backlogBytes = settings.Current.BacklogBytes;
        disk.Counts = journal.Counts;
        disk.Poll();
        disk.NoteSafe(Stopwatch.GetTimestamp());
        _requests = new JournalRequests(_wake.Set);
        host.KeepsOnDisk = true;
        bases.Completed += _wake.Set;
        host.Changes.Raised += _wake.Set;
        _thread = new Thread(() => Run(journal)) { IsBackground = true, Name = "grid disk" };
        _thread.Start();
    }

    /// <summary>
    /// Requests that a copy's current log be flushed. Callable from any thread, including under the copy's lock. Does nothing without a disk.
    /// </summary>
    public void Persist(HostedCopy hosted)
    {
        // A failing disk rejects persisted writes instead of delaying them.
        if (_requests is not null && host.KeepsOnDisk)
            disk.Flushes.OnRequested();
        _requests?.Add(hosted, JournalRequest.Flush);
    }

    /// <summary>Like <see cref="Persist"/>, but only requests that the log be handed to the operating system.</summary>
    public void Append(HostedCopy hosted) => _requests?.Add(hosted, JournalRequest.Append);

    /// <summary>
    /// Writes a copy early if its log is about to drop mutations that are not on disk, which would require a new checkpoint. The copy's
    /// owner calls this on every tick.
    /// </summary>
    public void KeepUp(HostedCopy hosted)
    {
        if (_requests is null)
            return;
        long bytesMax = Volatile.Read(ref _backlogBytes) / 2;
        ShardCopy copy = hosted.Copy;

        // The size is only a hint without the lock, which most ticks then do not need.
        if (copy.Log.ResidentBytes <= bytesMax)
            return;
        bool isFarBehind;
        lock (copy.Gate)
            isFarBehind = copy.Persisted > 0 && copy.Log.BytesFrom(copy.Persisted + 1) > bytesMax;
        if (isFarBehind)
            _requests.Add(hosted, JournalRequest.Flush);
    }

    /// <summary>Writes the remaining data and stops. Only the first call waits; later calls return the current state.</summary>
    /// <returns>False if the writer is still blocked on the disk, so that the directory and the journal are still in use.</returns>
    public bool End()
    {
        if (_thread is null)
            return true;
        if (_ends)
            return !_thread.IsAlive;
        _ends = true;
        _wake.Set();
        if (_thread.Join(EndTime))
            return true;
        _isLate = true;
        LogEndsLate(EndTime.TotalSeconds);
        return false;
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        host.Changes.Raised -= _wake.Set;
        if (_thread is not { IsAlive: true })
            _wake.Dispose();
    }

    private void Run(CopyJournal journal)
    {
        using FlushThread flushes = new(_wake.Set);
        JournalFeed feed = new(host, journal);
        Parts parts = new(journal, feed, new JournalSteps(host, disk, journal, feed, _requests!, flushes));
        parts.Steps.RoundFlushed += () => OnRoundFlushed(journal);
        while (!_ends)
        {
            if (!TryWrite(parts, AwaitWork(parts), out _) && !_ends)
                Thread.Sleep(FailureDelay);
        }

        // Each round writes a limited amount per copy. Stop after the shutdown timeout, because the copies may be freed by then.
        bool goesOn = true;
        while (goesOn && !_isLate)
            goesOn = TryWrite(parts, isRoundDue: true, out bool isComplete) && !isComplete;
    }

    /// <summary>Waits for a request, the end of a flush or the next round, and returns whether that round is due.</summary>
    private bool AwaitWork(Parts parts)
    {
        // Use half the interval, because a mutation applied just after one round must wait for the next round and its flush.
        TimeSpan period = TimeSpan.FromMilliseconds(settings.Current.FlushMs / 2.0);
        if (!parts.Steps.HasWork && !parts.Steps.IsFlushing)
            SleepWhileIdle();
        TimeSpan left = period - Stopwatch.GetElapsedTime(_wroteAllAt);

        // A wait drops fractions of a millisecond, and the loop would spin until the period has ended.
        if (left > TimeSpan.Zero && !parts.Steps.HasWork)
            _wake.Wait((int)Math.Ceiling(left.TotalMilliseconds));
        _wake.Reset();

        // Checkpoints follow each other without a pause during a compaction, and while copies are not on disk, as after delta syncs.
        bool isNextBaseDue = bases.HasCompleted && (disk.CopiesMissing > 0 || parts.Journal.IsCompacting);
        return Stopwatch.GetElapsedTime(_wroteAllAt) >= period || isNextBaseDue;
    }

    /// <summary>Waits for a change or a request if everything is on disk. A change starts a period, in which others join its flush.</summary>
    private void SleepWhileIdle()
    {
        bool isSettled = host.KeepsOnDisk && disk.CopiesMissing == 0 && bases.IsIdle;
        if (!isSettled || _ends || !host.Changes.TryArm())
            return;
        disk.NoteIdle();
        bool isWoken = _wake.Wait(IdlePeriod);
        long now = Stopwatch.GetTimestamp();
        disk.NoteSafe(now);
        if (isWoken)
            _wroteAllAt = now;

        // Requests without changes must not postpone the next full round forever.
        host.Changes.Set();
    }

    /// <param name="parts">The journal and its steps.</param>
    /// <param name="isRoundDue">Whether to write all copies.</param>
    /// <param name="isComplete">Whether the journal has everything that the copies had at the start.</param>
    private bool TryWrite(Parts parts, bool isRoundDue, out bool isComplete)
    {
        isComplete = false;
        try
        {
            if (isRoundDue)
                isComplete = WriteRound(parts);
            parts.Steps.Serve();
            if (_ends)
                parts.Steps.FlushAll();
            return true;
        }
        catch (Exception failure)
        {
            _wroteAllAt = _checkedFilesAt = 0;
            host.KeepsOnDisk = false;
            bool isStarved = ResourceShortage.Is(failure);
            parts.Steps.Abandon(isStarved);
            if (disk.Failed(failure.Message, isStarved))
                LogFailed(failure);
            RoundEnded?.Invoke();
            return false;
        }
    }

    private bool WriteRound(Parts parts)
    {
        long began = Stopwatch.GetTimestamp();
        host.Changes.Reset();
        disk.Poll(host.Pages.Memory.EvictedLogBytes);
        if (!parts.Steps.IsFlushing)
            CheckFilesIfDue(parts.Journal);

        // Shutdown frees the copies without waiting for a slow disk. Do not treat them as dropped.
        if (!_ends)
        {
            parts.Feed.EndDropped();
            foreach (int shard in parts.Journal.EndUnusable())
                LogUnusable(shard);
        }

        _copies.Clear();
        host.CopyTo(_copies);
        bases.Tend(parts.Journal, _copies);
        bool isComplete = parts.Steps.WriteRound(_copies, began);

        // If the copies had more data than one round writes, the next round starts immediately.
        if (isComplete)
            _wroteAllAt = began;
        else
            host.Changes.Set();
        return isComplete;
    }

    private void CheckFilesIfDue(CopyJournal journal)
    {
        if (Stopwatch.GetElapsedTime(_checkedFilesAt) < FileCheckPeriod)
            return;

        // The effective limit depends on the memory limit, and is too costly to compute for every copy on every tick.
        Volatile.Write(ref _backlogBytes, settings.Current.BacklogBytes);
        journal.CheckFiles();
        _checkedFilesAt = Stopwatch.GetTimestamp();
    }

    private void OnRoundFlushed(CopyJournal journal)
    {
        CheckFilesIfDue(journal);
        host.KeepsOnDisk = true;
        if (disk.Works())
            LogWorks();
        RoundEnded?.Invoke();
    }

    [LoggerMessage(EventId = 1710, Level = LogLevel.Error,
        Message = "The silo cannot write its data to disk and keeps it in memory only until the disk recovers. Persisted writes are rejected, and so are replicated writes to shards that have no other working disk")]
    private partial void LogFailed(Exception failure);

    [LoggerMessage(EventId = 1711, Level = LogLevel.Warning,
        Message = "Shard {Shard}: deleted the unrecoverable copy on disk to free space for other copies")]
    private partial void LogUnusable(int shard);

    [LoggerMessage(EventId = 1712, Level = LogLevel.Information, Message = "The silo is writing its data to disk again")]
    private partial void LogWorks();

    [LoggerMessage(EventId = 1713, Level = LogLevel.Error,
        Message = "The silo's last writes did not reach the disk within {Seconds} s; stopping without them")]
    private partial void LogEndsLate(double seconds);

    private sealed record Parts(CopyJournal Journal, JournalFeed Feed, JournalSteps Steps);
}
