namespace Grid.Replication.Demotion;

/// <summary>Measures how long persisted writes wait for this silo's disk. Flushes for which no write waits do not count.</summary>
/// <remarks>Thread-safe. One thread flushes, and only the first request for each flush writes to the meter.</remarks>
/// <param name="readMs">Returns the monotonic time.</param>
internal sealed class FlushMeter(Func<long> readMs)
{
    private const long None = long.MaxValue;

    private readonly Lock _lock = new();
    private readonly DelayMeter _waits = new(readMs);
    private long _queuedSinceMs = None;
    private long _flushingSinceMs = None;
    private long _totalMs;
    private double _totalOfSquares;
    private bool _hasFlushed;

    /// <inheritdoc cref="DelayMeter.LateMs"/>
    public long LateMs
    {
        get => _waits.LateMs;
        set => _waits.LateMs = value;
    }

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
            RecordWait(readMs() - _flushingSinceMs);
            _hasFlushed = true;
            _flushingSinceMs = None;
        }
    }

    /// <summary>Ends the window, and returns null if no write has waited. Without a flush, a wait that continues counts.</summary>
    /// <remarks>The delay weights each wait by its length, because many fast flushes would otherwise hide a stall.</remarks>
    public DelayWindow? EndWindow()
    {
        lock (_lock)
        {
            long sinceMs = Math.Min(_flushingSinceMs, Volatile.Read(ref _queuedSinceMs));
            if (!_hasFlushed && sinceMs != None)
                RecordWait(readMs() - sinceMs);
            long delayMs = (long)(_totalOfSquares / Math.Max(_totalMs, 1));
            _totalMs = 0;
            _totalOfSquares = 0;
            _hasFlushed = false;
            return _waits.EndWindow() is { } window ? window with { DelayMs = delayMs } : null;
        }
    }

    private void RecordWait(long waitMs)
    {
        _waits.Record(waitMs);
        _totalMs += waitMs;
        _totalOfSquares += (double)waitMs * waitMs;
    }
}
