using System.Diagnostics;
using Grid.Node.Copies;
using Grid.Node.Files;
using Grid.Node.Time;
using Grid.Replication.Copies;
using Grid.Replication.Disk;
using Grid.Storage;
using Microsoft.Extensions.Logging;

namespace Grid.Node.Disks;

/// <summary>Runs a <see cref="CopyArchiver"/> for each of the silo's copies, so that their backlogs take disk space instead of memory.</summary>
/// <remarks>
/// Thread-safe. It has its own thread, so that readers do not wait for the journal's flushes, and no timer. If the disk fails, new
/// mutations stay in memory, within the backlog's limits.
/// </remarks>
internal sealed partial class BacklogArchiver(CopyHost host, TimeProvider time, ILogger<BacklogArchiver> logger) : IDisposable
{
    private const int MinSweepIntervalMs = 100;
    private const int RetryMs = 30_000;

    /// <summary>The chunks that are loaded for one copy before its readers continue and the next copy has its turn.</summary>
    private const int MaxLoadsInARow = 8;

    /// <summary>A sweep that takes longer stops pausing, so that it keeps up with the writes.</summary>
    private static readonly TimeSpan MaxPacedTime = TimeSpan.FromMilliseconds(100);

    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(5);

    private readonly List<CopyArchiver> _archivers = [];
    private readonly List<HostedCopy> _copies = [];

    /// <summary>The archivers whose readers are waiting. Its monitor guards the flags, and wakes the thread.</summary>
    private readonly Queue<CopyArchiver> _requests = new();
    private bool _isSweepDue;
    private volatile bool _isStopping;
    private long _nextSweepAtMs = long.MinValue;
    private long _retryAtMs = long.MinValue;
    private long _lastNumber;
    private Thread? _thread;
    private FileFolder? _folder;

    /// <summary>Starts archiving to a subdirectory of the silo's directory. Its archive files are deleted now and at the end.</summary>
    public void Start(string path)
    {
        PathInUse parent = new(Path.GetDirectoryName(path)!);
        _thread = new Thread(() => Run(path, parent)) { IsBackground = true, Name = "grid backlog" };
        _thread.Start();
    }

    /// <summary>Schedules a sweep over all copies. Only the journal's writer may call this, after a round.</summary>
    public void OnJournaled()
    {
        long nowMs = time.NowMs;
        if (nowMs < _nextSweepAtMs)
            return;
        _nextSweepAtMs = nowMs + MinSweepIntervalMs;
        lock (_requests)
        {
            _isSweepDue = true;
            Monitor.Pulse(_requests);
        }
    }

    /// <summary>Stops the thread. If the disk has stalled, the files are left to the next start.</summary>
    public void Dispose()
    {
        lock (_requests)
        {
            _isStopping = true;
            Monitor.Pulse(_requests);
        }

        Interlocked.Exchange(ref _thread, null)?.Join(StopTimeout);
    }

    private void Run(string path, PathInUse parent)
    {
        try
        {
            Sweep(path, parent);
            while (WaitForWork(out bool isSweepDue))
            {
                LoadRequested();
                if (isSweepDue && time.NowMs >= _retryAtMs)
                    Sweep(path, parent);
            }

            foreach (CopyArchiver archiver in _archivers)
                archiver.Dispose();
            if (_folder is { IsInPlace: true })
                DeleteAll(_folder);
        }
        catch (Exception failure)
        {
            LogStopped(failure, path);
        }
        finally
        {
            _folder?.Dispose();
        }
    }

    /// <summary>Returns the open directory, and recreates it if an operator has deleted it, for example to free disk space.</summary>
    private FileFolder OpenFolder(string path, PathInUse parent)
    {
        if (_folder is { IsInPlace: true })
            return _folder;

        // A data directory that was moved or unmounted must be able to return, so nothing is created in its place.
        parent.Check();
        FileFolder opened = OpenEmpty(path);
        if (_folder is not null)
            LogRecreated(path);
        _folder?.Dispose();
        _folder = opened;
        foreach (CopyArchiver archiver in _archivers)
            archiver.ContinueIn(opened);
        return opened;
    }

    private static FileFolder OpenEmpty(string path)
    {
        FileFolder folder = FileFolder.Open(path);
        try
        {
            DeleteAll(folder);
            return folder;
        }
        catch
        {
            folder.Dispose();
            throw;
        }
    }

