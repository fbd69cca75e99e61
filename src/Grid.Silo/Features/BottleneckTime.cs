namespace Grid.Silo.Features;

/// <summary>Adds up the busy time of whichever resource was the busiest between two readings. Thread-safe.</summary>
internal sealed class BottleneckTime
{
    private readonly Lock _lock = new();
    private TimeSpan[] _last = [];
    private TimeSpan _total;

    /// <summary>Takes a reading, and returns the sum so far.</summary>
    /// <param name="read">Returns the total busy time of each resource, always in the same order.</param>
    public TimeSpan Advance(Func<TimeSpan[]> read)
    {
        lock (_lock)
        {
            TimeSpan[] current = read();
            _total += current.Select((busy, index) => busy - _last.ElementAtOrDefault(index)).Max();
            _last = current;
            return _total;
        }
    }
}
