namespace Grid.WorkQueues;

/// <summary>The contents of a queue at one moment.</summary>
/// <param name="Ready">
/// The number of jobs that wait for a worker, including due delayed jobs and one for each due schedule. This is the queue's lag.
/// </param>
/// <param name="Running">The number of jobs that workers hold, including those of a lost worker until they are recovered.</param>
/// <param name="Delayed">The number of delayed jobs and retries that are not due yet.</param>
/// <param name="DeadLetters">The number of dead letters.</param>
/// <param name="OldestAge">The time since the oldest ready or running job became ready, or zero if there is none.</param>
public readonly record struct WorkQueueStatus(long Ready, long Running, long Delayed, long DeadLetters, TimeSpan OldestAge)
{
    /// <summary>Whether the queue is paused.</summary>
    public bool IsPaused { get; init; }
}
