using Grid.Client;
using Grid.DurableStreams.OrleansInternals;

namespace Grid.DurableStreams.Consumers;

/// <summary>Accepts deliveries only from silos. A client must publish, which needs the permission for the provider's keyspace.</summary>
/// <remarks>
/// Any client can address a grain or another client, and only a filter of the whole process sees who calls an extension or an observer.
/// If the cluster has users, its gateways verify the sender of each call.
/// </remarks>
internal sealed class DeliveryGuard : IIncomingGrainCallFilter
{
    public Task Invoke(IIncomingGrainCallContext context) =>
        context.SourceId is { } source && OrleansConventions.IsExternalClient(source) && IsDelivery(context)
            ? throw new GridAccessDeniedException("Only a silo can deliver events to a subscriber. Publish them to the stream instead.")
            : context.Invoke();

    /// <summary>Uses the request's body, because the sender can write any interface into the header.</summary>
    private static bool IsDelivery(IIncomingGrainCallContext context) =>
        context.Request.GetInterfaceType().Assembly == typeof(DeliveryGuard).Assembly;
}
