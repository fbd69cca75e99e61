using System.Collections.Immutable;
using Grid.DurableStreams;
using Grid.DurableStreams.Consumers;
using Grid.DurableStreams.Delivery;
using Grid.DurableStreams.Provider;
using Grid.DurableStreams.Storage;
using Grid.Testing;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Metadata;
using Orleans.Serialization;
using Xunit;
using static Grid.Cluster.Tests.DurableStreams.ScriptedCluster;

namespace Grid.Cluster.Tests.DurableStreams;

/// <summary>Runs a partition's owner without the periodic refresh of grain types, which would hide a stale decision.</summary>
/// <remarks>The owner has no mapper, so an event that it assigns to the type stays in the subscription's backlog.</remarks>
public sealed class GrainTypeChangeTests
{
    private readonly ScriptedCluster _cluster = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public Task An_event_waits_for_a_type_whose_silo_has_just_come_and_gone() => ExpectBacklogAsync(Until.Limit, store =>
    {
        _cluster.SetOther(SiloStatus.Dead);
        return StoreTypeAsync(store);
    });

    [Fact]
    public Task An_event_waits_for_a_type_whose_manifest_is_late() => ExpectBacklogAsync(Until.Limit, _ =>
    {
        _cluster.SetOther(SiloStatus.Active, readsUntilManifest: 10);
        return Task.CompletedTask;
    });

    [Fact]
    public Task The_stored_type_replaces_a_manifest_that_never_arrives() => ExpectBacklogAsync(TimeSpan.Zero, store =>
    {
        _cluster.SetOther(SiloStatus.Active);
        return StoreTypeAsync(store);
    });

    private static Task StoreTypeAsync(GrainTypeStore store) => store.SetAsync(new(SubscriberType, [Binding.ToImmutableDictionary()]), Token);

    private async Task ExpectBacklogAsync(TimeSpan manifestTimeout, Func<GrainTypeStore, Task> change)
    {
        await using InProcessGrid grid = new(configureClient: static client => client.Timeout = Until.Limit);
        await using ServiceProvider services =
            new ServiceCollection().AddLogging().AddSerializer().AddSingleton(new GrainBindingsResolver(_cluster)).BuildServiceProvider();
        ProviderContext context = new(services, grid, StreamApp.Events, new DurableStreamOptions { PartitionCount = 1 });
        ImplicitSubscribers subscribers = new(services, context.Name);
        GrainTypeSynchronizer types = new(subscribers, context.Store.GrainTypes, _cluster, _cluster) { ManifestTimeout = manifestTimeout };
        DeliveryServices delivery = new(context, subscribers, types, Calls: null!, new SiloWatch(Self, _cluster));
        PartitionStore partition = context.Partitions[0];
        (ulong claim, _) = await delivery.Silos.ClaimAsync(partition.Owner, Until.Limit, Token);
        await types.RefreshAsync(Token);
        using CancellationTokenSource stop = new();
        Task owning = new PartitionOwner(delivery, partition, claim, wasReleased: true).RunAsync(static () => false, stop.Token);

        await change(context.Store.GrainTypes);
        await partition.AppendAsync([new LogEntry(LogEntryKind.Events, StreamId.Create("orders", "1")) { Events = [new byte[1]] }.Encode()]);

        await Until.AnswersAsync("the event has been read", async () => (await partition.ReadCheckpointAsync(Token)).Read.Events == 1);
        await stop.CancelAsync();
        await owning;
        Assert.Equal(SubscriberType, Assert.Single((await partition.ReadCheckpointAsync(Token)).Cursors).Subscription.Consumer.Type);
    }
}
