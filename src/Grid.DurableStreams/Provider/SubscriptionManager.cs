using Grid.DurableStreams.Consumers;
using Grid.DurableStreams.Storage;
using Orleans.Streams.Core;

namespace Grid.DurableStreams.Provider;

/// <summary>Manages the subscriptions of other grains, which receive their events as an <see cref="IStreamSubscriptionObserver"/>.</summary>
internal sealed class SubscriptionManager(Subscriber subscriber, string provider) : IStreamSubscriptionManager
{
    public async Task<StreamSubscription> AddSubscription(string streamProviderName, StreamId streamId, GrainReference grainRef)
    {
        CheckProvider(streamProviderName);
        ArgumentNullException.ThrowIfNull(grainRef);
        return Describe(await subscriber.AddAsync(streamId, grainRef.GrainId).ConfigureAwait(false));
    }

    public async Task RemoveSubscription(string streamProviderName, StreamId streamId, Guid subscriptionId)
    {
        CheckProvider(streamProviderName);
        Subscription[] all = await subscriber.GetAllAsync(streamId).ConfigureAwait(false);
        if (Array.Find(all, subscription => subscription.Id == subscriptionId) is not { } found)
            return;
        if (found.IsImplicit)
            throw new InvalidOperationException($"The subscription of {found.Consumer} to stream {streamId} is implicit and cannot be removed.");
        await subscriber.UnsubscribeAsync(found).ConfigureAwait(false);
    }

    public async Task<IEnumerable<StreamSubscription>> GetSubscriptions(string streamProviderName, StreamId streamId)
    {
        CheckProvider(streamProviderName);
        return Array.ConvertAll(await subscriber.GetAllAsync(streamId).ConfigureAwait(false), Describe);
    }

    private StreamSubscription Describe(Subscription subscription) => new(subscription.Id, provider, subscription.Stream, subscription.Consumer);

    private void CheckProvider(string streamProviderName)
    {
        if (streamProviderName != provider)
            throw new ArgumentException($"This manager belongs to provider '{provider}'.", nameof(streamProviderName));
    }
}
