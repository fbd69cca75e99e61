namespace Grid.DurableStreams;

/// <summary>The progress of a durable stream provider. It includes deliveries up to the last checkpoints, about 250 ms ago.</summary>
/// <param name="Lag">The number of undelivered events. One that waits for several subscriptions can count once for each.</param>
/// <param name="OldestAge">The time since the oldest undelivered event was published, or zero if there is none.</param>
/// <param name="DeadLetters">The number of dead letters.</param>
/// <param name="BacklogBytes">
/// The largest backlog of a stream plus the unread events of its partition. <see cref="DurableStreamOptions.MaxBacklogBytes"/> limits both.
/// </param>
public readonly record struct DurableStreamStatus(long Lag, TimeSpan OldestAge, long DeadLetters, long BacklogBytes)
{
    /// <summary>The highest ratio of a backlog to its limit. At 1, producers are refused.</summary>
    public double QuotaUsage { get; init; }

    /// <summary>The number of subscriptions whose events wait because the consumer has not resumed them.</summary>
    public long AbandonedSubscriptions { get; init; }

    /// <summary>The number of subscriptions that <see cref="DurableStreamOptions.AbandonedSubscriptionTimeout"/> has set aside.</summary>
    public long SetAsideSubscriptions { get; init; }
}
