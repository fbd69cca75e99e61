using Grid.Client.Contracts.Operator;
using Grid.Node.Copies;
using Grid.Node.Disks;
using Grid.Node.Files;
using Grid.Replication.Copies;
using Grid.Silo.Events;
using Grid.Silo.Resources;
using Microsoft.Extensions.Logging;
using Microsoft.Win32.SafeHandles;

namespace Grid.Silo.Disks;

/// <summary>Records how this silo's process ends, and reports the writes that the previous process took with it.</summary>
/// <remarks>
/// The file is allocated while the disk works, and then overwritten in place. Thread-safe.
/// </remarks>
internal sealed partial class LastRun(
    CopyDisk disk,
    CopyHost host,
    GridSettings settings,
    SiloConditions conditions,
    EventRing events,
    TimeProvider time,
    ILogger<LastRun> logger)
{
    private static readonly TimeSpan ReportTime = TimeSpan.FromDays(1);
    private static readonly TimeSpan MaxLockWait = TimeSpan.FromMilliseconds(20);

    private readonly Lock _lock = new();
    private readonly Lock _writing = new();

    /// <summary>The marks of earlier processes that no copy has confirmed or refuted yet.</summary>
    private readonly Dictionary<int, AcknowledgedMark> _inherited = [];
    private AcknowledgedMark[] _own = [];
    private long[] _crashes = [];
    private (int Shards, long Changes) _lost;
    private volatile bool _followsCrash;
    private volatile bool _followsDiskFailure;
    private volatile bool _isRunning;

    private string FilePath => Path.Combine(Path.GetDirectoryName(disk.Folder)!, "last-run");

    /// <summary>Reads the file. Call this while the directory is locked, before the silo joins.</summary>
    public void Load()
    {
        if (!File.Exists(FilePath) || File.ReadAllBytes(FilePath) is not { Length: > 0 } bytes)
            return;
        RunRecord previous = RunRecord.Decode(bytes);
        _followsCrash = previous.IsRunning;
        _followsDiskFailure = previous.Unsaved.Length > 0;
        lock (_lock)
        {
            foreach (AcknowledgedMark mark in previous.Unsaved.Where(mark => mark.Shard >= 0 && mark.Shard < settings.Current.ShardCount))
                _inherited[mark.Shard] = mark;
            _crashes = previous.IsRunning ? CrashHistory.Add(previous.Crashes, time.GetUtcNow().ToUnixTimeMilliseconds()) : [];
            CrashHistory.Report(_crashes, conditions.SiloName, conditions);
        }
    }

    /// <summary>Records that the silo is running. A start that fails earlier leaves the file as it was.</summary>
    public void Begin()
    {
        _isRunning = true;
        Save();
    }

    /// <summary>
    /// Marks the unsaved changes while the disk fails, in case the process is killed. Call this after each round of the journal.
    /// </summary>
    public void OnRoundEnded()
    {
        if (!_isRunning)
            return;
        if (disk.HasFailed)
            MarkUnsaved();
        else if (!TryClearMarks())
            return;
        Save();
    }

    /// <summary>Marks the copies that have changes which are not on disk, and returns their shards.</summary>
    public int[] MarkUnsaved()
    {
        List<AcknowledgedMark> marks = [];
        foreach (HostedCopy hosted in host.All)
        {
            // A locked copy is marked without its lock, because a slightly outdated mark is better than none.
            if (hosted.TryUse(copy => AddMark(hosted, copy, marks), MaxLockWait) is null)
                AddMark(hosted, hosted.Copy, marks);
        }

        lock (_lock)
            _own = [.. marks];
        return [.. marks.Select(static mark => mark.Shard)];
    }

    /// <summary>Records an orderly stop. Blocks on a stalled disk.</summary>
    public void End()
    {
        if (Interlocked.Exchange(ref _isRunning, false))
            Save();
    }

    /// <summary>Compares the marks of earlier processes with the present copies, and reports the changes that are gone.</summary>
    public void CheckInherited()
    {
        AcknowledgedMark[] marks;
        lock (_lock)
            marks = [.. _inherited.Values];
        (int Shard, long? Lost)[] verdicts =
            [.. marks.Select(mark => (mark.Shard, Lost: CountLost(mark))).Where(static one => one.Lost >= 0)];
        if (verdicts.Length == 0)
            return;
        lock (_lock)
        {
            foreach ((int shard, long? lost) in verdicts)
            {
                _inherited.Remove(shard);
                if (lost > 0)
                    ReportLoss(shard, lost.Value);
            }
        }

        Save();
    }

    /// <summary>
    /// Reports a possible loss if a shard continues from this silo's disk after a crash, unless the operating system has kept the
    /// previous process's writes.
    /// </summary>
    public void OnRecoveredFromDisk()
    {
        if (!_followsCrash || (disk.IsSameBoot && !_followsDiskFailure))
            return;
        string problem = $"Shards have recovered from the disk of silo {conditions.SiloName} after a failure of its machine or its " +
            $"disk. Writes that were not persisted can be lost if they were acknowledged after {disk.LastHere:u}.";
        if (conditions.Raise(Condition.WritesUnconfirmed, subject: "", problem, ReportTime))
            LogUnconfirmed(problem);
    }

    /// <summary>Removes this process's marks once the disk has every copy again, and returns whether there were any.</summary>
    private bool TryClearMarks()
    {
        lock (_lock)
        {
            if (_own.Length == 0 || disk.CopiesMissing > 0)
                return false;
            _own = [];
            return true;
        }
    }

    /// <summary>An empty copy that awaits its first checkpoint has nothing to lose.</summary>
    private static bool AddMark(HostedCopy hosted, ShardCopy copy, List<AcknowledgedMark> marks)
    {
        long committed = Math.Min(copy.CommittedSeen, copy.Log.EndOffset);
        bool isUnsaved = !hosted.IsFreed && copy.State == CopyState.Complete && copy.Persisted < committed
            && (copy.Persisted != 0 || copy.Store.Entries > 0);
        if (isUnsaved)
            marks.Add(new AcknowledgedMark(copy.Shard, copy.History.LastEpoch, committed));
        return isUnsaved;
    }

    private long? CountLost(AcknowledgedMark mark) => host.Find(mark.Shard) is { } hosted
        ? hosted.Use(copy =>
            !hosted.IsFreed && copy.State == CopyState.Complete ? mark.CountLost(copy.History.Starts, copy.Log.EndOffset) : null)
        : null;

    private void ReportLoss(int shard, long changes)
    {
        _lost = (_lost.Shards + 1, _lost.Changes + changes);
        LogLost(shard, changes);
        events.Add(EventKind.Failure, EventSeverity.Error, shard, 0, $"{changes} changes are lost, because no disk had them");
        string problem = $"At least {_lost.Changes} changes in {_lost.Shards} shards are lost, because no disk had them " +
            "when the silos stopped. The number includes writes that had failed as indeterminate.";
        conditions.Raise(Condition.WritesLost, subject: "", problem, ReportTime);
    }

    private void Save()
    {
        lock (_writing)
        {
            RunRecord record;
            lock (_lock)
                record = new RunRecord(_isRunning, _crashes, [.. _inherited.Values.UnionBy(_own, static mark => mark.Shard)]);
            try
            {
                using SafeFileHandle file = PrivateFiles.OpenHandle(FilePath, FileMode.OpenOrCreate, FileAccess.Write, FileShare.Read);
                RandomAccess.Write(file, record.Encode(settings.Current.ShardCount), fileOffset: 0);
                DiskFlush.Flush(file);
            }
            catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or OutOfMemoryException)
            {
                // The journal reports the state of the disk.
                LogNotSaved(failure);
            }
        }
    }

    [LoggerMessage(EventId = 1750, Level = LogLevel.Error,
        Message = "Shard {Shard}: {Changes} changes are lost, because no disk had them when the silos stopped")]
    private partial void LogLost(int shard, long changes);

    [LoggerMessage(EventId = 1751, Level = LogLevel.Warning, Message = "{Problem}")]
    private partial void LogUnconfirmed(string problem);

    [LoggerMessage(EventId = 1752, Level = LogLevel.Debug, Message = "Failed to write the file last-run")]
    private partial void LogNotSaved(Exception failure);
}
