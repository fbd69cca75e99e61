using System.Diagnostics;
using Grid.Client.Telemetry;
using Grid.DurableStreams;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Providers.Streams.Common;
using Orleans.Streams;
using Orleans.Streams.Core;
using Orleans.Streams.PubSub;
using Xunit;

namespace Grid.Cluster.Tests.DurableStreams;

[Collection(SharedStreamApp.Name)]
public sealed class SubscriptionTests(StreamApp app)
{
    [Fact]
    public async Task Calls_that_are_not_awaited_reach_an_implicit_subscriber_in_order()
    {
        (IAsyncStream<int> stream, Probe probe) = app.NewListener();
        int[] numbers = [.. Enumerable.Range(0, 3000)];
        await Task.WhenAll([.. numbers[..1500].Select(number => stream.OnNextAsync(number)), stream.OnNextBatchAsync(numbers[1500..])]);
        await probe.ExpectAsync(numbers);
        StreamSequenceToken[] tokens = [.. probe.Events.Select(static received => received.Token)];
        Assert.Equal(tokens, tokens.Distinct().Order());
    }

    [Fact]
    public async Task An_implicit_subscriber_can_subscribe_when_it_is_activated()
    {
        await app.Cluster.Client.GetStreamProvider(StreamApp.Events).GetStream<int>(NumberedListenerGrain.Namespace, 42).OnNextAsync(1);
        await app.Probes["42"].ExpectAsync(1);
    }

    [Fact]
    public async Task An_explicit_subscription_lasts_from_subscribing_to_unsubscribing_across_activations()
    {
        IAsyncStream<int> stream = app.NewStream();
        (ISubscriberGrain grain, Probe probe) = app.NewSubscriber();
        (ISubscriberGrain witness, Probe witnessed) = app.NewSubscriber();
        await witness.SubscribeAsync(stream);
        await stream.OnNextAsync(1);
        await grain.SubscribeAsync(stream);
        await stream.OnNextAsync(2);
        await probe.ExpectAsync(2);
        await grain.DeactivateAsync();
        await stream.OnNextAsync(3);
        await probe.ExpectAsync(2, 3);
        Assert.Equal(1, await grain.CountHandlesAsync());

        await grain.UnsubscribeAsync();
        await stream.OnNextAsync(4);
        await witnessed.ExpectAsync(1, 2, 3, 4);
        await app.UntilStatusAsync(StreamApp.Events, static status => status.Lag == 0);
        Assert.Equal([2, 3], probe.Numbers);
        Assert.Equal(0, await grain.CountHandlesAsync());
        await Assert.ThrowsAsync<InvalidOperationException>(() => grain.RewindAsync(DurableStreamTokens.Earliest));
    }

    [Fact]
    public async Task A_generic_grain_can_subscribe()
    {
        IAsyncStream<int> stream = app.NewStream();
        await app.Cluster.Client.GetGrain<IGenericListenerGrain<int>>("generic").SubscribeAsync(stream);
        await stream.OnNextAsync(1);
        await app.Probes["generic"].ExpectAsync(1);
    }

    [Fact]
    public async Task A_filter_applies_to_each_event_of_a_batch()
    {
        IAsyncStream<int> stream = app.NewStream();
        (ISubscriberGrain grain, Probe probe) = app.NewSubscriber();
        await grain.SubscribeAsync(stream, filter: "3");
        await stream.OnNextAsync(1);
        await stream.OnNextBatchAsync([2, 3, 4, 5, 6, 7]);
        await stream.OnNextAsync(9);
        await probe.ExpectAsync(3, 6, 9);
    }