    private static void DeleteAll(FileFolder folder)
    {
        foreach (string name in folder.List().Where(static name => name.StartsWith(CopyArchiver.FilePrefix, StringComparison.Ordinal)))
            folder.Delete(name);
    }

    private bool WaitForWork(out bool isSweepDue)
    {
        lock (_requests)
        {
            while (_requests.Count == 0 && !_isSweepDue && !_isStopping)
                Monitor.Wait(_requests);
            isSweepDue = _isSweepDue;
            _isSweepDue = false;
            return !_isStopping;
        }
    }

    private void Sweep(string path, PathInUse parent)
    {
        try
        {
            AddArchivers(OpenFolder(path, parent));
            TrimArchivers();
            StoreChunks();
        }
        catch (Exception failure) when (failure is IOException or OutOfMemoryException)
        {
            _retryAtMs = time.NowMs + RetryMs;
            LogNotStored(failure);
        }
    }

    private void AddArchivers(FileFolder folder)
    {
        host.CopyTo(_copies);
        foreach (HostedCopy hosted in _copies)
        {
            ShardCopy copy = hosted.Copy;
            if (!NeedsArchiver(copy))
                continue;
            lock (copy.Gate)
            {
                if (NeedsArchiver(copy))
                    _archivers.Add(new CopyArchiver(copy, folder, ++_lastNumber, Request));
            }
        }

        _copies.Clear();

        static bool NeedsArchiver(ShardCopy copy) =>
            copy is { State: CopyState.Complete, Log: { Archive: null, Bytes: > PagePool.BlockBytes } };
    }

    private void TrimArchivers()
    {
        for (int i = _archivers.Count - 1; i >= 0; i--)
        {
            if (!_archivers[i].Trim(time.NowMs))
                _archivers.RemoveAt(i);
        }
    }

    private void StoreChunks()
    {
        long began = Stopwatch.GetTimestamp();
        WorkPacer pacer = new();
        foreach (CopyArchiver archiver in _archivers)
        {
            // A copy that is written faster than it is archived must not keep the sweep from the others, or from deleting files.
            long lastOffset = host.Find(archiver.Shard)?.Copy.Persisted ?? 0;
            while (!_isStopping && archiver.StoreNext(lastOffset))
            {
                LoadRequested();
                if (Stopwatch.GetElapsedTime(began) < MaxPacedTime)
                    pacer.Pace();
            }
        }
    }

    private void Request(CopyArchiver archiver)
    {
        lock (_requests)
        {
            if (!_requests.Contains(archiver))
                _requests.Enqueue(archiver);
            Monitor.Pulse(_requests);
        }
    }

    /// <summary>Serves the copy that has waited longest, if there is one.</summary>
    private void LoadRequested()
    {
        CopyArchiver? archiver;
        lock (_requests)
        {
            if (!_requests.TryDequeue(out archiver))
                return;
        }

        bool hasMore = true;
        try
        {
            for (int i = 0; i < MaxLoadsInARow && hasMore; i++)
                hasMore = archiver.LoadNext(time.NowMs);
        }
        catch (Exception failure) when (failure is IOException or OutOfMemoryException)
        {
            LogNotLoaded(failure, archiver.Shard);
        }

        if (hasMore)
            Request(archiver);
        host.ArchiveReads.OnRead();
        if (host.Find(archiver.Shard) is not { } hosted)
            return;
        lock (hosted.Copy.Gate)
            hosted.Primary?.OnArchiveRead();
    }

    [LoggerMessage(EventId = 1740, Level = LogLevel.Warning,
        Message = "Failed to move backlogs to disk; retrying. They stay in memory meanwhile, up to Grid:MaxBacklogMemory")]
    private partial void LogNotStored(Exception failure);

    [LoggerMessage(EventId = 1741, Level = LogLevel.Warning,
        Message = "Shard {Shard}: failed to read the backlog from disk. No data is lost, but readers that are this far behind start over")]
    private partial void LogNotLoaded(Exception failure, int shard);

    [LoggerMessage(EventId = 1742, Level = LogLevel.Warning,
        Message = "Cannot use {Path}. Backlogs stay in memory until the silo restarts, up to Grid:MaxBacklogMemory")]
    private partial void LogStopped(Exception failure, string path);

    [LoggerMessage(EventId = 1743, Level = LogLevel.Warning,
        Message = "{Path} was deleted or replaced; starting new backlog files. No data is lost, but readers that are behind start over")]
    private partial void LogRecreated(string path);
}
