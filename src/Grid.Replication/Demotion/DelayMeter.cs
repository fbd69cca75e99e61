namespace Grid.Replication.Demotion;

/// <summary>Keeps the longest round trip to one peer in the current window.</summary>
/// <remarks>Thread-safe. Most calls only read, so the threads that replicate can share a meter.</remarks>
internal sealed class DelayMeter
{
    private const long None = -1;

    private long _longestMs = None;

    public void Record(long roundTripMs)
    {
        long longestMs = Volatile.Read(ref _longestMs);
        while (roundTripMs > longestMs)
            longestMs = Interlocked.CompareExchange(ref _longestMs, roundTripMs, longestMs);
    }

    /// <summary>Ends the window, and returns its longest round trip, or null if the peer has not responded.</summary>
    public long? EndWindow() => Interlocked.Exchange(ref _longestMs, None) is not None and var longestMs ? longestMs : null;
}
