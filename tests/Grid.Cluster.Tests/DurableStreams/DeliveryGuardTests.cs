using Grid.Client;
using Grid.DurableStreams;
using Grid.DurableStreams.Consumers;
using Grid.DurableStreams.Storage;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;
using Orleans.Streams;
using Xunit;

namespace Grid.Cluster.Tests.DurableStreams;

[Collection(SharedStreamApp.Name)]
public sealed class DeliveryGuardTests(StreamApp app)
{
    [Theory]
    [InlineData("client", true)]
    [InlineData("client", false)]
    [InlineData("silo", true)]
    [InlineData("silo", false)]
    [InlineData("grain", false)]
    public async Task A_client_reaches_a_subscriber_only_by_publishing(string subscriber, bool usesRelay)
    {
        IClusterClient client = app.Cluster.Client;
        IAsyncStream<int> stream = app.NewStream();
        (ISubscriberGrain grain, Probe probe) = app.NewSubscriber();
        IServiceProvider host = subscriber == "silo" ? app.Cluster.Silos[0].ServiceProvider : client.ServiceProvider;
        IAsyncStream<int> hosted = host.GetRequiredKeyedService<IStreamProvider>(StreamApp.Events).GetStream<int>(stream.StreamId);
        await (subscriber == "grain" ? grain.SubscribeAsync(stream) : hosted.SubscribeAsync((IAsyncObserver<int>)probe));
        StreamSubscriptionStatus target =
            Assert.Single(await app.Admin.GetSubscriptionsAsync(stream.StreamId, 2, TestContext.Current.CancellationToken));
        EventDelivery delivery = new()
        {
            Id = 1,
            Provider = StreamApp.Events,
            Stream = stream.StreamId,
            Subscription = target.Id,
            ReadThrough = new EventPosition(long.MaxValue, 0, 0),
            RewoundAt = default,
            Events = [new DeliveredEvent(default, host.GetRequiredService<Serializer>().SerializeToArray<object>(2), null)],
        };

        await Assert.ThrowsAsync<GridAccessDeniedException>(() => (subscriber, usesRelay) switch
        {
            ("grain", _) => client.GetGrain<IGrainConsumer>(target.Consumer).DeliverAsync(delivery),
            (_, true) => client.GetGrain<IClientRelay>($"{target.Consumer}").RelayAsync(target.Consumer, delivery),
            _ => client.GetGrain<IClientConsumer>(target.Consumer).DeliverAsync(delivery),
        });
        await stream.OnNextAsync(1);
        await probe.ExpectAsync(1);
    }
}
