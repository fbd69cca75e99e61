namespace Grid.Replication.Demotion;

/// <summary>The measurements of a peer or a disk in one window.</summary>
/// <param name="DelayMs">The delay that is compared with that of the other peers or disks.</param>
/// <param name="LostMs">The time during which at least one late call was waiting. A pause counts in the window in which it ends.</param>
internal readonly record struct DelayWindow(long DelayMs, long LostMs);

/// <summary>Measures the longest call to one peer or disk in the current window, and the time that its callers have lost.</summary>
/// <remarks>Thread-safe. Most calls only read, so the threads that replicate can share a meter.</remarks>
/// <param name="readMs">Returns the monotonic time. Only late calls read it.</param>
internal sealed class DelayMeter(Func<long> readMs)
{
    private const long None = -1;

    private readonly Lock _lock = new();
    private long _longestMs = None;
    private long _lostMs;

    // The latest stretch of lost time, and the end of the one before it.
    private long _lostSinceMs;
    private long _lostUntilMs = long.MinValue;
    private long _previousEndMs;

    /// <summary>The duration from which a call is late.</summary>
    public long LateMs
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    } = long.MaxValue;

    /// <summary>Records a call that has just ended.</summary>
    /// <param name="durationMs">Its duration.</param>
    /// <param name="samplePeriodMs">For a heartbeat, its period: it stands for all calls that could have been made in that time.</param>
    public void Record(long durationMs, long samplePeriodMs = 0)
    {
        if (durationMs >= LateMs)
        {
            lock (_lock)
            {
                AddLoss(Math.Max(durationMs, samplePeriodMs));
                RaiseLongest(durationMs);
            }
        }
        else
        {
            RaiseLongest(durationMs);
        }
    }

    /// <summary>Ends the window. Returns null if no call has ended in it.</summary>
    public DelayWindow? EndWindow()
    {
        lock (_lock)
        {
            DelayWindow window = new(Interlocked.Exchange(ref _longestMs, None), _lostMs);
            _lostMs = 0;
            return window.DelayMs == None ? null : window;
        }
    }

    /// <summary>Counts overlapping calls once. After a pause, they can end in any order.</summary>
    private void AddLoss(long durationMs)
    {
        long nowMs = readMs();
        long beganMs = nowMs - durationMs;
        if (beganMs > _lostUntilMs)
        {
            _previousEndMs = _lostUntilMs;
            _lostSinceMs = beganMs;
            _lostUntilMs = beganMs;
        }

        long sinceMs = Math.Clamp(beganMs, _previousEndMs, _lostSinceMs);
        _lostMs += (_lostSinceMs - sinceMs) + (nowMs - _lostUntilMs);
        _lostSinceMs = sinceMs;
        _lostUntilMs = nowMs;
    }

    private void RaiseLongest(long durationMs)
    {
        long longestMs = Volatile.Read(ref _longestMs);
        while (durationMs > longestMs)
            longestMs = Interlocked.CompareExchange(ref _longestMs, durationMs, longestMs);
    }
}
