namespace Grid.Replication.Time;

/// <summary>
/// Selects the ticks on which a resting copy does its upkeep: work without a deadline, such as trimming the backlog. It rarely finds
/// anything, but its checks miss the CPU's caches. The shards take turns, so that each round of ticks has an equal share.
/// </summary>
/// <remarks>This is a mutable struct, so keep it in a field that is not read-only.</remarks>
internal struct UpkeepSchedule(int shard)
{
    /// <summary>The interval of a resting copy's upkeep.</summary>
    public const int PeriodMs = 4 * Ticks.RestMs;

    private long _lastPeriod = long.MinValue;

    /// <summary>Returns true for the first call in each period.</summary>
    public bool TakeTurn(Instant now)
    {
        long period = (now.MonotonicMs + ((long)shard * Ticks.RestMs)) / PeriodMs;
        bool isFirst = period != _lastPeriod;
        _lastPeriod = period;
        return isFirst;
    }
}
