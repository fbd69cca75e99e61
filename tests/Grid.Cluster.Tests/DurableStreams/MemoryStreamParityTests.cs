using Orleans.Streams;
using Xunit;

namespace Grid.Cluster.Tests.DurableStreams;

/// <summary>Runs each scenario on Orleans' memory streams too, which shows that its expectation is Orleans' behavior.</summary>
[Collection(SharedStreamApp.Name)]
public sealed class MemoryStreamParityTests(StreamApp app)
{
    public static TheoryData<string> Providers => [StreamApp.Memory, StreamApp.Events];

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task A_call_filter_sees_and_changes_the_context_of_each_event(string provider)
    {
        (IAsyncStream<int> stream, Probe probe) = app.NewListener(provider);
        TaskCompletionSource published = new();
        probe.Handler = _ => published.Task;
        Random random = new(1);
        string?[] tenants = [.. Enumerable.Range(0, 30).Select(_ => random.Next(3) is > 0 and var tenant ? $"filtered-{tenant}" : null)];
        foreach ((int number, string? tenant) in tenants.Index())
        {
            RequestContext.Clear();
            if (tenant is not null)
                RequestContext.Set("tenant", tenant);
            await stream.OnNextAsync(number);
        }

        published.SetResult();
        await probe.ExpectAsync([.. Enumerable.Range(0, tenants.Length)]);
        Assert.Equal(tenants.Select(static tenant => tenant?.ToUpperInvariant()), probe.Events.Select(static one => (string?)one.Tenant));
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task A_failed_event_is_retried_before_the_next(string provider)
    {
        (IAsyncStream<int> stream, Probe probe) = app.NewListener(provider);
        probe.Handler = _ => probe.Attempts.Count == 1 ? throw new FormatException() : Task.CompletedTask;
        await stream.OnNextAsync(1);
        await stream.OnNextAsync(2);
        await app.RetryUntilAsync("both events have arrived", () => probe.Events.Count == 2);
        Assert.Equal([1, 1, 2], probe.Attempts);
        Assert.Empty(probe.Errors);
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task A_republished_event_passes_a_hanging_consumer_with_its_context(string provider)
    {
        (IAsyncStream<int> stream, Probe forwarder) = app.NewListener(provider);
        (IAsyncStream<int> next, Probe probe) = app.NewListener(provider);
        TaskCompletionSource release = new();
        forwarder.Handler = number => Task.WhenAll(next.OnNextAsync(number), release.Task);
        RequestContext.Set("tenant", "ada");
        await stream.OnNextAsync(1);
        await probe.ExpectAsync(1);
        release.SetResult();
        Assert.Equal("ada", probe.Events.Single().Tenant);
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task A_reactivated_implicit_subscriber_continues_after_its_token(string provider)
    {
        (IAsyncStream<int> stream, Probe probe) = app.NewListener(provider);
        await stream.OnNextAsync(1);
        await probe.ExpectAsync(1);
        probe.Start = probe.TokenOf(1);
        await app.Cluster.Client.GetGrain<IListenerGrain>(stream.StreamId.GetKeyAsString()).DeactivateAsync();
        await stream.OnNextAsync(2);
        await probe.ExpectAsync(1, 2);
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task A_generated_mix_of_events_and_batches_arrives_in_order_with_increasing_tokens(string provider)
    {
        (IAsyncStream<int> stream, Probe probe) = app.NewListener(provider);
        Random random = new(2);
        int count = 0;
        while (count < 200)
        {
            int[] batch = [.. Enumerable.Range(count, random.Next(1, 8))];
            count += batch.Length;
            await (batch is [var only] ? stream.OnNextAsync(only) : stream.OnNextBatchAsync(batch));
        }

        await probe.ExpectAsync([.. Enumerable.Range(0, count)]);
        StreamSequenceToken[] tokens = [.. probe.Events.Select(static one => one.Token)];
        Assert.Equal(tokens, tokens.Distinct().Order());
    }

    [Theory]
    [InlineData(StreamApp.BriefMemory)]
    [InlineData(StreamApp.Events)]
    public async Task An_event_that_keeps_failing_is_reported_and_the_subscription_continues(string provider)
    {
        (IAsyncStream<int> stream, Probe probe) = app.NewListener(provider);
        probe.FailOn(1);
        await stream.OnNextAsync(1);
        await app.RetryUntilAsync("the failure is reported", () => probe.Errors.OfType<StreamEventDeliveryFailureException>().Any());

        await stream.OnNextAsync(2);

        await probe.ExpectAsync(2);
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task An_event_outlasts_a_failed_activation(string provider)
    {
        (IAsyncStream<int> stream, Probe probe) = app.NewListener(provider);
        int activations = 0;
        probe.Activating = () => Interlocked.Increment(ref activations) == 1 ? throw new FormatException() : Task.CompletedTask;

        await stream.OnNextAsync(1);

        await app.RetryUntilAsync("the event has arrived", () => !probe.Events.IsEmpty);
        Assert.Equal([1], probe.Numbers);
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task A_hanging_grain_and_a_frozen_client_delay_no_other_subscriber_and_catch_up(string provider)
    {
        IAsyncStream<int> stream = app.NewStream(provider);
        (ISubscriberGrain grain, Probe probe) = app.NewSubscriber();
        TaskCompletionSource release = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Probe client = new();
        probe.Handler = client.Handler = _ => release.Task;
        await grain.SubscribeAsync(stream);
        await stream.SubscribeAsync((IAsyncObserver<int>)client);
        Probe witness = await AddWitnessAsync(stream);

        await PublishAsync(stream, 1, 2, 3);

        await witness.ExpectAsync(1, 2, 3);
        await Until.TrueAsync("both handlers hang", () => !probe.Attempts.IsEmpty && !client.Attempts.IsEmpty);
        Assert.Equal([1, 1], probe.Attempts.Concat(client.Attempts));
        release.SetResult();
        await probe.ExpectAsync(1, 2, 3);
        await client.ExpectAsync(1, 2, 3);
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task A_grain_that_never_resumes_stays_subscribed_and_delays_no_other(string provider)
    {
        IAsyncStream<int> stream = app.NewStream(provider);
        (ISubscriberGrain grain, Probe probe) = app.NewSubscriber();
        await grain.SubscribeAsync(stream);
        await grain.DeactivateAsync(resumes: false);
        Probe witness = await AddWitnessAsync(stream);

        await PublishAsync(stream, 1, 2);

        await witness.ExpectAsync(1, 2);
        Assert.Empty(probe.Attempts);
        Assert.Equal(1, await grain.UnsubscribeAllAsync(stream));
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task A_stored_handle_resumes_a_subscription_until_it_ends(string provider)
    {
        IAsyncStream<int> stream = app.NewStream(provider);
        (ISubscriberGrain grain, Probe probe) = app.NewSubscriber();
        await grain.SubscribeAsync(stream);
        Probe witness = await AddWitnessAsync(stream);
        await grain.DeactivateAsync();
        await stream.OnNextAsync(1);
        await probe.ExpectAsync(1);
        Assert.Equal(1, await grain.CountHandlesAsync());

        Assert.Equal(1, await grain.UnsubscribeAllAsync(stream));
        await stream.OnNextAsync(2);

        await witness.ExpectAsync(1, 2);
        Assert.Equal([1], probe.Numbers);
        Assert.Equal(0, await grain.CountHandlesAsync());
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task A_grain_that_subscribes_twice_receives_each_event_twice(string provider)
    {
        IAsyncStream<int> stream = app.NewStream(provider);
        (ISubscriberGrain grain, Probe probe) = app.NewSubscriber();
        await grain.SubscribeAsync(stream);
        await grain.SubscribeAsync(stream);

        await stream.OnNextAsync(1);

        await probe.ExpectAsync(1, 1);
        Assert.Equal(2, await grain.UnsubscribeAllAsync(stream));
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task An_explicit_subscription_starts_at_its_token_and_rewinds_to_one(string provider)
    {
        IAsyncStream<int> stream = app.NewStream(provider);
        (ISubscriberGrain grain, Probe probe) = app.NewSubscriber();
        Probe witness = await AddWitnessAsync(stream);
        await PublishAsync(stream, 1, 2, 3);
        await witness.ExpectAsync(1, 2, 3);

        await grain.SubscribeAsync(stream, witness.TokenOf(2));
        await probe.ExpectAsync(2, 3);
        await grain.RewindAsync(witness.TokenOf(1));
        await stream.OnNextAsync(4);

        await probe.ExpectAsync(2, 3, 1, 2, 3, 4);
        await witness.ExpectAsync(1, 2, 3, 4);
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task Resuming_replaces_the_observer_of_the_same_subscription(string provider)
    {
        IAsyncStream<int> stream = app.NewStream(provider);
        Probe replaced = new();
        Probe probe = new();
        StreamSubscriptionHandle<int> first = await stream.SubscribeAsync((IAsyncObserver<int>)replaced);

        StreamSubscriptionHandle<int> second = await first.ResumeAsync((IAsyncObserver<int>)probe);
        await stream.OnNextAsync(1);

        await probe.ExpectAsync(1);
        Assert.Empty(replaced.Attempts);
        Assert.Equal((first.HandleId, stream.StreamId, provider), (second.HandleId, second.StreamId, second.ProviderName));
        Assert.Equal(second, Assert.Single(await stream.GetAllSubscriptionHandles()));
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task A_handler_can_end_its_own_subscription(string provider)
    {
        IAsyncStream<int> stream = app.NewStream(provider);
        Probe probe = new();
        StreamSubscriptionHandle<int> handle = await stream.SubscribeAsync((IAsyncObserver<int>)probe);
        probe.Handler = _ => handle.UnsubscribeAsync();
        Probe witness = await AddWitnessAsync(stream);

        await PublishAsync(stream, 1, 2);

        await witness.ExpectAsync(1, 2);
        await probe.ExpectAsync(1);
        Assert.Empty(await stream.GetAllSubscriptionHandles());
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task A_stream_filter_selects_events_by_the_data_of_their_subscription(string provider)
    {
        IAsyncStream<int> stream = app.NewStream(provider);
        (ISubscriberGrain grain, Probe probe) = app.NewSubscriber();
        await grain.SubscribeAsync(stream, filter: "2");

        await PublishAsync(stream, 1, 2, 3, 4);

        await probe.ExpectAsync(2, 4);
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task A_batch_observer_receives_a_batch_in_one_call(string provider)
    {
        IAsyncStream<int> stream = app.NewStream(provider);
        (ISubscriberGrain grain, Probe probe) = app.NewSubscriber();
        await grain.SubscribeToBatchesAsync(stream);

        await stream.OnNextBatchAsync([1, 2, 3]);

        await probe.ExpectAsync(1, 2, 3);
        Assert.Equal([3], probe.BatchSizes);
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task A_handler_can_forward_an_event_with_its_token(string provider)
    {
        (IAsyncStream<int> stream, Probe probe) = app.NewListener(provider);
        IAsyncStream<int> source = app.NewStream(provider);
        await source.SubscribeAsync((item, token) => stream.OnNextAsync(item, token));

        await PublishAsync(source, 1, 2);

        await probe.ExpectAsync(1, 2);
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task A_handler_can_publish_to_its_own_stream(string provider)
    {
        (IAsyncStream<int> stream, Probe probe) = app.NewListener(provider);
        probe.Handler = number => number < 3 ? stream.OnNextAsync(number + 1) : Task.CompletedTask;

        await stream.OnNextAsync(1);

        await probe.ExpectAsync(1, 2, 3);
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task An_event_is_a_copy_that_keeps_its_derived_type(string provider)
    {
        IAsyncStream<object> stream = app.Cluster.Client.GetStreamProvider(provider).GetStream<object>(app.NewStream().StreamId);
        TaskCompletionSource<object> received = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await stream.SubscribeAsync((item, _) => Task.FromResult(received.TrySetResult(item)));
        Tally sent = new() { Count = 1 };

        await stream.OnNextAsync(sent);
        sent.Count = 2;

        await Until.OverAsync("the delivery", received.Task);
        Assert.Equal(1, Assert.IsType<Tally>(await received.Task).Count);
    }

    [Theory]
    [InlineData(StreamApp.BriefMemory)]
    [InlineData(StreamApp.Events)]
    public async Task An_event_of_another_type_is_reported_as_a_failure(string provider)
    {
        string key = StreamApp.NewKey();
        Probe probe = app.Probes[key];
        IAsyncStream<string> texts = app.Cluster.Client.GetStreamProvider(provider).GetStream<string>(ListenerGrain.Namespace, key);

        await texts.OnNextAsync("text");

        await app.RetryUntilAsync("the failure is reported", () => probe.Errors.OfType<StreamEventDeliveryFailureException>().Any());
        Assert.Empty(probe.Attempts);
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task A_stream_is_a_rewindable_value_that_cannot_end(string provider)
    {
        IAsyncStream<int> stream = app.NewStream(provider);

        Assert.True(stream.IsRewindable);
        Assert.Equal(stream, app.Cluster.Client.GetStreamProvider(provider).GetStream<int>(stream.StreamId));
        Assert.NotEqual(stream, app.NewStream(provider));
        await Assert.ThrowsAnyAsync<SystemException>(stream.OnCompletedAsync);
        await Assert.ThrowsAnyAsync<SystemException>(() => stream.OnErrorAsync(new FormatException()));
    }

    private static async Task PublishAsync(IAsyncStream<int> stream, params int[] numbers)
    {
        foreach (int number in numbers)
            await stream.OnNextAsync(number);
    }

    private async Task<Probe> AddWitnessAsync(IAsyncStream<int> stream)
    {
        (ISubscriberGrain grain, Probe probe) = app.NewSubscriber();
        await grain.SubscribeAsync(stream);
        return probe;
    }
}
