namespace Grid.Replication.Suspension;

/// <summary>Measures for how long a silo has been reading the metadata store without an interruption.</summary>
/// <remarks>
/// Thread-safe. It starts again after an interruption instead of continuing, because silos recover from an outage at different times.
/// </remarks>
internal sealed class QuorumClock
{
    /// <summary>The longest time between two successful reads that is no interruption. One read may take this long.</summary>
    public const int MaxGapMs = 5000;

    private readonly Lock _lock = new();
    private long _sinceMs;
    private long _readAtMs = long.MinValue / 2;

    /// <summary>Records a successful read.</summary>
    public void OnRead(long nowMs)
    {
        lock (_lock)
        {
            if (nowMs - _readAtMs > MaxGapMs)
                _sinceMs = nowMs;
            _readAtMs = nowMs;
        }
    }

    /// <summary>Returns the time from the first to the last read of the current series, or 0 if it has ended.</summary>
    public long ElapsedMs(long nowMs)
    {
        lock (_lock)
            return nowMs - _readAtMs > MaxGapMs ? 0 : _readAtMs - _sinceMs;
    }
}
