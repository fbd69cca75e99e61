using Grid.Client.Pipelines;

namespace Grid.Client.Topics;

/// <summary>The bus of an optional client, which rejects requests while the cluster is down. Subscriptions stay. Thread-safe.</summary>
internal sealed class FailFastTopicBus(ITopicBus bus, OutageTracker outages) : ITopicBus
{
    public ValueTask<int> PublishAsync(byte[] channel, byte[] payload, bool countsPatterns = true) => outages.RejectsAll
        ? ValueTask.FromException<int>(outages.CreateRejection())
        : new(Observe(bus.PublishAsync(channel, payload, countsPatterns).AsTask()));

    public Task SubscribeAsync(TopicFilter filter, ITopicSubscriber subscriber) =>
        outages.RejectsAll ? Task.FromException(outages.CreateRejection()) : Observe(bus.SubscribeAsync(filter, subscriber));

    public Task UnsubscribeAsync(TopicFilter filter, ITopicSubscriber subscriber)
    {
        // The subscriber is removed at once. Only the silo's confirmation would take time.
        Task confirmed = Observe(bus.UnsubscribeAsync(filter, subscriber));
        return outages.RejectsAll ? Task.CompletedTask : confirmed;
    }

    public void Dispose() => bus.Dispose();

    /// <summary>Topics use no shard, so only the probes can tell whether a failure means an outage.</summary>
    private TTask Observe<TTask>(TTask request)
        where TTask : Task
    {
        _ = request.ContinueWith(
            failed =>
            {
                if (failed.Exception!.InnerException is GridUnavailableException or GridIndeterminateException)
                    outages.StartProbing();
            },
            CancellationToken.None,
            TaskContinuationOptions.OnlyOnFaulted,
            TaskScheduler.Default);
        return request;
    }
}
