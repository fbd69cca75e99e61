namespace Grid.WorkQueues;

/// <summary>One attempt to process a job.</summary>
/// <param name="Id">The ID that the producer received. Jobs that use one key in turn share it.</param>
/// <param name="Value">The value that was enqueued.</param>
/// <param name="Attempt">The number of this attempt, starting at 1.</param>
/// <param name="EnqueuedAt">The time at which the job was first enqueued, on the producer's clock, or its scheduled time.</param>
/// <typeparam name="T">The type of the value.</typeparam>
public sealed record Job<T>(Guid Id, T Value, int Attempt, DateTimeOffset EnqueuedAt)
{
    /// <summary>
    /// Identifies the job, so use it to detect a repeated one. It is the same in every attempt and replay, and differs for each use of
    /// a key. For a job without a key or a schedule, it equals <see cref="Id"/>.
    /// </summary>
    public Guid IdempotencyKey { get; init; } = Id;
}

/// <summary>Processes the jobs of a queue. Each attempt resolves the handler in its own dependency injection scope.</summary>
/// <typeparam name="T">The type of the jobs' values.</typeparam>
public interface IJobHandler<T>
{
    /// <summary>Processes a job. Returning completes it, and an exception fails the attempt. A job can run more than once.</summary>
    /// <param name="job">The job.</param>
    /// <param name="cancellationToken">
    /// Canceled when the job is aborted, when the worker loses its lease, or when <see cref="WorkerOptions.JobTimeout"/> or
    /// <see cref="WorkerOptions.ShutdownTimeout"/> elapses.
    /// </param>
    Task HandleAsync(Job<T> job, CancellationToken cancellationToken);
}

/// <summary>The exception that a handler throws to make its job a dead letter without further attempts.</summary>
/// <param name="message">The reason, which is stored with the dead letter.</param>
/// <param name="innerException">The cause, or null.</param>
public sealed class JobRejectedException(string message, Exception? innerException = null) : Exception(message, innerException);
