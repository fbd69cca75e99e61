namespace Grid.Replication.Demotion;

/// <summary>Measures how long persisted writes wait for this silo's disk. Flushes for which no write waits do not count.</summary>
/// <remarks>Thread-safe. One thread flushes, and only the first request for each flush writes to the meter.</remarks>
/// <param name="readMs">Returns the monotonic time.</param>
internal sealed class FlushMeter(Func<long> readMs)
{
    private const long None = long.MaxValue;

    private readonly Lock _lock = new();
    private long _queuedSinceMs = None;
    private long _flushingSinceMs = None;
    private long _totalMs;
    private int _flushes;

    /// <summary>Records that a write waits for the next flush.</summary>
    public void OnRequested()
    {
        if (Volatile.Read(ref _queuedSinceMs) == None)
            Interlocked.CompareExchange(ref _queuedSinceMs, readMs(), None);
    }

    public void OnFlushStarted()
    {
        lock (_lock)
            _flushingSinceMs = Interlocked.Exchange(ref _queuedSinceMs, None);
    }

    public void OnFlushEnded()
    {
        lock (_lock)
        {
            if (_flushingSinceMs == None)
                return;
            _totalMs += readMs() - _flushingSinceMs;
            _flushes++;
            _flushingSinceMs = None;
        }
    }

    /// <summary>Ends the window. Returns its mean wait, or else the age of a wait that continues, or null if no write has waited.</summary>
    public long? EndWindow()
    {
        lock (_lock)
        {
            long sinceMs = Math.Min(_flushingSinceMs, Volatile.Read(ref _queuedSinceMs));
            if (_flushes == 0)
                return sinceMs == None ? null : readMs() - sinceMs;
            long meanMs = _totalMs / _flushes;
            _totalMs = 0;
            _flushes = 0;
            return meanMs;
        }
    }
}
