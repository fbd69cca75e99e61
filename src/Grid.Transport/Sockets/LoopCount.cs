namespace Grid.Transport.Sockets;

/// <summary>Decides how many socket loops a silo uses.</summary>
/// <remarks>
/// Fewer loops are more efficient: each wakes for more sockets, its writes share more messages, and it finds fewer shards locked. The
/// count therefore doubles only when a loop is nearly saturated. It halves after a second in which half of the loops would have sufficed.
/// Not thread-safe.
/// </remarks>
/// <param name="maxLoops">The highest count.</param>
internal sealed class LoopCount(int maxLoops)
{
    private const double HighLoad = 0.7;
    private const double LowLoad = 0.25;
    private static readonly TimeSpan ShrinkDelay = TimeSpan.FromSeconds(1);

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

        if (total >= LowLoad * loads.Length || highest >= HighLoad)
        {
            _neededAt = now;
            return highest >= HighLoad ? Math.Min(2 * loads.Length, maxLoops) : loads.Length;
        }

        if (now - _neededAt < ShrinkDelay)
            return loads.Length;
        _neededAt = now;
        return (loads.Length + 1) / 2;
    }
}
