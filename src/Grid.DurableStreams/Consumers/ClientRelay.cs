using Grid.DurableStreams.OrleansInternals;
using Orleans.Concurrency;
using Orleans.Placement;

namespace Grid.DurableStreams.Consumers;

/// <summary>Passes a delivery to an external client.</summary>
[Alias("Grid.DurableStreams.IClientRelay")]
internal interface IClientRelay : IGrainWithStringKey
{
    /// <summary>The timeout exceeds that of <see cref="IClientConsumer"/>.</summary>
    [ResponseTimeout("00:00:35")]
    [Alias("Relay")]
    Task<DeliveryResult> RelayAsync(GrainId client, EventDelivery delivery);
}

/// <summary>Calls clients from a grain. A cluster with users disconnects a client that responds to any other code of a silo.</summary>
/// <remarks>
/// Each subscription has its own grain. A stateless worker would not do, because a gateway routes a response by the grain directory.
/// <see cref="DeliveryGuard"/> checks the caller, and a gateway accepts a response only from the client in the grain's key.
/// </remarks>
[PreferLocalPlacement]
[Reentrant]
[GrainType("grid-stream-relay")]
internal sealed class ClientRelay : Grain, IClientRelay
{
    /// <summary>Sends a delivery to a subscriber outside a grain, which can also be in a silo's process.</summary>
    public static Task<DeliveryResult> DeliverAsync(IGrainFactory grains, GrainId client, EventDelivery delivery) =>
        OrleansConventions.IsExternalClient(client)
            ? grains.GetGrain<IClientRelay>(client.ToString()).RelayAsync(client, delivery)
            : grains.GetGrain<IClientConsumer>(client).DeliverAsync(delivery);

    public Task<DeliveryResult> RelayAsync(GrainId client, EventDelivery delivery) => client.IsClient()
        ? GrainFactory.GetGrain<IClientConsumer>(client).DeliverAsync(delivery)
        : throw new ArgumentException($"{client} is not a client.", nameof(client));
}
