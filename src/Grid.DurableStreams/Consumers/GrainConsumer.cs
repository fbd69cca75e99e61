using Grid.DurableStreams.Provider;
using Grid.DurableStreams.Storage;
using Grid.DurableStreams.Telemetry;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Storage;
using Orleans.Streams.Core;

namespace Grid.DurableStreams.Consumers;

/// <summary>The subscriptions of one activation, for all providers. It runs on the grain's scheduler.</summary>
internal sealed class GrainConsumer(IGrainContextAccessor accessor) : IGrainConsumer
{
    private readonly IGrainContext _grain = accessor.GrainContext;
    private readonly Dictionary<Guid, SubscriptionEndpoint> _endpoints = [];

    public static GrainConsumer Of(IGrainContext grain) => (GrainConsumer)grain.GetGrainExtension<IGrainConsumer>();

    public SubscriptionEndpoint GetOrAdd(ProviderContext context, Guid subscription)
    {
        if (!_endpoints.TryGetValue(subscription, out SubscriptionEndpoint? endpoint))
            _endpoints.Add(subscription, endpoint = new SubscriptionEndpoint(context, _grain));
        return endpoint;
    }

    public void Remove(Guid subscription)
    {
        if (_endpoints.Remove(subscription, out SubscriptionEndpoint? endpoint))
            endpoint.SetObserver(null);
    }

    public Task<DeliveryResult> DeliverAsync(EventDelivery delivery) =>
        _endpoints.GetValueOrDefault(delivery.Subscription) is { IsAttached: true } endpoint
            ? endpoint.DeliverAsync(delivery)
            : AttachAndDeliverAsync(delivery);

    private async Task<DeliveryResult> AttachAndDeliverAsync(EventDelivery delivery)
    {
        DurableStreamProvider provider = _grain.ActivationServices.GetKeyedService<DurableStreamProvider>(delivery.Provider)
            ?? throw new OrleansException($"The silo of {_grain.GrainId} does not call AddGridDurableStreams(\"{delivery.Provider}\").");
        Subscription subscription = new(delivery.Subscription, delivery.Stream, _grain.GrainId);

        // The sender learns of a removed subscription only when it reads that far.
        if (!await provider.Context.PartitionOf(delivery.Stream).Subscriptions.ExistsAsync(subscription))
            return DeliveryResult.Deferred;
        try
        {
            if (_grain.GrainInstance is IStreamSubscriptionObserver observer)
                await observer.OnSubscribed(new HandleFactory(provider, subscription));
        }
        catch (Exception error) when (error is not InconsistentStateException)
        {
            // Orleans must see a stale state, so that it deactivates the grain.
            provider.Context.Logger.HandlerFailed(error, _grain.GrainId, delivery.Stream);
            return provider.Context.IsStopping || Outages.FailedHandler(error) ? DeliveryResult.Defer(error) : DeliveryResult.Fail(error);
        }

        return _endpoints.TryGetValue(subscription.Id, out SubscriptionEndpoint? endpoint)
            ? await endpoint.DeliverAsync(delivery)
            : SubscriptionEndpoint.NoObserver;
    }
}
