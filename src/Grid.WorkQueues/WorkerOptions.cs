namespace Grid.WorkQueues;

/// <summary>Options for a worker.</summary>
public sealed record WorkerOptions
{
    private static readonly TimeSpan Day = TimeSpan.FromDays(1);

    /// <summary>The maximum number of jobs that the worker holds and runs at a time, from 1 to 10,000. The default is 10.</summary>
    public int MaxConcurrency { get; init; } = 10;

    /// <summary>The number of attempts after which a job becomes a dead letter, at least 1. The default is 10.</summary>
    public int MaxAttempts { get; init; } = 10;

    /// <summary>
    /// The delay before the first retry, from zero to <see cref="MaxRetryDelay"/>. The default is 1 s. It doubles with each attempt, and
    /// is shortened at random by up to half.
    /// </summary>
    public TimeSpan RetryDelay { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>The maximum delay before a retry, at most 1 day. The default is 5 minutes.</summary>
    public TimeSpan MaxRetryDelay { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>
    /// The time without a renewal after which the worker loses its jobs to other workers, from 1 s to 1 day. The default is 30 s. The
    /// worker renews three times in this period, so it does not limit the duration of a job.
    /// </summary>
    public TimeSpan VisibilityTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>The time after which an attempt is canceled and fails, from 1 ms to 1 day, or null (the default) for no limit.</summary>
    public TimeSpan? JobTimeout { get; init; }

    /// <summary>
    /// The time for which a stopping worker lets its jobs finish before it cancels them, from zero to 1 day. The default is 20 s. Keep
    /// it at least 5 s below the host's shutdown timeout.
    /// </summary>
    public TimeSpan ShutdownTimeout { get; init; } = TimeSpan.FromSeconds(20);

    /// <summary>
    /// The age up to which a job that this worker cannot deserialize waits for a newer worker without using attempts, from zero to 30 days.
    /// The default is 15 minutes. An older one becomes a dead letter.
    /// </summary>
    public TimeSpan UnreadableJobTimeout { get; init; } = TimeSpan.FromMinutes(15);

    internal void Validate()
    {
        CheckRange(MaxConcurrency, 1, 10_000, nameof(MaxConcurrency));
        CheckRange(MaxAttempts, 1, int.MaxValue, nameof(MaxAttempts));
        CheckRange(MaxRetryDelay, TimeSpan.Zero, Day, nameof(MaxRetryDelay));
        CheckRange(RetryDelay, TimeSpan.Zero, MaxRetryDelay, nameof(RetryDelay));
        CheckRange(VisibilityTimeout, TimeSpan.FromSeconds(1), Day, nameof(VisibilityTimeout));
        CheckRange(JobTimeout ?? Day, TimeSpan.FromMilliseconds(1), Day, nameof(JobTimeout));
        CheckRange(UnreadableJobTimeout, TimeSpan.Zero, 30 * Day, nameof(UnreadableJobTimeout));
        CheckRange(ShutdownTimeout, TimeSpan.Zero, Day, nameof(ShutdownTimeout));
    }

    private static void CheckRange<T>(T value, T min, T max, string name)
        where T : IComparable<T>
    {
        if (value.CompareTo(min) < 0 || value.CompareTo(max) > 0)
            throw new ArgumentOutOfRangeException(name, value, $"{nameof(WorkerOptions)}.{name} must be from {min} to {max}.");
    }
}
