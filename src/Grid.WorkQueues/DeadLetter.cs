using Grid.Client;

namespace Grid.WorkQueues;

/// <summary>A job that is not attempted again until it is replayed.</summary>
public sealed record DeadLetter
{
    /// <summary>The ID by which to replay or delete the dead letter, or to continue a listing.</summary>
    public required StreamEntryId Id { get; init; }

    /// <summary>The job's ID, or <see cref="Guid.Empty"/> if the stored job is corrupt.</summary>
    public required Guid JobId { get; init; }

    /// <summary>The time at which the job was first enqueued.</summary>
    public required DateTimeOffset EnqueuedAt { get; init; }

    /// <summary>The time at which the job became a dead letter.</summary>
    public DateTimeOffset FailedAt => DateTimeOffset.FromUnixTimeMilliseconds((long)Id.Milliseconds);

    /// <summary>The number of attempts that were made.</summary>
    public required int Attempts { get; init; }

    /// <summary>The reason why the last attempt failed, cut to 1,000 characters.</summary>
    public required string Error { get; init; }

    /// <summary>The serialized value.</summary>
    public required ReadOnlyMemory<byte> Payload { get; init; }

    /// <summary>The exception of the last attempt with its stack trace, cut to 8,000 characters, or null if there is none.</summary>
    public string? ErrorDetails { get; init; }
}
