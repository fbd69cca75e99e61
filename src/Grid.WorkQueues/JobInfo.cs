namespace Grid.WorkQueues;

/// <summary>The stages of an unfinished job.</summary>
public enum JobState
{
    /// <summary>The job waits for a worker.</summary>
    Ready = 0,

    /// <summary>The job or its next attempt is not due yet.</summary>
    Delayed = 1,

    /// <summary>A worker holds the job.</summary>
    Running = 2,

    /// <summary>The job is a dead letter.</summary>
    DeadLetter = 3,
}

/// <summary>An unfinished job at one moment.</summary>
public sealed record JobInfo
{
    /// <summary>The job's ID, or <see cref="Guid.Empty"/> if the stored job is corrupt.</summary>
    public required Guid Id { get; init; }

    /// <summary>The job's stage.</summary>
    public required JobState State { get; init; }

    /// <summary>The time at which the job was first enqueued.</summary>
    public required DateTimeOffset EnqueuedAt { get; init; }

    /// <summary>The time at which the job becomes or became ready, or became a dead letter.</summary>
    public required DateTimeOffset DueAt { get; init; }

    /// <summary>The number of attempts that have failed.</summary>
    public required int Attempts { get; init; }

    /// <summary>The reason why the job last failed or was postponed, or null.</summary>
    public string? LastError { get; init; }

    /// <summary>The serialized value.</summary>
    public required ReadOnlyMemory<byte> Payload { get; init; }
}

/// <summary>A job that a worker holds.</summary>
/// <param name="Job">The job.</param>
/// <param name="Worker">The worker's name, which starts with its machine name and its process ID.</param>
/// <param name="Duration">The time since the worker received the job, or read it again after an outage.</param>
public sealed record RunningJob(JobInfo Job, string Worker, TimeSpan Duration);
