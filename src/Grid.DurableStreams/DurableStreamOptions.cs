using Grid.Client;

namespace Grid.DurableStreams;

/// <summary>Options for a durable stream provider. Use the same values on every silo and client.</summary>
public sealed class DurableStreamOptions
{
    /// <summary>
    /// Gets or sets the number of logs over which the streams are spread, from 1 to 1,024. The default is 16. One silo delivers the events
    /// of a partition. The number is stored when the provider is first used, and cannot change.
    /// </summary>
    public int PartitionCount { get; set; } = 16;

    /// <summary>
    /// Gets or sets the durability of events, subscriptions, checkpoints and dead letters: <see cref="Durability.Replicated"/> or
    /// <see cref="Durability.Persisted"/>. The default is that of <see cref="GridClientOptions"/>, but at least replicated.
    /// </summary>
    public Durability Durability { get; set; } = Durability.Replicated;

    /// <summary>
    /// Gets or sets the number of failed attempts after which an event becomes a dead letter, at least 1. The default is 10. A call that
    /// fails because of an outage, a shutdown or back pressure is not an attempt.
    /// </summary>
    public int MaxAttempts { get; set; } = 10;

    /// <summary>
    /// Gets or sets the delay before the first retry, from zero to <see cref="MaxRetryDelay"/>. The default is 1 s. It doubles with each
    /// attempt, and is shortened at random by up to half.
    /// </summary>
    public TimeSpan RetryDelay { get; set; } = TimeSpan.FromSeconds(1);

    /// <summary>Gets or sets the maximum delay before a retry, at most 1 day. The default is 30 s.</summary>
    public TimeSpan MaxRetryDelay { get; set; } = TimeSpan.FromSeconds(30);

    /// <summary>Gets or sets the age after which delivered events are trimmed, from zero to 100 years. The default is 1 day.</summary>
    public TimeSpan RetentionTime { get; set; } = TimeSpan.FromDays(1);

    /// <summary>
    /// Gets or sets the size of a partition, in bytes, beyond which its oldest delivered events are trimmed. The default is 16 MiB. It can
    /// be at most half of <see cref="MaxBacklogBytes"/>, so that a subscriber can rewind without blocking producers.
    /// </summary>
    public long RetentionBytes { get; set; } = 16 << 20;

    /// <summary>
    /// Gets or sets the size of a stream from its oldest undelivered event on, in bytes, at which publishing throws
    /// <see cref="GridOverloadedException"/>. The default is 64 MiB, and the minimum is 1 KiB. The same limit applies to the
    /// events of a partition that no silo has read yet.
    /// </summary>
    public long MaxBacklogBytes { get; set; } = 64 << 20;

    /// <summary>
    /// Gets or sets the number of dead letters at which failing events are retried instead of becoming dead letters. The default is 10,000.
    /// With 0, a subscription never skips an event.
    /// </summary>
    public int MaxDeadLetters { get; set; } = 10_000;

    /// <summary>
    /// Gets or sets the age up to which an event that its consumer cannot deserialize waits for a deployment without using attempts, from
    /// zero to 100 years. The default is 15 minutes.
    /// </summary>
    public TimeSpan UnreadableEventTimeout { get; set; } = TimeSpan.FromMinutes(15);

    /// <summary>
    /// Gets or sets the time for which events wait for a grain to resume its explicit subscription, from zero to 100 years. After that
    /// time, or at half of <see cref="MaxBacklogBytes"/>, the subscription is set aside: it receives and retains no events until it is
    /// resumed or rewound, and ends after 7 days. With null (the default), each event uses its attempts and becomes a dead letter.
    /// </summary>
    public TimeSpan? AbandonedSubscriptionTimeout { get; set; }

    /// <exception cref="OrleansConfigurationException">An option is invalid.</exception>
    internal void Validate(string provider)
    {
        Check(PartitionCount, 1, 1024, nameof(PartitionCount));
        Check(MaxAttempts, 1, int.MaxValue, nameof(MaxAttempts));
        Check(MaxRetryDelay, TimeSpan.Zero, TimeSpan.FromDays(1), nameof(MaxRetryDelay));
        Check(RetryDelay, TimeSpan.Zero, MaxRetryDelay, nameof(RetryDelay));
        Check(RetentionTime, TimeSpan.Zero, GridLimits.TimeToLiveMax, nameof(RetentionTime));
        Check(MaxBacklogBytes, 1024, long.MaxValue, nameof(MaxBacklogBytes));
        Check(RetentionBytes, 0, MaxBacklogBytes / 2, $"{nameof(RetentionBytes)}, which is limited by {nameof(MaxBacklogBytes)},");
        Check(UnreadableEventTimeout, TimeSpan.Zero, GridLimits.TimeToLiveMax, nameof(UnreadableEventTimeout));
        Check(AbandonedSubscriptionTimeout ?? default, TimeSpan.Zero, GridLimits.TimeToLiveMax, nameof(AbandonedSubscriptionTimeout));
        Check(MaxDeadLetters, 0, int.MaxValue, nameof(MaxDeadLetters));
        if (Durability is not (Durability.Replicated or Durability.Persisted))
            throw Invalid($"{nameof(Durability)} must be Replicated or Persisted, so that a failover loses no event.");

        void Check<T>(T value, T min, T max, string name)
            where T : IComparable<T>
        {
            if (value.CompareTo(min) < 0 || value.CompareTo(max) > 0)
                throw Invalid($"{name} is {value}, but must be from {min} to {max}.");
        }

        OrleansConfigurationException Invalid(string problem) => new($"Durable streams '{provider}': {problem}");
    }
}
