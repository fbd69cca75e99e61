using System.Diagnostics;
using Grid.Node.Copies;
using Grid.Node.Settings;
using Grid.Replication.Copies;
using Grid.Replication.Disk;
using Grid.Replication.Replica;
using Grid.Transport;
using Microsoft.Extensions.Logging;

namespace Grid.Node.Disks;

/// <summary>
/// Writes the silo's copies to the journal with group commit. It collects each copy's new mutations under the copy's lock, writes them
/// together, flushes once and notifies the waiters. The next batch accumulates during the flush, so batches grow with the load.
/// </summary>
/// <remarks>
/// Runs on a dedicated thread, so a stalled disk blocks only writes that require persistence. After a failure, it retries until the disk
/// works. Copies continue in memory meanwhile, and those whose log has advanced too far get a new checkpoint.
/// </remarks>
internal sealed partial class CopyWriter(CopyHost host, CopyDisk disk, CopyBases bases, INodeSettings settings, ILogger<CopyWriter> logger)
    : IFlushable, IDisposable
{
    /// <summary>Limits a round, so that continuously written copies cannot delay the flush for the others.</summary>
    private const int PartsMax = 64;

    /// <summary>A copy whose lock is held for longer, such as by a script, is left to the next round, so that the others can be flushed.</summary>
    private static readonly TimeSpan MaxLockWait = TimeSpan.FromMilliseconds(20);

    /// <summary>The time between rounds while no copy changes. They check the files, the free space and the need for a compaction.</summary>
    private static readonly TimeSpan IdlePeriod = TimeSpan.FromMilliseconds(CompactionSchedule.PeriodMs);

    private static readonly TimeSpan FailureDelay = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan FileCheckPeriod = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxPacedTime = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan EndTime = TimeSpan.FromSeconds(30);

    private readonly ManualResetEventSlim _wake = new(initialState: false, spinCount: 0);
    private readonly Dictionary<int, Guid> _kept = [];
    private readonly List<HostedCopy> _copies = [];
    private readonly List<HostedCopy> _reported = [];
    private CopyJournal? _journal;
    private Thread? _thread;
    private long _wroteAllAt;
    private long _checkedFilesAt;
    private long _backlogBytes;
    private bool _isComplete;
    private bool _isFlushRequested;
    private volatile bool _ends;
    private volatile bool _isLate;

    /// <summary>Occurs on the writer's thread after each round, even one that failed.</summary>
    public event Action? RoundEnded;

    /// <summary>Starts the writer thread.</summary>
    public void Start(CopyJournal journal)
    {
        _journal = journal;
        _backlogBytes = settings.Current.BacklogBytes;

        foreach (JournaledCopy found in journal.Found)
            _kept[found.Shard] = found.CopyId;
        disk.Counts = journal.Counts;
        disk.Poll();
        disk.NoteSafe(Stopwatch.GetTimestamp());
        host.KeepsOnDisk = true;
        bases.Completed += _wake.Set;
        host.Changes.Raised += _wake.Set;
        _thread = new Thread(Run) { IsBackground = true, Name = "grid disk" };
        _thread.Start();
    }

    /// <summary>
    /// Requests that a copy's current log be flushed. Callable from any thread, including under the copy's lock. Does nothing without a
    /// disk. The requests within a <see cref="FlushScope"/> share one flush, which starts when the scope ends.
    /// </summary>
    public void Persist(HostedCopy hosted)
    {
        if (_thread is null)
            return;

        // A failing disk rejects persisted writes instead of delaying them.
        if (host.KeepsOnDisk)
            disk.Flushes.OnRequested();
        RequestFlush(hosted);
    }

    void IFlushable.Flush() => Wake();

    /// <summary>
    /// Writes a copy early if its log is about to drop mutations that are not on disk, which would require a new checkpoint. The copy's
    /// owner calls this on every tick.
    /// </summary>
    public void KeepUp(HostedCopy hosted)
    {
        if (_thread is null)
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
            RequestFlush(hosted);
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

    private void RequestFlush(HostedCopy hosted)
    {
        hosted.AwaitDisk();
        if (!FlushScope.TryDefer(this))
            Wake();
    }

    private void Wake()
    {
        if (!Interlocked.Exchange(ref _isFlushRequested, true))
            _wake.Set();
    }

    private void Run()
    {
        while (!_ends)
        {
            // Use half the interval, because a mutation applied just after one round must wait for the next round and its flush.
            TimeSpan period = TimeSpan.FromMilliseconds(settings.Current.FlushMs / 2.0);
            SleepWhileIdle();
            TimeSpan left = period - Stopwatch.GetElapsedTime(_wroteAllAt);

            // A wait drops fractions of a millisecond, and the loop would run empty rounds until the period has ended.
            if (left > TimeSpan.Zero)
                _wake.Wait((int)Math.Ceiling(left.TotalMilliseconds));
            _wake.Reset();
            disk.Poll(host.Pages.Memory.EvictedLogBytes);

            // Checkpoints follow each other without a pause during a compaction, and while copies are not on disk, as after delta syncs.
            bool isNextBaseDue = bases.HasCompleted && (disk.CopiesMissing > 0 || _journal!.IsCompacting);
            bool isDue = Stopwatch.GetElapsedTime(_wroteAllAt) >= period || isNextBaseDue;

            // A change only starts a period. A round now would split the requests of a scope that is still open.
            if (!Interlocked.Exchange(ref _isFlushRequested, false) && !isDue)
                continue;
            bool isWritten = TryWrite(all: isDue);
            RoundEnded?.Invoke();
            if (!isWritten && !_ends)
                Thread.Sleep(FailureDelay);
        }

        // Each round writes a limited amount per copy. Stop after the shutdown timeout, because the copies may be freed by then.
        bool goesOn = true;
        while (goesOn && !_isLate)
            goesOn = TryWrite(all: true) && !_isComplete;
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

    private bool TryWrite(bool all)
    {
        long began = Stopwatch.GetTimestamp();
        if (all)
            host.Changes.Reset();
        _copies.Clear();
        _reported.Clear();
        host.CopyTo(_copies);
        disk.Flushes.OnFlushStarted();
        try
        {
            _isComplete = Write(all);
            host.KeepsOnDisk = true;

            // If the copies had more data than one round writes, the next round starts immediately.
            if (all && _isComplete)
            {
                _wroteAllAt = began;
                disk.NoteSafe(began);
            }
            else if (all)
            {
                host.Changes.Set();
            }

            if (disk.Works())
                LogWorks();
        }
        catch (Exception failure)
        {
            // The next round writes all copies and also notifies the current waiters.
            _journal!.Abandon();
            _wroteAllAt = _checkedFilesAt = 0;
            host.KeepsOnDisk = false;
            _reported.Clear();
            host.CopyTo(_reported);
            bool isStarved = ResourceShortage.Is(failure);
            foreach (HostedCopy hosted in _reported)
                hosted.Use(copy => MarkFailed(copy, isStarved));
            if (disk.Failed(failure.Message, isStarved))
                LogFailed(failure);
            return false;
        }
        finally
        {
            disk.Flushes.OnFlushEnded();
            disk.Counts = _journal!.Counts;
            foreach (HostedCopy hosted in _reported)
                hosted.Persisted?.Invoke();
        }

        return true;
    }

    private static long MarkFailed(ShardCopy copy, bool isStarved)
    {
        copy.IsJournalStarved = isStarved;
        return copy.Persisted = -1;
    }

    /// <returns>False if the copies had more data than one round writes, or one was skipped.</returns>
    private bool Write(bool all)
    {
        if (Stopwatch.GetElapsedTime(_checkedFilesAt) >= FileCheckPeriod)
        {
            // The effective limit depends on the memory limit, and is too costly to compute for every copy on every tick.
            Volatile.Write(ref _backlogBytes, settings.Current.BacklogBytes);
            _journal!.CheckFiles();
            _checkedFilesAt = Stopwatch.GetTimestamp();
        }

        if (all)
        {
            // Shutdown frees the copies without waiting for a slow disk. Do not treat them as dropped.
            if (!_ends)
                EndDropped();
            bases.Tend(_journal!, _copies);
        }
        else
        {
            _copies.RemoveAll(static hosted => !hosted.IsAwaitingDisk);
        }

        foreach (HostedCopy hosted in _copies)
        {
            if (hosted.TakeAwaited())
                _reported.Add(hosted);
        }

        Func<ShardCopy, HostedCopy, bool> take = Take, confirm = Confirm;
        int missing;
        bool more, hasSkipped = false;
        int part = 0;
        long began = Stopwatch.GetTimestamp();
        WorkPacer pacer = new();
        do
        {
            missing = 0;
            foreach (HostedCopy hosted in _copies)
            {
                if (_journal!.IsFull)
                    WritePart(pacer, began);
                missing += UseOrSkip(hosted, take) == false ? 1 : 0;
            }

            more = _journal!.HasMore;
            _journal.Write(flush: !more || ++part == PartsMax);
        }
        while (more && part < PartsMax);

        foreach (HostedCopy hosted in _copies)
        {
            if (UseOrSkip(hosted, confirm) == true && !_reported.Contains(hosted))
                _reported.Add(hosted);
        }

        if (all && !hasSkipped)
            disk.CopiesMissing = missing;
        return !more && !hasSkipped;

        bool? UseOrSkip(HostedCopy hosted, Func<ShardCopy, HostedCopy, bool> use)
        {
            if (hosted.TryUse(hosted, use, MaxLockWait) is { } result)
                return result;
            hasSkipped = true;
            if (_reported.Remove(hosted))
                RequestFlush(hosted);
            return null;
        }
    }

    /// <summary>Writes a full batch, and then leaves the CPU to requests unless someone is waiting or the round is a long one.</summary>
    private void WritePart(WorkPacer pacer, long began)
    {
        _journal!.Write(flush: false);
        if (_reported.Count == 0 && !_wake.IsSet && Stopwatch.GetElapsedTime(began) < MaxPacedTime)
            pacer.Pace();
    }

    /// <returns>False if the copy needs a checkpoint before the journal can continue.</returns>
    private bool Take(ShardCopy copy, HostedCopy hosted)
    {
        if (hosted.IsFreed || copy.State != CopyState.Complete)
            return true;
        if (StaysAsFound(hosted, copy) || !_journal!.Take(copy))
            return false;
        _kept[copy.Shard] = copy.Name.CopyId;
        return true;
    }

    /// <summary>
    /// Keeps a corrupt copy unchanged on disk until the shard has a primary again. If it were rewritten under its new ID, the next start
    /// would not recognize it, and a shard recovering from disk would wait for the corrupt copy forever.
    /// </summary>
    private bool StaysAsFound(HostedCopy hosted, ShardCopy copy) =>
        copy.RestoredFrom is { IsWhole: false } found
        && _kept.GetValueOrDefault(copy.Shard) == found.CopyId
        && hosted is not ({ Primary.IsDown: false } or { Replica.Phase: ReplicaPhase.Following });

    /// <returns>True if the copy is on disk for the first time.</returns>
    private bool Confirm(ShardCopy copy, HostedCopy hosted)
    {
        if (hosted.IsFreed)
            return false;
        long before = copy.Persisted;
        _journal!.Confirm(copy);
        copy.IsJournalStarved &= _journal.IsStuck(copy.Shard);
        if (copy.Persisted < 0)
            copy.Persisted = 0;
        return before <= 0 && copy.Persisted > 0;
    }

    /// <summary>Ends dropped copies in the journal so that they are not restored.</summary>
    private void EndDropped()
    {
        foreach ((int shard, Guid copyId) in _kept)
        {
            if (host.Find(shard) is not null)
                continue;
            _journal!.End(shard, copyId);
            _kept.Remove(shard);
        }

        foreach (int shard in _journal!.EndUnusable())
            LogUnusable(shard);
    }

    [LoggerMessage(EventId = 1710, Level = LogLevel.Error,
        Message = "The silo cannot write its data to disk and keeps it in memory only until the disk recovers. Writes that require persistence are rejected; other writes continue")]
    private partial void LogFailed(Exception failure);

    [LoggerMessage(EventId = 1711, Level = LogLevel.Warning,
        Message = "Shard {Shard}: deleted the unrecoverable copy on disk to free space for other copies")]
    private partial void LogUnusable(int shard);

    [LoggerMessage(EventId = 1712, Level = LogLevel.Information, Message = "The silo is writing its data to disk again")]
    private partial void LogWorks();

    [LoggerMessage(EventId = 1713, Level = LogLevel.Error,
        Message = "The silo's last writes did not reach the disk within {Seconds} s; stopping without them")]
    private partial void LogEndsLate(double seconds);
}
