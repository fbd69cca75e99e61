namespace Grid.Replication.Suspension;

/// <summary>
/// Measures how long each silo has left heartbeats unanswered. Time during which the local process was paused does not count, because the
/// responses may be waiting in its sockets.
/// </summary>
/// <remarks>Thread-safe. Bounded by the silos of the last round.</remarks>
internal sealed class SilenceClock
{
    private readonly Dictionary<string, long> _silentSinceMs = new(StringComparer.Ordinal);
    private readonly Lock _lock = new();

    /// <summary>The time for which this process has been running, up to the last round.</summary>
    private long _runningMs;
    private long _roundAtMs;
    private long _maxGapMs;

    /// <summary>Records a round of heartbeats. Call before sending them.</summary>
    /// <param name="silos">The receivers.</param>
    /// <param name="periodMs">The time until the next round.</param>
    /// <param name="nowMs">The current monotonic time.</param>
    public void OnRound(IReadOnlyCollection<string> silos, long periodMs, long nowMs)
    {
        lock (_lock)
        {
            _runningMs = RunningMs(nowMs);
            _roundAtMs = nowMs;
            _maxGapMs = periodMs + (periodMs / 2);
            foreach (string silo in silos)
                _silentSinceMs.TryAdd(silo, _runningMs);
            foreach (string silo in _silentSinceMs.Keys)
            {
                if (!silos.Contains(silo))
                    _silentSinceMs.Remove(silo);
            }
        }
    }

    /// <summary>Ends a silo's silence: it has responded, however late, or has ended its suspension.</summary>
    public void Reset(string silo)
    {
        lock (_lock)
            _silentSinceMs.Remove(silo);
    }

    /// <summary>Adds silence that another silo observed before this one sent its first heartbeat.</summary>
    public void Extend(string silo, long earlierMs)
    {
        lock (_lock)
        {
            if (_silentSinceMs.TryGetValue(silo, out long sinceMs))
                _silentSinceMs[silo] = sinceMs - earlierMs;
        }
    }

    /// <summary>Counts a silo as silent for at least the given time, until it responds.</summary>
    public void Raise(string silo, long silenceMs, long nowMs)
    {
        lock (_lock)
            _silentSinceMs[silo] = Math.Min(_silentSinceMs.GetValueOrDefault(silo, long.MaxValue), RunningMs(nowMs) - silenceMs);
    }

    /// <summary>Returns whether a silo has not responded since the last round.</summary>
    public bool IsUnanswered(string silo)
    {
        lock (_lock)
            return _silentSinceMs.ContainsKey(silo);
    }

    /// <summary>Returns the time since the first heartbeat after the silo's last response, or 0 if none was sent.</summary>
    public long SilenceMs(string silo, long nowMs)
    {
        lock (_lock)
            return _silentSinceMs.TryGetValue(silo, out long sinceMs) ? RunningMs(nowMs) - sinceMs : 0;
    }

    /// <summary>Returns the longest silence of any silo.</summary>
    public long LongestMs(long nowMs)
    {
        lock (_lock)
        {
            long longestMs = 0;
            foreach (long sinceMs in _silentSinceMs.Values)
                longestMs = Math.Max(longestMs, RunningMs(nowMs) - sinceMs);
            return longestMs;
        }
    }

    private long RunningMs(long nowMs) => _runningMs + Math.Clamp(nowMs - _roundAtMs, 0, _maxGapMs);
}
