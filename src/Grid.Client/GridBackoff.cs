namespace Grid.Client;

/// <summary>Computes the delays between retries: exponential backoff with jitter.</summary>
/// <remarks>Thread-safe. The jitter separates the retries of callers that failed together.</remarks>
public static class GridBackoff
{
    /// <summary>Returns the delay before a retry, which is a random 50% to 100% of the nominal delay.</summary>
    /// <param name="failures">The number of consecutive failures so far, at least 1.</param>
    /// <param name="first">The nominal delay after the first failure. It doubles with each further failure.</param>
    /// <param name="max">The limit of the nominal delay.</param>
    /// <exception cref="ArgumentOutOfRangeException"><paramref name="failures"/> is less than 1, or a delay is negative.</exception>
    public static TimeSpan GetDelay(int failures, TimeSpan first, TimeSpan max) =>
        GetDelay(failures, first, max, Random.Shared.NextDouble());

    /// <summary>Returns the delay for a given random number from 0 to 1.</summary>
    internal static TimeSpan GetDelay(int failures, TimeSpan first, TimeSpan max, double jitter)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(failures, 1);
        ArgumentOutOfRangeException.ThrowIfLessThan(first, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfLessThan(max, TimeSpan.Zero);
        double nominalTicks = Math.Min(Math.ScaleB(first.Ticks, failures - 1), max.Ticks);
        return TimeSpan.FromTicks((long)(nominalTicks * (0.5 + (jitter / 2))));
    }
}
