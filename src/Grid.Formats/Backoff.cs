namespace Grid.Formats;

/// <summary>A retry policy: a delay that doubles with each consecutive failure, up to a limit.</summary>
/// <remarks>Immutable. The caller counts the failures and supplies any randomness, so that state machines stay deterministic.</remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly struct Backoff
{
    private readonly TimeSpan _first;

    /// <summary>Creates a policy.</summary>
    /// <param name="first">The delay after the first failure.</param>
    /// <param name="max">The limit of the delay.</param>
    /// <exception cref="ArgumentOutOfRangeException">A delay is negative.</exception>
    public Backoff(TimeSpan first, TimeSpan max)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(first, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfLessThan(max, TimeSpan.Zero);
        _first = first;
        Max = max;
    }

    /// <summary>The limit of the delay.</summary>
    public TimeSpan Max { get; }

    /// <inheritdoc cref="Backoff(TimeSpan, TimeSpan)"/>
    public static Backoff FromMilliseconds(long first, long max) => new(TimeSpan.FromMilliseconds(first), TimeSpan.FromMilliseconds(max));

    /// <summary>Returns the delay before the next attempt.</summary>
    /// <param name="failures">The number of consecutive failures so far, at least 1.</param>
    /// <param name="jitter">
    /// A number from 0 to 1, which selects 50% to 100% of the delay. A random one separates the retries of callers that failed together.
    /// </param>
    /// <exception cref="ArgumentOutOfRangeException"><paramref name="failures"/> is less than 1.</exception>
    public TimeSpan GetDelay(int failures, double jitter = 1)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(failures, 1);
        double ticks = Math.Min(Math.ScaleB(_first.Ticks, failures - 1), Max.Ticks);
        return TimeSpan.FromTicks((long)(ticks * (0.5 + (jitter / 2))));
    }

    /// <summary>Returns the delay before the next attempt in whole milliseconds.</summary>
    /// <inheritdoc cref="GetDelay"/>
    public long GetDelayMs(int failures, double jitter = 1) => GetDelay(failures, jitter).Ticks / TimeSpan.TicksPerMillisecond;
}
