namespace Grid.Transport.Sockets;

/// <summary>Decides how many socket loops a silo uses.</summary>
/// <remarks>
/// Fewer loops are more efficient: each wakes for more sockets, its writes share more messages, and it finds fewer shards locked. The
/// count therefore doubles only when a loop is nearly saturated and the machine has CPU time to spare. It halves after a second in which
/// half of the loops would have sufficed. Not thread-safe.
/// </remarks>
/// <param name="maxLoops">The highest count.</param>
/// <param name="readIdleTime">Returns the total idle time of the machine's CPUs, or null if it is unknown, which counts as idle.</param>
internal sealed class LoopCount(int maxLoops, Func<TimeSpan?> readIdleTime)
{
    private const double HighLoad = 0.7;
    private const double LowLoad = 0.25;
    private const double MinIdleCpus = 0.5;
    private static readonly TimeSpan ShrinkDelay = TimeSpan.FromSeconds(1);

    /// <summary>The kernel reports idle time in steps of 10 ms, so a shorter measurement would be too coarse.</summary>
    private static readonly TimeSpan IdlePeriod = TimeSpan.FromMilliseconds(250);

    private TimeSpan _neededAt;

    /// <summary>The start of the measurement of idle time, which runs only while a loop is nearly saturated.</summary>
    private (TimeSpan At, TimeSpan IdleTime)? _idleStart;

    /// <summary>Returns the number of loops to use.</summary>
    /// <param name="loads">The load of each loop that is in use, as a share of one CPU.</param>
    /// <param name="now">The current time on any monotonic clock.</param>
    public int Next(ReadOnlySpan<double> loads, TimeSpan now)
    {
        double total = 0;
        double highest = 0;
        foreach (double load in loads)
        {
            total += load;
            highest = Math.Max(highest, load);
        }

        bool wantsMore = highest >= HighLoad && loads.Length < maxLoops;
        if (!wantsMore)
            _idleStart = null;
        if (total >= LowLoad * loads.Length || highest >= HighLoad)
        {
            _neededAt = now;
            return wantsMore && HasIdleCpu(now) ? Math.Min(2 * loads.Length, maxLoops) : loads.Length;
        }

        if (now - _neededAt < ShrinkDelay)
            return loads.Length;
        _neededAt = now;
        return (loads.Length + 1) / 2;
    }

    /// <summary>Returns true if a measurement has just ended with enough idle time. It then starts the next one.</summary>
    private bool HasIdleCpu(TimeSpan now)
    {
        (TimeSpan At, TimeSpan IdleTime)? start = _idleStart;
        if (now - start?.At < IdlePeriod)
            return false;
        if (readIdleTime() is not { } idleTime)
            return true;
        _idleStart = (now, idleTime);
        return start is { } earlier && (idleTime - earlier.IdleTime) / (now - earlier.At) >= MinIdleCpus;
    }
}
