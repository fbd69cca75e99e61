namespace Grid.WorkQueues;

/// <summary>The ways in which a job of a schedule can end.</summary>
public enum JobRunOutcome
{
    /// <summary>The handler returned.</summary>
    Completed = 0,

    /// <summary>The job became a dead letter.</summary>
    Failed = 1,

    /// <summary>The job was canceled or aborted.</summary>
    Canceled = 2,
}

/// <summary>A finished job of a schedule.</summary>
public sealed record JobRun
{
    /// <summary>The job's ID.</summary>
    public required Guid JobId { get; init; }

    /// <summary>The way in which the job ended.</summary>
    public required JobRunOutcome Outcome { get; init; }

    /// <summary>The time of the occurrence, or the time at which the job was triggered.</summary>
    public required DateTimeOffset ScheduledAt { get; init; }

    /// <summary>The time at which the job ended.</summary>
    public required DateTimeOffset FinishedAt { get; init; }

    /// <summary>The number of attempts that failed.</summary>
    public int FailedAttempts { get; init; }

    /// <summary>The reason why the job last failed or was postponed, or null.</summary>
    public string? LastError { get; init; }
}
