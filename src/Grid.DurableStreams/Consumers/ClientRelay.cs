using Orleans.Concurrency;

namespace Grid.DurableStreams.Consumers;

/// <summary>Passes a delivery to an external client.</summary>
[Alias("Grid.DurableStreams.IClientRelay")]
internal interface IClientRelay : IGrainWithIntegerKey
{
    /// <summary>The timeout exceeds that of <see cref="IClientConsumer"/>.</summary>
    [ResponseTimeout("00:00:35")]
    [Alias("Relay")]
    Task<DeliveryResult> RelayAsync(GrainId client, EventDelivery delivery);
}

/// <summary>Calls clients from a local grain. A cluster with users disconnects a client that responds to any other code of a silo.</summary>
[StatelessWorker(maxLocalWorkers: 1)]
[Reentrant]
[GrainType("grid-stream-relay")]
internal sealed class ClientRelay : Grain, IClientRelay
{
    /// <summary>Sends a delivery to a subscriber outside a grain, which can also be in a silo's process.</summary>
    public static Task<DeliveryResult> DeliverAsync(IGrainFactory grains, GrainId client, EventDelivery delivery) =>
        client.Key.AsSpan().StartsWith("hosted-"u8)
            ? grains.GetGrain<IClientConsumer>(client).DeliverAsync(delivery)
            : grains.GetGrain<IClientRelay>(0).RelayAsync(client, delivery);

    public Task<DeliveryResult> RelayAsync(GrainId client, EventDelivery delivery) => client.IsClient()
        ? GrainFactory.GetGrain<IClientConsumer>(client).DeliverAsync(delivery)
        : throw new ArgumentException($"{client} is not a client.", nameof(client));
}
