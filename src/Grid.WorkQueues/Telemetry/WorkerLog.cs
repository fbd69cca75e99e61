using Microsoft.Extensions.Logging;

namespace Grid.WorkQueues.Telemetry;

internal static partial class WorkerLog
{
    [LoggerMessage(EventId = 6400, Level = LogLevel.Warning,
        Message = "Attempt {Attempt} of job {Job} in queue {Queue} failed; retrying in {Delay}.")]
    public static partial void AttemptFailed(this ILogger logger, Exception error, int attempt, Guid job, string queue, TimeSpan delay);

    [LoggerMessage(EventId = 6401, Level = LogLevel.Error,
        Message = "Job {Job} in queue {Queue} becomes a dead letter: {Reason}")]
    public static partial void DeadLettered(this ILogger logger, Exception? error, Guid job, string queue, string reason);

    [LoggerMessage(EventId = 6402, Level = LogLevel.Warning,
        Message = "A call of the worker of queue {Queue} failed; retrying.")]
    public static partial void CallFailed(this ILogger logger, Exception error, string queue);

    [LoggerMessage(EventId = 6403, Level = LogLevel.Warning,
        Message = "The worker of queue {Queue} lost its lease; {Jobs} jobs can run again.")]
    public static partial void LeaseLost(this ILogger logger, string queue, int jobs);

    [LoggerMessage(EventId = 6404, Level = LogLevel.Warning,
        Message = "Recovered {Jobs} jobs of queue {Queue} from the lost worker {Worker}.")]
    public static partial void Recovered(this ILogger logger, int jobs, string queue, string worker);

    [LoggerMessage(
        EventId = 6405,
        Level = LogLevel.Warning,
        Message = "The worker of queue {Queue} stopped with {Jobs} unfinished jobs; they run again after the visibility timeout.")]
    public static partial void Abandoned(this ILogger logger, string queue, int jobs);

    [LoggerMessage(EventId = 6406, Level = LogLevel.Warning,
        Message = "Job {Job} in queue {Queue} is postponed without using an attempt.")]
    public static partial void Postponed(this ILogger logger, Exception error, Guid job, string queue);

    [LoggerMessage(
        EventId = 6407,
        Level = LogLevel.Error,
        Message = "The handler of job {Job} in queue {Queue} ignores its cancellation and is still running. The worker can use {Usable} " +
            "of its {Slots} slots. Pass the token to every call, and restart the process to end the handler.")]
    public static partial void HandlerStuck(this ILogger logger, Guid job, string queue, int usable, int slots);

    [LoggerMessage(EventId = 6408, Level = LogLevel.Error,
        Message = "Recurring job {Name} in queue {Queue} is due, but could not be enqueued; retrying.")]
    public static partial void ScheduleFailed(this ILogger logger, Exception error, string name, string queue);
}
