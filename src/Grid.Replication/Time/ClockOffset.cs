namespace Grid.Replication.Time;

/// <summary>Tracks how far another clock is ahead of the monotonic clock, to detect time that the monotonic clock has missed.</summary>
/// <remarks>
/// A reading gives a range for the offset, because it is taken between two readings of the monotonic clock. A slow reading therefore never
/// counts as a gap. A forward step of the other clock does, which only costs a renewal of the leases. Reads no clock; not thread-safe.
/// </remarks>
internal sealed class ClockOffset
{
    /// <summary>A shorter gap is within a lease's margin for drift.</summary>
    public const int ToleranceMs = 15;

    private const long Unknown = long.MaxValue;

    /// <summary>The highest offset that agrees with the readings since the last gap.</summary>
    public long MaxOffsetMs { get; private set; } = Unknown;

    /// <summary>Records a reading, and returns whether the other clock has gained on the monotonic clock.</summary>
    /// <param name="beforeMs">The monotonic time before the reading.</param>
    /// <param name="otherMs">The reading of the other clock.</param>
    /// <param name="afterMs">The monotonic time after the reading.</param>
    /// <param name="maxDriftMs">How much the other clock can have gained by drift since the previous reading.</param>
    public bool ShowsGap(long beforeMs, long otherMs, long afterMs, long maxDriftMs = 0)
    {
        long expectedMs = MaxOffsetMs == Unknown ? Unknown : MaxOffsetMs + maxDriftMs;
        bool isGap = otherMs - afterMs - ToleranceMs > expectedMs;
        MaxOffsetMs = isGap ? otherMs - beforeMs : Math.Min(expectedMs, otherMs - beforeMs);
        return isGap;
    }
}
