using Microsoft.Extensions.Logging;

namespace Grid.DurableStreams.Telemetry;

internal static partial class StreamLog
{
    [LoggerMessage(EventId = 6500, Level = LogLevel.Warning, Message = "Durable streams {Provider} failed to {Step}; retrying.")]
    public static partial void StepFailed(this ILogger logger, Exception error, string provider, string step);

    [LoggerMessage(EventId = 6501, Level = LogLevel.Debug, Message = "Claimed partition {Partition} of durable streams {Provider}.")]
    public static partial void PartitionClaimed(this ILogger logger, int partition, string provider);

    [LoggerMessage(
        EventId = 6502,
        Level = LogLevel.Warning,
        Message = "This silo lost its claim on partition {Partition} of durable streams {Provider}. If this repeats, check that only " +
            "one Orleans cluster uses the provider's name in this grid.")]
    public static partial void PartitionLost(this ILogger logger, int partition, string provider);

    [LoggerMessage(
        EventId = 6503,
        Level = LogLevel.Information,
        Message = "Durable streams {Provider} failed to {Step} while stopping; some events may be delivered again.")]
    public static partial void StopStepFailed(this ILogger logger, Exception error, string provider, string step);

    [LoggerMessage(EventId = 6504, Level = LogLevel.Warning, Message = "{Consumer} failed to handle an event of stream {Stream}.")]
    public static partial void HandlerFailed(this ILogger logger, Exception error, GrainId consumer, StreamId stream);

    [LoggerMessage(EventId = 6505, Level = LogLevel.Warning, Message = "The error handler of {Consumer} for stream {Stream} failed.")]
    public static partial void ErrorHandlerFailed(this ILogger logger, Exception error, GrainId consumer, StreamId stream);

    [LoggerMessage(EventId = 6506, Level = LogLevel.Warning, Message = "Failed to call {Consumer} with events of stream {Stream}; retrying.")]
    public static partial void CallFailed(this ILogger logger, Exception error, GrainId consumer, StreamId stream);

    [LoggerMessage(EventId = 6507, Level = LogLevel.Error, Message = "An event of stream {Stream} for {Consumer} became a dead letter: {Reason}")]
    public static partial void DeadLettered(this ILogger logger, StreamId stream, GrainId consumer, string reason);

    [LoggerMessage(
        EventId = 6508,
        Level = LogLevel.Error,
        Message = "{Consumer} is blocked by an event of stream {Stream}, because durable streams {Provider} have reached MaxDeadLetters. " +
            "Fix the consumer, or replay or delete dead letters. The event fails with: {Reason}")]
    public static partial void DeadLettersFull(this ILogger logger, GrainId consumer, StreamId stream, string provider, string reason);

    [LoggerMessage(
        EventId = 6509, Level = LogLevel.Warning, Message = "Removed the subscription of {Consumer} to stream {Stream}: the client is gone.")]
    public static partial void ClientRemoved(this ILogger logger, GrainId consumer, StreamId stream);

    [LoggerMessage(EventId = 6510, Level = LogLevel.Warning, Message = "The filter of stream {Stream} failed; delivering the event.")]
    public static partial void FilterFailed(this ILogger logger, Exception error, StreamId stream);

    [LoggerMessage(
        EventId = 6511, Level = LogLevel.Error, Message = "{Consumer} misses events of stream {Stream}, because its token has been trimmed.")]
    public static partial void EventsTrimmed(this ILogger logger, GrainId consumer, StreamId stream);

    [LoggerMessage(
        EventId = 6512,
        Level = LogLevel.Error,
        Message = "Set aside subscription {Subscription} of {Consumer} to stream {Stream}, because the grain did not resume it. " +
            "On activation, resume the handles from GetAllSubscriptionHandles instead of subscribing again.")]
    public static partial void SubscriptionSetAside(this ILogger logger, Guid subscription, GrainId consumer, StreamId stream);
}
