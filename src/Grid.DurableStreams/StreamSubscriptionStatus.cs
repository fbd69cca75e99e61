namespace Grid.DurableStreams;

/// <summary>The progress of one subscription, as of its partition's last checkpoint.</summary>
public sealed record StreamSubscriptionStatus
{
    /// <summary>The subscription's ID, as in its handle.</summary>
    public required Guid Id { get; init; }

    /// <summary>The stream.</summary>
    public required StreamId StreamId { get; init; }

    /// <summary>The subscribed grain or client. An implicit subscription without undelivered events has only the grain type.</summary>
    public required GrainId Consumer { get; init; }

    /// <summary>Whether the subscription comes from an attribute of a grain class.</summary>
    public bool IsImplicit { get; init; }

    /// <summary>The number of undelivered events.</summary>
    public long Lag { get; init; }

    /// <summary>The time since the oldest undelivered event was published, or zero if there is none.</summary>
    public TimeSpan OldestAge { get; init; }

    /// <summary>The number of failed attempts of that event.</summary>
    public int Attempts { get; init; }

    /// <summary>The reason why that event failed or has to wait, cut to 400 characters, or null.</summary>
    public string? LastError { get; init; }

    /// <summary>The time at which <see cref="DurableStreamOptions.AbandonedSubscriptionTimeout"/> set it aside, or null.</summary>
    public DateTimeOffset? SetAsideAt { get; init; }
}
