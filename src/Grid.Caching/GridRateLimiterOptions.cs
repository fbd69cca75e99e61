using Grid.Client.Commands;

namespace Grid.Caching;

/// <summary>The algorithm and the limits of a <see cref="GridRateLimiter"/>. All processes that share a key must use the same values.</summary>
/// <remarks>Instances are immutable. Periods are rounded up to milliseconds and measured on the clock of the shard's primary.</remarks>
public sealed record GridRateLimiterOptions
{
    private const int MaxSegments = 1000;

    private static readonly TimeSpan MaxPeriod = TimeSpan.FromDays(366);

    private GridRateLimiterOptions(RateLimitCommand command) => Command = command;

    /// <summary>Gets the maximum number of permits that are available at one time.</summary>
    public int PermitLimit => Command.Limit;

    /// <summary>Gets how long an acquisition may wait for permits, up to 1 day. With the default of zero, it is denied immediately.</summary>
    public TimeSpan MaxWait
    {
        get;
        init => field = value >= TimeSpan.Zero && value <= TimeSpan.FromDays(1)
            ? value
            : throw new ArgumentOutOfRangeException(nameof(MaxWait), value, "The maximum wait must be 0 to 1 day.");
    }

    /// <summary>
    /// Gets whether an acquisition succeeds when the grid is unavailable, is overloaded or times out. By default, it throws the
    /// <see cref="Client.GridException"/>. Once a request has timed out, acquisitions wait at most 250 ms until the shard responds again.
    /// </summary>
    public bool AllowWhenUnavailable { get; init; }

    internal RateLimitCommand Command { get; }

    /// <summary>
    /// Returns options for a limiter that restores all permits when a window ends. A window starts with its first permit.
    /// </summary>
    /// <param name="permitLimit">The number of permits in a window, at least 1.</param>
    /// <param name="window">The length of a window, from 1 ms to 366 days.</param>
    public static GridRateLimiterOptions FixedWindow(int permitLimit, TimeSpan window) =>
        SlidingWindow(permitLimit, window, 1);

    /// <summary>
    /// Returns options for a limiter whose window moves segment by segment, and restores the permits of the segment that leaves it.
    /// </summary>
    /// <param name="permitLimit">The number of permits in a window, at least 1.</param>
    /// <param name="window">The length of a window, from 1 ms to 366 days.</param>
    /// <param name="segmentsPerWindow">The number of segments, from 1 to 1,000.</param>
    public static GridRateLimiterOptions SlidingWindow(int permitLimit, TimeSpan window, int segmentsPerWindow)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(permitLimit);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(segmentsPerWindow);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(segmentsPerWindow, MaxSegments);
        long segmentMs = (Milliseconds(window, nameof(window)) + segmentsPerWindow - 1) / segmentsPerWindow;
        return new(new RateLimitCommand(IsTokenBucket: false, permitLimit, segmentMs, segmentsPerWindow));
    }

    /// <summary>Returns options for a limiter that starts full and gains tokens at a steady rate.</summary>
    /// <param name="tokenLimit">The capacity of the bucket, at least 1.</param>
    /// <param name="tokensPerPeriod">The number of tokens that each period adds, at least 1.</param>
    /// <param name="replenishmentPeriod">The period, from 1 ms to 366 days.</param>
    public static GridRateLimiterOptions TokenBucket(int tokenLimit, int tokensPerPeriod, TimeSpan replenishmentPeriod)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(tokenLimit);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(tokensPerPeriod);
        long periodMs = Milliseconds(replenishmentPeriod, nameof(replenishmentPeriod));
        return new(new RateLimitCommand(IsTokenBucket: true, tokenLimit, periodMs, tokensPerPeriod));
    }

    private static long Milliseconds(TimeSpan period, string name) => period >= TimeSpan.FromMilliseconds(1) && period <= MaxPeriod
        ? (long)Math.Ceiling(period.TotalMilliseconds)
        : throw new ArgumentOutOfRangeException(name, period, "The period must be 1 ms to 366 days.");
}
