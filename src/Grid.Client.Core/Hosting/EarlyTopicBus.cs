using Grid.Client.Pipelines;
using Grid.Client.Topics;

namespace Grid.Client.Hosting;

/// <summary>Holds the messages that are published during the startup, until the local silo knows the others. Thread-safe.</summary>
/// <remarks>Subscriptions need no cluster: the silo announces them when it joins.</remarks>
internal sealed class EarlyTopicBus(ITopicBus bus, LocalSiloStart start, OperationDispatcher dispatcher) : ITopicBus
{
    private readonly Lock _lock = new();
    private Task _last = Task.CompletedTask;
    private volatile int _held;

    public ValueTask<int> PublishAsync(byte[] channel, byte[] payload, bool countsPatterns = true)
    {
        if (_held == 0 && (start.IsOver || dispatcher.ShardCount > 0))
            return bus.PublishAsync(channel, payload, countsPatterns);
        lock (_lock)
        {
            if (_held >= dispatcher.Options.OperationsOutstandingMax)
                return ValueTask.FromException<int>(new GridOverloadedException($"{_held} messages already wait for the silo to start."));
            _held++;
            Task<Task<int>> published = PublishAfterAsync(_last, channel, payload, countsPatterns);
            _last = published;
            return new(published.Unwrap());
        }
    }

    public Task SubscribeAsync(TopicFilter filter, ITopicSubscriber subscriber) => bus.SubscribeAsync(filter, subscriber);

    public Task UnsubscribeAsync(TopicFilter filter, ITopicSubscriber subscriber) => bus.UnsubscribeAsync(filter, subscriber);

    public void Dispose() => bus.Dispose();

    private async Task<Task<int>> PublishAfterAsync(Task previous, byte[] channel, byte[] payload, bool countsPatterns)
    {
        try
        {
            Task opened = dispatcher.OpenAsync((int)dispatcher.Options.Timeout.TotalMilliseconds, CancellationToken.None).AsTask();
            await previous.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
            await opened.ConfigureAwait(false);
            return bus.PublishAsync(channel, payload, countsPatterns).AsTask();
        }
        finally
        {
            lock (_lock)
                _held--;
        }
    }
}
