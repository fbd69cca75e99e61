using Grid.Client;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Streams;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Cluster.Tests.DurableStreams;

/// <summary>Silos come and go, while the grid stays.</summary>
public sealed class HandoverTests
{
    private const int Partitions = 4;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Subscriptions_tokens_and_undelivered_events_survive_the_restart_of_all_silos()
    {
        await using StreamApp app = new();
        await app.StartAsync(Partitions);
        IAsyncStream<int> stream = app.NewStream();
        (ISubscriberGrain grain, Probe probe) = app.NewSubscriber();
        await grain.SubscribeAsync(stream);
        await stream.SubscribeAsync((IAsyncObserver<int>)new Probe());
        probe.FailOn(3);
        await stream.OnNextBatchAsync([1, 2, 3, 4]);
        await app.UntilStatusAsync(StreamApp.Events, static status => status.Lag == 2);
        await app.Cluster.StopAllSilosAsync(TestContext.Current.CancellationToken);
        await app.Cluster.DisposeAsync();

        probe.FailOn(-1);
        await app.StartAsync(Partitions);
        stream = app.Cluster.Client.GetStreamProvider(StreamApp.Events).GetStream<int>(stream.StreamId);
        await stream.OnNextAsync(5);
        await probe.ExpectAsync(1, 2, 3, 4, 5);
        (ISubscriberGrain late, Probe replayed) = app.NewSubscriber();
        await late.SubscribeAsync(stream, probe.TokenOf(2));
        await replayed.ExpectAsync(2, 3, 4, 5);

        // The first client has removed its subscription, which would otherwise lag.
        await app.UntilStatusAsync(StreamApp.Events, static status => status == default);
    }

    [Fact]
    public async Task No_event_is_lost_or_reordered_when_a_silo_joins_and_is_killed()
    {
        await using StreamApp app = new();
        await app.StartAsync(Partitions);
        IStreamProvider provider = app.Cluster.Silos[0].ServiceProvider.GetRequiredKeyedService<IStreamProvider>(StreamApp.Events);
        IAsyncStream<int>[] streams = [.. Enumerable.Range(0, 20).Select(key => provider.GetStream<int>(ListenerGrain.Namespace, $"{key}"))];
        using CancellationTokenSource stop = new();
        Task<int> publishing = PublishAsync();

        InProcessSiloHandle joined = await app.Cluster.StartAdditionalSiloAsync();
        await UntilOwnersAsync(2);
        await app.Cluster.KillSiloAsync(joined, TestContext.Current.CancellationToken);
        await UntilOwnersAsync(1);
        await stop.CancelAsync();
        int count = await publishing;
        await app.UntilStatusAsync(StreamApp.Events, static status => status == default);
        Assert.All(streams, stream => Assert.Equal(Enumerable.Range(0, count), app.Probes[stream.StreamId.GetKeyAsString()].Numbers.Distinct()));

        async Task<int> PublishAsync()
        {
            int number = 0;
            for (; !stop.IsCancellationRequested; number++)
            {
                await Task.WhenAll(streams.Select(stream => stream.OnNextAsync(number)));
                await Task.Delay(10, Token);
            }

            return number;
        }

        Task UntilOwnersAsync(int silos) => Until.AnswersAsync($"{silos} silos own the partitions", async () =>
        {
            string[] keys = [.. Enumerable.Range(0, Partitions).Select(static index => $"{{events/{index}}}:owner")];
            GridValue<string>[] owners = await app.Grid.GetKeyspace<string, string>(app.Admin.KeyspaceName).GetManyAsync(keys, default, Token);
            return owners.All(static owner => owner.Found) && owners.DistinctBy(static owner => owner.Value).Count() == silos;
        });
    }
}
