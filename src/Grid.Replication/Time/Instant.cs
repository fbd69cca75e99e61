namespace Grid.Replication.Time;

/// <summary>The current time, passed in by the caller because the state machines never read a clock.</summary>
/// <param name="MonotonicMs">Milliseconds on a monotonic clock that includes suspension. Used for timeouts.</param>
/// <param name="UnixMs">Unix milliseconds on a clock that does not jump (<see cref="GridTime"/>). Used for expiry.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct Instant(long MonotonicMs, long UnixMs)
{
    /// <summary>
    /// How far the wall clock is ahead of <see cref="UnixMs"/>, in milliseconds. It is 0 unless the wall clock was recently adjusted, and
    /// converts times that enter or leave the grid.
    /// </summary>
    public long WallAheadMs { get; init; }

    /// <summary>
    /// The monotonic time at which the silo last found that its monotonic clock may have missed a pause, or 0 if it never has.
    /// </summary>
    internal long GapAtMs { get; init; }

    /// <summary>Returns whether the clock has no known gap since a time. Otherwise, a lease that counts from then may have ended.</summary>
    internal bool HasNoGapSince(long monotonicMs) => GapAtMs == 0 || monotonicMs > GapAtMs;

    /// <summary>Converts a wall clock time to the clock of <see cref="UnixMs"/>. The value 0 (never) is preserved.</summary>
    public long FromWall(long unixMs) => unixMs == 0 ? 0 : Math.Max(1, unixMs - WallAheadMs);

    /// <summary>Converts a time on the clock of <see cref="UnixMs"/> to wall clock time. The value 0 (never) is preserved.</summary>
    public long ToWall(long unixMs) => unixMs == 0 ? 0 : Math.Max(1, unixMs + WallAheadMs);
}
