namespace Grid.Transport.Sockets;

/// <summary>Measures whether the machine has CPU time to spare. Not thread-safe.</summary>
/// <param name="readIdleTime">Returns the total idle time of the machine's CPUs, or null if it is unknown, which counts as idle.</param>
internal sealed class IdleCpuMeter(Func<TimeSpan?> readIdleTime)
{
    /// <summary>The kernel reports idle time in steps of 10 ms, so a shorter measurement would be too coarse.</summary>
    public static readonly TimeSpan Period = TimeSpan.FromMilliseconds(250);

    private const double MinIdleCpus = 0.5;

    private (TimeSpan At, TimeSpan IdleTime)? _start;

    /// <summary>Starts a measurement, or ends one that is long enough and starts the next.</summary>
    /// <param name="now">The current time on any monotonic clock.</param>
    /// <returns>Whether half a CPU was idle, or null if no measurement has ended.</returns>
    public bool? Measure(TimeSpan now)
    {
        (TimeSpan At, TimeSpan IdleTime)? start = _start;
        if (now - start?.At < Period)
            return null;
        TimeSpan? idleTime = readIdleTime();
        _start = (now, idleTime.GetValueOrDefault());
        if (idleTime is null)
            return true;
        return start is { } earlier ? (idleTime - earlier.IdleTime) / (now - earlier.At) >= MinIdleCpus : null;
    }

    /// <summary>Discards the current measurement.</summary>
    public void Stop() => _start = null;
}
