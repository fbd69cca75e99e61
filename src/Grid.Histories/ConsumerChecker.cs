namespace Grid.Histories;

/// <summary>A queue with one blocking consumer that made one call and left.</summary>
/// <param name="Queue">
/// The queue. Its popped elements are the one that the consumer received and those that were in the queue at the end. It has an unknown pop
/// only if the consumer could not learn the outcome of its call, for example because it disconnected.
/// </param>
/// <param name="OutOfReach">
/// The elements that an unknown pop cannot explain, because the server had not sent them by the time the consumer was gone.
/// </param>
public sealed record ConsumerHistory(QueueHistory Queue, IReadOnlyList<long> OutOfReach);

/// <summary>Checks that a consumer that leaves takes no element with it.</summary>
/// <remarks>
/// As in Redis, an element can be lost if the server sends it before it notices that the connection is closed. No other can. A consumer
/// that cancels its call or times out loses none.
/// </remarks>
public static class ConsumerChecker
{
    /// <summary>Returns the violations.</summary>
    public static IEnumerable<string> Check(ConsumerHistory history)
    {
        QueueHistory queue = history.Queue;
        long[] taken = [.. history.OutOfReach.Intersect(queue.Pushed).Except(queue.Popped)];
        return queue.IsDrained && taken.Length > 0
            ? [$"{queue.Name}: popped after the consumer had gone: {string.Join(", ", taken)}"]
            : AtomicChecker.Check(queue);
    }
}
