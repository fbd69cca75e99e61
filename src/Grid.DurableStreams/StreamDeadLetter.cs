using Grid.Client;

namespace Grid.DurableStreams;

/// <summary>An event that one subscription failed to handle, and does not receive again until it is replayed.</summary>
public sealed record StreamDeadLetter
{
    /// <summary>The ID by which to replay or delete the dead letter, or to continue a listing.</summary>
    public required StreamEntryId Id { get; init; }

    /// <summary>The event's stream.</summary>
    public required StreamId StreamId { get; init; }

    /// <summary>The subscription's ID, as in its handle.</summary>
    public required Guid SubscriptionId { get; init; }

    /// <summary>The subscribed grain or client.</summary>
    public required GrainId Consumer { get; init; }

    /// <summary>The time at which the event was published or last replayed.</summary>
    public required DateTimeOffset PublishedAt { get; init; }

    /// <summary>The time at which the event became a dead letter.</summary>
    public DateTimeOffset FailedAt => DateTimeOffset.FromUnixTimeMilliseconds((long)Id.Milliseconds);

    /// <summary>The number of attempts that were made.</summary>
    public required int Attempts { get; init; }

    /// <summary>The reason why the last attempt failed, cut to 1,000 characters.</summary>
    public required string Error { get; init; }

    /// <summary>The event. Read it with <c>Deserialize&lt;object&gt;</c> of Orleans' <c>Serializer</c>.</summary>
    public required ReadOnlyMemory<byte> Payload { get; init; }

    /// <summary>The exception of the last attempt with its stack trace, cut to 8,000 characters, or null if there is none.</summary>
    public string? ErrorDetails { get; init; }

    /// <summary>The event as JSON, cut to 16,000 characters. It is null if the event could not be converted or has crashed silos.</summary>
    public string? PayloadText { get; init; }
}
