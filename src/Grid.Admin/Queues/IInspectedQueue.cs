using System.Text;
using Grid.Client;

namespace Grid.Admin.Queues;

/// <summary>A work queue or a durable stream provider, as the admin page, the metrics and <c>grid queue</c> use it.</summary>
internal interface IInspectedQueue
{
    Task<QueueStatus> GetStatusAsync(CancellationToken token);

    /// <summary>Lists at most <paramref name="count"/> dead letters, up to 200, oldest first. The default ID is the start.</summary>
    Task<IReadOnlyList<QueueDeadLetter>> GetDeadLettersAsync(StreamEntryId after, int count, CancellationToken token);

    /// <summary>Has a dead letter delivered again. Returns false if it does not exist.</summary>
    /// <exception cref="GridConflictException">This dead letter cannot be replayed, but others can.</exception>
    Task<bool> ReplayAsync(StreamEntryId id, CancellationToken token);

    /// <summary>Deletes a dead letter. Returns false if it does not exist.</summary>
    Task<bool> DiscardAsync(StreamEntryId id, CancellationToken token);
}

/// <summary>The contents of a queue at one moment.</summary>
/// <param name="Lag">The jobs that wait for a worker, or the events that are not delivered yet.</param>
/// <param name="OldestAgeSeconds">The age of the oldest unfinished job or event, or zero if there is none.</param>
/// <param name="DeadLetters">The number of dead letters.</param>
/// <param name="Running">For a work queue, the jobs that workers hold.</param>
/// <param name="Delayed">For a work queue, the jobs that are not due yet.</param>
/// <param name="IsPaused">For a work queue, whether it is paused.</param>
internal sealed record QueueStatus(
    long Lag, double OldestAgeSeconds, long DeadLetters, long? Running = null, long? Delayed = null, bool? IsPaused = null)
{
    /// <summary>For streams, the highest ratio of a backlog to its limit.</summary>
    public double? QuotaUsage { get; init; }

    /// <summary>For streams, the subscriptions that their consumers have not resumed.</summary>
    public long? AbandonedSubscriptions { get; init; }

    /// <summary>For streams, the abandoned subscriptions that no longer receive events.</summary>
    public long? SetAsideSubscriptions { get; init; }
}

/// <summary>The result of an operator's change.</summary>
/// <param name="Warning">The part of the expected effect that the change does not have, or null.</param>
/// <param name="Id">The ID of a job that the change has added, or null.</param>
internal sealed record QueueChange(string? Warning = null, Guid? Id = null);

/// <summary>
/// A job or event that is not delivered again until it is replayed. The subject, the error and the payload are user data.
/// </summary>
/// <param name="Id">The ID by which to replay or discard it, or to continue a listing.</param>
/// <param name="FailedAt">The time at which it became a dead letter.</param>
/// <param name="Subject">The job's ID, or the event's stream and consumer.</param>
/// <param name="Error">The reason why its last delivery failed.</param>
/// <param name="Payload">The serialized value.</param>
internal sealed record QueueDeadLetter(
    StreamEntryId Id, DateTimeOffset FailedAt, string Subject, string Error, ReadOnlyMemory<byte> Payload)
{
    /// <summary>The exception with its stack trace, or null.</summary>
    public string? ErrorDetails { get; init; }

    /// <summary>An event as JSON, or null.</summary>
    public string? PayloadText { get; init; }

    public ReadOnlyMemory<byte> ReadablePayload => PayloadText is null ? Payload : Encoding.UTF8.GetBytes(PayloadText);
}
