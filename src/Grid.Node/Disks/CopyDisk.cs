using System.Diagnostics;
using Grid.Formats.Journal;
using Grid.Node.Files;
using Grid.Node.Settings;
using Grid.Node.Time;
using Grid.Replication.Demotion;
using Grid.Replication.Disk;

namespace Grid.Node.Disks;

/// <summary>The state of this silo's on-disk copies: their location, the disk's health and the restore progress.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class CopyDisk(string? folder, INodeSettings settings, IDiskEvents events, TimeProvider time)
{
    private static readonly TimeSpan PollPeriod = TimeSpan.FromSeconds(10);

    private volatile string? _failure;
    private volatile string? _restoring;
    private volatile Room? _room;
    private volatile bool _hasFailed;
    private long _polledAt;
    private long _safeAt;

    /// <summary>The directory of the copies, or null if data is kept in memory only.</summary>
    public string? Folder { get; } = folder;

    /// <summary>Whether persistence is configured, even if the disk is failing.</summary>
    public bool IsKept => Folder is not null;

    /// <summary>
    /// The reason why writes are failing, or null. A disk that has stalled for too long counts as failing even without an error.
    /// </summary>
    public string? Trouble => _failure ?? (Lag is var lag && lag.TotalMilliseconds >= settings.Current.MaxDiskLagMs ? $"no disk write has completed for {lag.TotalSeconds:0} s" : null);

    /// <summary>Whether the last write ended with an error of the disk. A stall or a lack of memory does not count.</summary>
    public bool HasFailed => _hasFailed;

    /// <summary>The progress of the restore at startup, or null before and after it.</summary>
    public string? Restoring
    {
        get => _restoring;
        set => _restoring = value;
    }

    /// <summary>The wall-clock time of the last write before this start, or null if there was none.</summary>
    public DateTime? LastHere { get; private set; }

    /// <summary>The clocks at the last flush before this start, as the journal recorded them; null if it was empty.</summary>
    public ClockMoment? LastFlush { get; set; }

    /// <summary>Whether the machine is known not to have restarted since <see cref="LastFlush"/>.</summary>
    public bool IsSameBoot => LastFlush is { } last && last.MachineRun != Guid.Empty && last.MachineRun == SiloClock.Of(time).Moment.MachineRun;

    /// <summary>The wall-clock time since <see cref="LastFlush"/>. Unlike file times, it survives copying the directory.</summary>
    public TimeSpan Age => TimeSpan.FromMilliseconds(LastFlush is { } last ? SiloClock.Of(time).Wall.UnixMs - last.UnixMs - last.WallAheadMs : 0);

    /// <summary>The maximum age of the writes that are not on disk yet.</summary>
    public TimeSpan Lag => Volatile.Read(ref _safeAt) is not 0 and var safeAt ? Stopwatch.GetElapsedTime(safeAt) : TimeSpan.Zero;

    /// <summary>The journal's counters, or null before the writer starts.</summary>
    public JournalCounts? Counts { get; set; }

    /// <summary>Measures how long persisted writes wait for the disk.</summary>
    public FlushMeter Flushes { get; } = new(() => time.NowMs);

    /// <summary>The disk space available to this process in bytes, or null if unknown.</summary>
    public long? FreeBytes => _room?.Free;

    /// <summary>The disk space used by the copies in bytes, or null if unknown.</summary>
    public long? UsedBytes => _room?.Used;

    /// <summary>The number of copies that need a new checkpoint because they are not on disk or the journal has fallen behind.</summary>
    public int CopiesMissing { get; set; }

    /// <summary>Records <see cref="LastHere"/>. Call this before anything is written.</summary>
    public void CheckHistory()
    {
        long? ticks = Poll(static path => new DirectoryInfo(path).EnumerateFiles().Select(static file => file.LastWriteTimeUtc.Ticks).DefaultIfEmpty().Max());
        LastHere = ticks > 0 ? new DateTime(ticks.Value, DateTimeKind.Utc) : null;
    }

    /// <summary>
    /// Refreshes the disk space periodically. Only the journal writer may call this, because it blocks on a stalled disk.
    /// </summary>
    /// <param name="archivedBytes">The size of the backlogs on disk, which have their own directory.</param>
    public void Poll(long archivedBytes = 0)
    {
        if (_room is not null && Stopwatch.GetElapsedTime(_polledAt) < PollPeriod)
            return;
        _room = new Room(
            Poll(DiskSpace.FreeBytes),
            Poll(static path => new DirectoryInfo(path).EnumerateFiles().Sum(static file => file.Length)) + archivedBytes);
        _polledAt = Stopwatch.GetTimestamp();
    }

    /// <summary>Records that all data as of a given time is on disk.</summary>
    /// <param name="at">The time, as a <see cref="Stopwatch"/> timestamp.</param>
    public void NoteSafe(long at) => Volatile.Write(ref _safeAt, at);

    /// <summary>Records that all data is on disk, so that there is no <see cref="Lag"/> until the next <see cref="NoteSafe"/>.</summary>
    public void NoteIdle() => Volatile.Write(ref _safeAt, 0);

    /// <summary>Reports a failed write.</summary>
    /// <param name="reason">The error.</param>
    /// <param name="isStarved">Whether the process lacked memory or file handles.</param>
    /// <returns>True if the disk was healthy before.</returns>
    public bool Failed(string reason, bool isStarved = false)
    {
        _hasFailed = !isStarved;
        bool isNew = _failure is null;
        _failure = reason;
        events.OnFailed(reason);
        return isNew;
    }

    /// <summary>Reports a successful write.</summary>
    /// <returns>True if the disk was failing before.</returns>
    public bool Works()
    {
        bool wasBroken = _failure is not null;
        _failure = null;
        _hasFailed = false;
        events.OnWritten();
        return wasBroken;
    }

    private long? Poll(Func<string, long?> at)
    {
        try
        {
            return Folder is null ? null : at(Folder);
        }
        catch (Exception unknown) when (unknown is IOException or UnauthorizedAccessException or ArgumentException)
        {
            return null;
        }
    }

    private sealed record Room(long? Free, long? Used);
}
