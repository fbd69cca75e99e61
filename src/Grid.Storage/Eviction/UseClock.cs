namespace Grid.Storage.Eviction;

/// <summary>
/// Orders the uses of keys across all shards of a process, and approximately across processes. Its values are Unix milliseconds with a
/// counter in the low bits, so that they also increase within one millisecond.
/// </summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class UseClock
{
    private const int CounterBits = 14;

    private long _now;

    /// <summary>The latest value.</summary>
    public long Now => Volatile.Read(ref _now);

    /// <summary>Converts a value or a difference of values to milliseconds.</summary>
    public static long ToMs(long value) => value >> CounterBits;

    /// <summary>Moves the clock forward to a Unix time. An earlier time has no effect.</summary>
    public void AdvanceTo(long unixMs)
    {
        long target = unixMs << CounterBits;
        for (long now = Now; now < target; now = Now)
            Interlocked.CompareExchange(ref _now, target, now);
    }

    /// <summary>Returns a value above all earlier ones.</summary>
    public long Next() => Interlocked.Increment(ref _now);
}
