using Grid.Client;

namespace Grid.WorkQueues.Storage;

internal enum JobOutcome
{
    Completed,

    /// <summary>The attempt failed, and the job is delayed until its next one.</summary>
    Retried,

    /// <summary>The job returns to the queue at once, because its worker has stopped or was lost.</summary>
    Requeued,

    DeadLettered,

    /// <summary>A caller has removed the running job, so the attempt's result is not stored.</summary>
    Canceled,
}

/// <summary>The step that removes a delivered entry from the queue.</summary>
/// <param name="Entry">The delivered entry.</param>
/// <param name="Outcome">Where the job goes.</param>
/// <param name="Job">The job to store there.</param>
/// <param name="Due">The time of the next attempt, for <see cref="JobOutcome.Retried"/>.</param>
internal readonly record struct Settlement(StreamEntryId Entry, JobOutcome Outcome, StoredJob Job, DateTimeOffset Due = default);