    [Fact]
    public async Task A_batch_observer_receives_events_together()
    {
        IAsyncStream<int> stream = app.NewStream();
        (ISubscriberGrain grain, Probe probe) = app.NewSubscriber();
        await grain.SubscribeToBatchesAsync(stream);
        await stream.OnNextBatchAsync([1, 2, 3]);
        await probe.ExpectAsync(1, 2, 3);
        Assert.Equal([3], probe.BatchSizes);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_blocked_observer_outside_a_grain_does_not_delay_another(bool isInSilo)
    {
        IServiceProvider services = isInSilo ? app.Cluster.Silos[0].ServiceProvider : app.Cluster.Client.ServiceProvider;
        IAsyncStream<int> stream = StreamsOf(services).GetStream<int>(app.NewStream().StreamId);
        TaskCompletionSource release = new();
        Probe blocked = new() { Handler = _ => release.Task };
        Probe other = new();
        StreamSubscriptionHandle<int> first = await stream.SubscribeAsync((IAsyncObserver<int>)blocked);
        StreamSubscriptionHandle<int> second = await stream.SubscribeAsync((IAsyncObserver<int>)other);
        await stream.OnNextAsync(1);
        await Until.TrueAsync("the observer is blocked", () => !blocked.Attempts.IsEmpty);
        await stream.OnNextAsync(2);
        await other.ExpectAsync(1, 2);
        release.SetResult();
        await blocked.ExpectAsync(1, 2);
        Assert.Equal(2, (await stream.GetAllSubscriptionHandles()).Count);
        await Task.WhenAll(first.UnsubscribeAsync(), second.UnsubscribeAsync());
        Assert.Empty(await stream.GetAllSubscriptionHandles());
    }

    [Fact]
    public async Task A_client_learns_that_its_subscription_was_removed()
    {
        IAsyncStream<int> stream = app.NewStream();
        Probe probe = new();
        StreamSubscriptionHandle<int> handle = await stream.SubscribeAsync((IAsyncObserver<int>)probe);
        await ManagerOf(app.Cluster.Silos[0].ServiceProvider).RemoveSubscription(StreamApp.Events, stream.StreamId, handle.HandleId);
        await app.RetryUntilAsync("the observer has an error", () => !probe.Errors.IsEmpty);
        Assert.IsType<FaultedSubscriptionException>(Assert.Single(probe.Errors));
    }

    [Fact]
    public async Task The_subscription_manager_subscribes_another_grain()
    {
        IAsyncStream<int> stream = app.NewStream();
        string key = StreamApp.NewKey();
        IStreamSubscriptionManager manager = ManagerOf(app.Cluster.Client.ServiceProvider);
        var grain = (GrainReference)app.Cluster.Client.GetGrain<IListenerGrain>(key);
        StreamSubscription added = await manager.AddSubscription(StreamApp.Events, stream.StreamId, grain);
        await stream.OnNextAsync(1);
        await app.Probes[key].ExpectAsync(1);
        Assert.Equal(grain.GrainId, Assert.Single(await manager.GetSubscriptions(StreamApp.Events, stream.StreamId)).GrainId);
        await manager.RemoveSubscription(StreamApp.Events, stream.StreamId, added.SubscriptionId);
        Assert.Empty(await manager.GetSubscriptions(StreamApp.Events, stream.StreamId));
    }

    [Fact]
    public async Task A_quiet_stream_rewinds_to_any_event_of_a_batch()
    {
        IAsyncStream<int> stream = app.NewStream();
        await stream.OnNextAsync(1);
        await stream.OnNextBatchAsync([2, 3, 4]);
        (ISubscriberGrain grain, Probe probe) = app.NewSubscriber();
        await grain.SubscribeAsync(stream, DurableStreamTokens.Earliest);
        await probe.ExpectAsync(1, 2, 3, 4);
        await grain.RewindAsync(probe.TokenOf(3));
        await stream.OnNextAsync(5);
        await probe.ExpectAsync(1, 2, 3, 4, 3, 4, 5);

        StreamSequenceToken future = new EventSequenceTokenV2(probe.TokenOf(5).SequenceNumber * 2);
        await Assert.ThrowsAsync<DataNotAvailableException>(() => grain.RewindAsync(future));
        await stream.OnNextAsync(6);
        await probe.ExpectAsync(1, 2, 3, 4, 3, 4, 5, 6);
    }

    [Fact]
    public async Task An_implicit_subscriber_continues_after_its_token_before_the_event_that_activated_it()
    {
        (IAsyncStream<int> stream, Probe probe) = app.NewListener();
        await stream.OnNextBatchAsync([1, 2, 3]);
        await probe.ExpectAsync(1, 2, 3);
        probe.Start = probe.TokenOf(1);
        await app.Cluster.Client.GetGrain<IListenerGrain>(stream.StreamId.GetKeyAsString()).DeactivateAsync();
        await stream.OnNextAsync(4);
        await probe.ExpectAsync(1, 2, 3, 2, 3, 4);
    }

    [Fact]
    public async Task The_request_context_and_the_trace_flow_from_producer_to_consumer()
    {
        using ActivityListener listener = new()
        {
            ShouldListenTo = static source => source.Name == GridTelemetry.ActivitySourceName,
            Sample = static (ref options) => options.Name.EndsWith($" {StreamApp.Events}", StringComparison.Ordinal)
                ? ActivitySamplingResult.AllDataAndRecorded
                : ActivitySamplingResult.None,
        };
        ActivitySource.AddActivityListener(listener);
        (IAsyncStream<int> stream, Probe probe) = app.NewListener();
        using Activity request = new Activity("request").Start();
        RequestContext.Set("tenant", "ada");
        Task first = stream.OnNextAsync(1);
        RequestContext.Remove("tenant");
        await Task.WhenAll(first, stream.OnNextAsync(2));
        await probe.ExpectAsync(1, 2);
        Assert.Equal(["ada", null], probe.Events.Select(static received => received.Tenant));
        Activity span = probe.Events.First().Span!;
        Assert.Equal(("process events", ActivityKind.Consumer, request.TraceId), (span.OperationName, span.Kind, span.TraceId));
        Assert.NotEqual(request.SpanId, span.ParentSpanId);
    }

    [Fact]
    public async Task An_event_that_is_too_large_is_refused()
    {
        IAsyncStream<byte[]> stream = StreamsOf(app.Cluster.Client.ServiceProvider).GetStream<byte[]>(app.NewStream().StreamId);
        ArgumentException error = await Assert.ThrowsAsync<ArgumentException>(() => stream.OnNextAsync(new byte[1 << 20]));
        Assert.Contains("the limit is 1048576", error.Message, StringComparison.Ordinal);
    }

    private static IStreamProvider StreamsOf(IServiceProvider services) => services.GetRequiredKeyedService<IStreamProvider>(StreamApp.Events);

    private static IStreamSubscriptionManager ManagerOf(IServiceProvider services)
    {
        Assert.True(StreamsOf(services).TryGetStreamSubscriptionManager(out IStreamSubscriptionManager? manager));
        return manager;
    }
}
