namespace Grid.WorkQueues;

/// <summary>The times at which a recurring job is enqueued.</summary>
/// <remarks>
/// A time that daylight saving time skips occurs when the clocks change. A time that it repeats occurs once, unless the second, minute
/// or hour is a wildcard, a range or a step.
/// </remarks>
/// <param name="Cron">A cron expression with five fields, with six of which the first is the second, or a macro such as <c>@daily</c>.</param>
public sealed record JobSchedule(string Cron)
{
    /// <summary>The ID of the expression's time zone, such as <c>Europe/Paris</c>. The default is UTC. Every worker must know it.</summary>
    public string TimeZone { get; init; } = "UTC";

    /// <summary>The rule for occurrences that pass while no worker runs or the queue is paused.</summary>
    public MissedOccurrences Missed { get; init; }

    /// <summary>
    /// Whether an occurrence waits while an earlier job of the schedule is ready, running or awaiting a retry. The default is false.
    /// <see cref="Missed"/> applies to the occurrences that have waited.
    /// </summary>
    public bool PreventOverlap { get; init; }
}

/// <summary>Specifies what happens to the occurrences of a schedule that are more than a minute late.</summary>
public enum MissedOccurrences
{
    /// <summary>One job stands for all of them. This is the default.</summary>
    RunOnce = 0,

    /// <summary>Each of them gets a job.</summary>
    RunAll = 1,

    /// <summary>They get no job.</summary>
    Skip = 2,
}

/// <summary>A stored recurring job.</summary>
/// <param name="Name">The name, which is unique in its queue.</param>
/// <param name="Schedule">The schedule.</param>
/// <param name="NextAt">The first occurrence that has not been enqueued.</param>
/// <param name="Payload">The serialized value of each job.</param>
public sealed record RecurringJob(string Name, JobSchedule Schedule, DateTimeOffset NextAt, ReadOnlyMemory<byte> Payload)
{
    /// <summary>The last 10 finished jobs, latest first.</summary>
    public IReadOnlyList<JobRun> LastRuns { get; init; } = [];
}
