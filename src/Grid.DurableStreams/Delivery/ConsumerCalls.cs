using Grid.Client;
using Grid.DurableStreams.Consumers;
using Grid.DurableStreams.Provider;
using Grid.DurableStreams.Storage;
using Grid.DurableStreams.Telemetry;
using Orleans.Metadata;
using Orleans.Streams;
using Orleans.Streams.Filtering;

namespace Grid.DurableStreams.Delivery;

/// <summary>Filters events, and sends them to grains and clients. Thread-safe.</summary>
internal sealed class ConsumerCalls(ProviderContext context, IGrainFactory grains, GrainBindingsResolver grainTypes, IStreamFilter? filter)
{
    /// <summary>Returns whether an error of a call comes from the cluster, and not from a grain that fails to activate or is gone.</summary>
    public bool IsOutage(GrainId consumer, Exception error) =>
        IsFromCluster(error) && (consumer.IsClient() || grainTypes.GetAllBindings().Bindings.ContainsKey(consumer.Type));

    /// <summary>Applies the application's filter. As in Orleans, an event is delivered if the filter fails.</summary>
    public bool ShouldDeliver(Subscription subscription, ReadOnlyMemory<byte> payload)
    {
        try
        {
            return filter?.ShouldDeliver(subscription.Stream, context.Serializer.Deserialize<object>(payload), subscription.FilterData) ?? true;
        }
        catch (Exception error)
        {
            context.Logger.FilterFailed(error, subscription.Stream);
            return true;
        }
    }

    public Task<DeliveryResult> DeliverAsync(GrainId consumer, EventDelivery delivery)
    {
        if (consumer.Key.AsSpan().IsEmpty)
        {
            return Task.FromResult(DeliveryResult.Fail(
                $"Grain type {consumer.Type} subscribes to the stream's namespace, but the stream's key is not a key of that type."));
        }

        return consumer.IsClient()
            ? grains.GetGrain<IClientConsumer>(consumer).DeliverAsync(delivery)
            : grains.GetGrain<IGrainConsumer>(consumer).DeliverAsync(delivery);
    }

    private static bool IsFromCluster(Exception error) => error switch
    {
        DataNotAvailableException => false,
        OrleansException or TimeoutException or OperationCanceledException or GridException => true,
        _ => error.InnerException is { } inner && IsFromCluster(inner),
    };
}
