namespace Grid.Transport.Sockets;

/// <summary>Decides how many socket loops a silo uses.</summary>
/// <remarks>
/// Fewer loops are more efficient: each wakes for more sockets, its writes share more messages, and it finds fewer shards locked. The
/// count therefore doubles only when a loop is nearly saturated and the machine has CPU time to spare. It halves after a second of light
/// load, or when the machine has none to spare and half of the loops could get nearly as much. Idle loops cost nothing, so they are kept
/// for the next burst. Not thread-safe.
/// </remarks>
/// <param name="maxLoops">The highest count.</param>
/// <param name="readIdleTime">See <see cref="IdleCpuMeter"/>.</param>
internal sealed class LoopCount(int maxLoops, Func<TimeSpan?> readIdleTime)
{
    private const double HighLoad = 0.7;
    private const double LowLoad = 0.25;
    private const double IdleLoad = 0.01;

    /// <summary>
    /// The share of one CPU that a merge saves. It was measured with two loops. More loops are not assumed to save more, because a merge
    /// that overloads them costs throughput.
    /// </summary>
    private const double MergeSaving = 0.2;

    private static readonly TimeSpan ShrinkDelay = TimeSpan.FromSeconds(1);

    /// <summary>Runs only while its result could change the count.</summary>
    private readonly IdleCpuMeter _idle = new(readIdleTime);
    private TimeSpan _neededAt;
    private TimeSpan _measuredAt;

    /// <summary>Returns the number of loops to use.</summary>
    /// <param name="loads">The load of each loop that is in use, as a share of one CPU.</param>
    /// <param name="now">The current time on any monotonic clock.</param>
    /// <param name="sockets">The number of sockets. It limits only new loops, because clients may be reconnecting.</param>
    public int Next(ReadOnlySpan<double> loads, TimeSpan now, int sockets)
    {
        double total = 0;
        double highest = 0;
        foreach (double load in loads)
        {
            total += load;
            highest = Math.Max(highest, load);
        }

        // Loops that have slept report that only when they wake, together with the end of the last burst.
        bool wasIdle = total < IdleLoad || now - _measuredAt > ShrinkDelay;
        bool isLight = total < LowLoad * loads.Length && highest < HighLoad;
        _measuredAt = now;
        if (wasIdle || !isLight)
            _neededAt = now;

        int more = Math.Min(2 * loads.Length, Math.Min(maxLoops, sockets));
        int fewer = (loads.Length + 1) / 2;
        bool wantsMore = highest >= HighLoad && more > loads.Length;
        bool canMerge = !isLight && total - MergeSaving < loads.Length / 2.0 && fewer < loads.Length;
        if (wantsMore || canMerge)
        {
            return _idle.Measure(now) switch
            {
                true when wantsMore => more,
                false when canMerge => fewer,
                _ => loads.Length,
            };
        }

        _idle.Stop();
        if (now - _neededAt < ShrinkDelay)
            return loads.Length;
        _neededAt = now;
        return fewer;
    }
}
