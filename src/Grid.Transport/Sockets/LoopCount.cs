namespace Grid.Transport.Sockets;

/// <summary>Decides how many socket loops a silo uses.</summary>
/// <remarks>
/// Fewer loops are more efficient: each wakes for more sockets, its writes share more messages, and it finds fewer shards locked. The
/// count therefore doubles only when a loop is nearly saturated and the machine has CPU time to spare. It halves after a second in which
/// half of the loops would have sufficed. Not thread-safe.
/// </remarks>
/// <param name="maxLoops">The highest count.</param>
/// <param name="readIdleTime">See <see cref="IdleCpuMeter"/>.</param>
internal sealed class LoopCount(int maxLoops, Func<TimeSpan?> readIdleTime)
{
    private const double HighLoad = 0.7;
    private const double LowLoad = 0.25;
    private static readonly TimeSpan ShrinkDelay = TimeSpan.FromSeconds(1);

    /// <summary>Runs only while a loop is nearly saturated.</summary>
    private readonly IdleCpuMeter _idle = new(readIdleTime);
    private TimeSpan _neededAt;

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
            _idle.Stop();
        if (total >= LowLoad * loads.Length || highest >= HighLoad)
        {
            _neededAt = now;
            return wantsMore && _idle.Measure(now) is true ? Math.Min(2 * loads.Length, maxLoops) : loads.Length;
        }

        if (now - _neededAt < ShrinkDelay)
            return loads.Length;
        _neededAt = now;
        return (loads.Length + 1) / 2;
    }
}
