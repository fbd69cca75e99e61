using Grid.Formats;

namespace Grid.Replication.Disk;

/// <summary>
/// Decides when to compact a journal: when its files are much larger than the data, and writes would not fill them again at once. The
/// decision depends only on the current sizes and load, so a silo that restarts before it has compacted does so afterward.
/// </summary>
/// <remarks>Not thread-safe.</remarks>
internal sealed class CompactionSchedule
{
    /// <summary>The time between two checks, in milliseconds.</summary>
    public const int PeriodMs = 10_000;

    /// <summary>The files must be N times as large as the data, so that a compaction writes far less than it frees.</summary>
    private const int WasteFactor = 4;

    private const long MinWasteBytes = 4 << 20;

    /// <summary>The writes of the last period must be less than 1/N of the files. Under more load, the size limits apply instead.</summary>
    private const int WrittenPart = 32;

    /// <summary>From this many requests in a period, a compaction would take CPU time that clients need, so it is postponed.</summary>
    private const long BusyRequests = 10_000;

    /// <summary>The number of periods after which a silo compacts although it is busy with reads.</summary>
    private const int MaxPostponements = 30;

    private static readonly Backoff Backoff = Backoff.FromMilliseconds(2 * PeriodMs, 3_600_000);

    private long? _checkedAtMs;
    private long _writtenBefore;
    private long _requestsBefore;
    private int _postponements;
    private long _storedAtCompaction;
    private long _compactedAtMs;
    private int _attempts;

    /// <summary>Returns whether it is time to call <see cref="ShouldCompact"/>.</summary>
    public bool IsDue(long nowMs) => nowMs - (_checkedAtMs ??= nowMs) >= PeriodMs;

    /// <summary>Returns whether to start a compaction now.</summary>
    /// <param name="nowMs">The time on the silo's monotonic clock.</param>
    /// <param name="storedBytes">The size of the journal's files.</param>
    /// <param name="writtenBytes">The bytes that the journal has written since it was opened.</param>
    /// <param name="dataBytes">The size of the keys and values in all copies.</param>
    /// <param name="requests">The requests that the silo has answered since it started.</param>
    public bool ShouldCompact(long nowMs, long storedBytes, long writtenBytes, long dataBytes, long requests = 0)
    {
        bool isServing = requests - _requestsBefore >= BusyRequests;
        bool isBusy = (writtenBytes - _writtenBefore) * WrittenPart > storedBytes;
        bool isWasteful = storedBytes >= (dataBytes * WasteFactor) + MinWasteBytes;
        _checkedAtMs = nowMs;
        _writtenBefore = writtenBytes;
        _requestsBefore = requests;
        if (!isWasteful || storedBytes * 2 <= _storedAtCompaction)
            _attempts = 0;
        if (isBusy || !isWasteful || (_attempts > 0 && nowMs - _compactedAtMs < Backoff.GetDelayMs(_attempts)))
            return false;
        if (isServing && ++_postponements <= MaxPostponements)
            return false;

        // A compaction can fail to free the files, for example if a corrupt copy pins them. Back off until one succeeds.
        _attempts++;
        _compactedAtMs = nowMs;
        _postponements = 0;
        _storedAtCompaction = storedBytes;
        return true;
    }
}
