using System.Collections.Concurrent;
using Grid.DurableStreams.Provider;
using Grid.DurableStreams.Storage;
using Orleans.Streams;

namespace Grid.DurableStreams.Consumers;

/// <summary>The subscriptions that this process has made outside grains. They end with the process. Thread-safe.</summary>
internal sealed class ClientConsumers(ProviderContext context, IGrainFactory grains)
{
    /// <summary>The time for which a client can be unreachable before it loses a subscription.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromMinutes(1);

    private readonly ConcurrentDictionary<Guid, Entry> _entries = new();

    /// <summary>Creates an endpoint that silos can call, and runs the step that stores its subscription.</summary>
    public async Task<Subscription> AddAsync(StreamId stream, Func<Subscription, SubscriptionEndpoint, Task> store)
    {
        SubscriptionEndpoint endpoint = new(context, grain: null);
        ClientEndpoint observer = new(endpoint);
        IClientConsumer reference = grains.CreateObjectReference<IClientConsumer>(observer);
        var subscription = Subscription.OfClient(stream, reference.GetGrainId());
        try
        {
            await store(subscription, endpoint).ConfigureAwait(false);
        }
        catch
        {
            grains.DeleteObjectReference<IClientConsumer>(reference);
            throw;
        }

        _entries[subscription.Id] = new Entry(subscription, endpoint, observer, reference);
        return subscription;
    }

    public SubscriptionEndpoint? Find(Guid subscription) => _entries.GetValueOrDefault(subscription)?.Endpoint;

    public Subscription[] Of(StreamId stream) =>
        [.. _entries.Values.Select(static entry => entry.Subscription).Where(subscription => subscription.Stream == stream)];

    public void Remove(Guid subscription)
    {
        if (!_entries.TryRemove(subscription, out Entry? entry))
            return;
        entry.Endpoint.SetObserver(null);
        grains.DeleteObjectReference<IClientConsumer>(entry.Reference);
    }

    public Task RemoveAllAsync() => context.TryWhileStoppingAsync(
        "remove the subscriptions of this process",
        token => Task.WhenAll(_entries.Values.Select(entry => StoreOf(entry).RemoveAsync(entry.Subscription, token))));

    /// <summary>Reports the subscriptions that were removed while this process was unreachable, which would otherwise just go quiet.</summary>
    public async Task MonitorAsync(CancellationToken token)
    {
        using PeriodicTimer timer = new(Timeout, context.Time);
        while (await timer.WaitForNextTickAsync(token).ConfigureAwait(false))
        {
            foreach (Entry entry in _entries.Values)
                await context.RetryAsync("check a subscription", () => CheckAsync(entry, token), token).ConfigureAwait(false);
        }
    }

    private async Task CheckAsync(Entry entry, CancellationToken token)
    {
        Subscription subscription = entry.Subscription;
        if (await StoreOf(entry).ExistsAsync(subscription, token).ConfigureAwait(false))
            return;
        FaultedSubscriptionException removed = new(
            $"The subscription to stream {subscription.Stream} no longer exists, probably because this client was unreachable. " +
            "Subscribe again, with the token of the last event that you have handled.");

        // The observer's task is not awaited, because it could hold up the other subscriptions and the shutdown.
        _ = entry.Endpoint.ReportAsync(removed, subscription.Stream);
        Remove(subscription.Id);
    }

    private SubscriptionStore StoreOf(Entry entry) => context.PartitionOf(entry.Subscription.Stream).Subscriptions;

    /// <summary>Keeps the observer alive, because Orleans holds only a weak reference.</summary>
    private sealed record Entry(Subscription Subscription, SubscriptionEndpoint Endpoint, ClientEndpoint Observer, IClientConsumer Reference);
}
