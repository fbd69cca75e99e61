using Grid.Storage;

namespace Grid.Replication.Log;

/// <summary>
/// Releases a copy's backlog after most of its data was cleared, deleted or expired. That backlog holds values that no longer exist, and a
/// replica, a backup or another region gets the remaining data faster by a sync.
/// </summary>
/// <remarks>
/// The mutations are dropped one period after the shrinking was noticed, so that every connected watcher receives them. A reader that is
/// behind keeps its unread mutations for as long as it reads at least once per period. Not thread-safe.
/// </remarks>
internal sealed class ObsoleteBacklog
{
    /// <summary>The time between two checks, in milliseconds.</summary>
    public const int PeriodMs = 15_000;

    /// <summary>The data must shrink to 1/N of its peak.</summary>
    private const int RemainingPart = 4;

    /// <summary>Smaller changes are ordinary, as in a queue that is drained.</summary>
    private const long MinRemovedBytes = 128 << 10;

    private long _checkAtMs = long.MinValue;
    private long _peakBytes;
    private long _lastObsolete;

    /// <summary>Samples the size of the data, and returns the last offset that can be dropped now, or 0 if there is none.</summary>
    /// <param name="nowMs">The time on the silo's monotonic clock.</param>
    /// <param name="log">The copy's log.</param>
    /// <param name="store">The copy's data.</param>
    /// <param name="applied">The last offset that is committed and applied.</param>
    public long Note(long nowMs, MutationLog log, ShardStore store, long applied)
    {
        long dataBytes = store.DataBytes;
        _peakBytes = Math.Max(_peakBytes, dataBytes);
        if (nowMs < _checkAtMs)
            return 0;
        _checkAtMs = nowMs + PeriodMs;
        long droppable = Math.Min(_lastObsolete, log.Readers.TakeOldestRead() - 1);
        if (dataBytes * RemainingPart <= _peakBytes && _peakBytes - dataBytes >= MinRemovedBytes)
        {
            _lastObsolete = applied;
            _peakBytes = dataBytes;
            log.EndChunk();
        }

        return Math.Min(droppable, applied);
    }
}
