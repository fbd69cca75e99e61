using System.Collections.Immutable;
using Grid.Admin.Queues;
using Grid.Client;
using Grid.DurableStreams;
using Grid.DurableStreams.Storage;
using Orleans.Metadata;
using Orleans.Streams;
using Xunit;

namespace Grid.Cluster.Tests.DurableStreams;

[Collection(SharedStreamApp.Name)]
public sealed class SubscriptionAdminTests(StreamApp app)
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private ProviderStore Store => new(app.Grid, StreamApp.Events, Durability.Replicated);

    [Fact]
    public async Task An_operator_sees_a_failing_subscription_skips_its_event_and_rewinds_it()
    {
        (IAsyncStream<int> stream, Probe probe) = app.NewListener();
        probe.FailOn(2);
        await stream.OnNextAsync(1);
        app.Time.Advance(TimeSpan.FromSeconds(1));
        await stream.OnNextBatchAsync([2, 3]);
        StreamSubscriptionStatus status = await UntilAsync(stream, static status => status.Attempts == 1);
        Assert.Equal((2, "System.FormatException: Cannot handle 2."), (status.Lag, status.LastError));
        Assert.Equal($"listener/{stream.StreamId.GetKeyAsString()}", $"{status.Consumer}");

        Assert.True(await app.Admin.SkipEventAsync(status.Id, null, Token));
        await probe.ExpectAsync(1, 3);
        Assert.Equal("2", Assert.Single(await DeadLettersOfAsync(stream)).PayloadText);
        await UntilAsync(stream, static status => status is { Lag: 0, LastError: null });
        Assert.False(await app.Admin.SkipEventAsync(status.Id, stream.StreamId, Token));

        probe.FailOn(-1);
        Assert.True(await app.Admin.RewindSubscriptionAsync(status.Id, app.Time.GetUtcNow(), stream.StreamId, Token));
        await probe.ExpectAsync(1, 3, 2, 3);

        InspectedSubscriptions subscriptions = new(app.Grid, StreamApp.Events, $"{stream.StreamId}", Token);
        Assert.Contains("continues with new events", (await subscriptions.RemoveAsync($"{status.Id}")).Warning, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_rewind_never_skips_and_a_removal_frees_the_backlog()
    {
        IAsyncStream<int> stream = app.NewStream();
        (ISubscriberGrain grain, Probe probe) = app.NewSubscriber();
        probe.FailOn(1);
        await grain.SubscribeAsync(stream);
        await stream.OnNextBatchAsync([1, 2]);
        Guid id = (await UntilAsync(stream, static status => status.Attempts == 1)).Id;
        await app.Admin.RewindSubscriptionAsync(id, app.Time.GetUtcNow().AddHours(1), null, Token);
        await Until.TrueAsync("the event is attempted again", () => probe.Attempts.Count > 1);
        Assert.Equal([1, 1], probe.Attempts);

        Assert.True(await app.Admin.RemoveSubscriptionAsync(id, null, Token));
        Assert.False(await app.Admin.RemoveSubscriptionAsync(id, null, Token));
        await app.UntilStatusAsync(StreamApp.Events, static status => status is { Lag: 0, BacklogBytes: 0 });
    }

    [Fact]
    public async Task The_events_of_a_deleted_grain_class_wait_until_it_is_retired()
    {
        var type = GrainType.Create("deleted");
        Dictionary<string, string> binding = new() { ["type"] = "stream", ["pattern"] = "namespace:deleted" };
        await Store.GrainTypes.SetAsync(new GrainBindings(type, [binding.ToImmutableDictionary()]), Token);
        IAsyncStream<int> stream = app.Cluster.Client.GetStreamProvider(StreamApp.Events).GetStream<int>("deleted", "key");
        await Until.AnswersAsync("an event waits", async () =>
        {
            await stream.OnNextAsync(1);
            return await app.Admin.GetSubscriptionsAsync(stream.StreamId, 1, Token) is [{ LastError: not null, Attempts: 0 }];
        });

        await stream.OnNextAsync(2);
        await app.Admin.SkipEventAsync((await UntilAsync(stream, static _ => true)).Id, null, Token);
        await Until.AnswersAsync("the event is a dead letter", async () => (await DeadLettersOfAsync(stream)).Any());

        Assert.True(await app.Admin.RetireGrainTypeAsync(type, Token));
        await app.UntilStatusAsync(StreamApp.Events, static status => status.Lag == 0);
        Assert.False(await app.Admin.RetireGrainTypeAsync(type, Token));

        // The owner would discard the replayed event.
        StreamEntryId letter = Assert.Single(await DeadLettersOfAsync(stream)).Id;
        await Assert.ThrowsAsync<InvalidOperationException>(() => app.Admin.ReplayDeadLetterAsync(letter, Token));
        Assert.True(await app.Admin.DeleteDeadLetterAsync(letter, Token));
    }

    [Theory]
    [InlineData("orders/eu", "2026/17", "orders/eu/2026/17")]
    [InlineData(null, "orders", "null/orders")]
    [InlineData("orders", "00112233445546778899aabbccddeeff", "orders/00112233-4455-4677-8899-aabbccddeeff")]
    public async Task An_operator_can_name_any_stream(string? space, string key, string text)
    {
        (ISubscriberGrain grain, _) = app.NewSubscriber();
        await grain.SubscribeAsync(app.Cluster.Client.GetStreamProvider(StreamApp.Events).GetStream<int>(StreamId.Create(space!, key)));
        InspectedSubscriptions subscriptions = new(app.Grid, StreamApp.Events, text, Token);
        await subscriptions.RemoveAsync($"{Assert.Single(await subscriptions.ListAsync(10)).Id}");
        Assert.Empty(await subscriptions.ListAsync(10));
    }

    [Fact]
    public async Task An_unreadable_event_waits_for_a_deployment_before_it_uses_attempts()
    {
        (IAsyncStream<int> stream, Probe probe) = app.NewListener();
        await Store.GetPartition(0).AppendAsync([new LogEntry(LogEntryKind.Events, stream.StreamId) { Events = [new byte[] { 0x30 }] }.Encode()]);
        await stream.OnNextAsync(1);
        Assert.Equal(0, (await UntilAsync(stream, static status => status.LastError is not null)).Attempts);
        app.Time.Advance(TimeSpan.FromMinutes(15));
        await app.RetryUntilAsync("the next event has arrived", () => !probe.Events.IsEmpty);
        Assert.Contains("cannot be deserialized", Assert.Single(await DeadLettersOfAsync(stream)).Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_subscriber_that_is_gone_is_removed_even_if_its_stream_has_no_events()
    {
        IAsyncStream<int> stream = app.NewStream();
        Probe live = new();
        StreamSubscriptionHandle<int> handle = await stream.SubscribeAsync((IAsyncObserver<int>)live);
        GrainId consumer = (await UntilAsync(stream, static _ => true)).Consumer;
        GrainId gone = GrainId.Create(consumer.Type, IdSpan.Create($"{StreamApp.NewKey()}+{StreamApp.NewKey()}"));
        await Store.GetPartition(0).Subscriptions.AddAsync(Subscription.OfClient(stream.StreamId, gone), start: null);
        Assert.True(await app.Admin.GetSubscriptionsAsync(stream.StreamId, 2, Token) is [_, _]);

        await Until.AnswersAsync("only one subscription is left", async () =>
        {
            app.Time.Advance(TimeSpan.FromMinutes(10));
            return await app.Admin.GetSubscriptionsAsync(stream.StreamId, 2, Token) is [_];
        });
        await stream.OnNextAsync(1);
        await live.ExpectAsync(1);
        await handle.UnsubscribeAsync();
    }

    [Fact]
    public async Task A_client_that_stops_answering_loses_its_subscription_but_a_slow_one_does_not()
    {
        IAsyncStream<int> stream = app.NewStream();
        await stream.SubscribeAsync((IAsyncObserver<int>)new Probe());
        app.Frozen = (await UntilAsync(stream, static _ => true)).Consumer;
        TaskCompletionSource release = new();
        TaskCompletionSource releaseSecond = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Probe slow = new() { Handler = number => number == 1 ? release.Task : releaseSecond.Task };
        StreamSubscriptionHandle<int> handle = await stream.SubscribeAsync((IAsyncObserver<int>)slow);
        await stream.OnNextBatchAsync([1, 2]);
        await Until.AnswersAsync("only the slow subscription is left", async () =>
        {
            app.Time.Advance(TimeSpan.FromSeconds(5));
            return await app.Admin.GetSubscriptionsAsync(stream.StreamId, 2, Token) is [{ LastError: "The handler has not returned yet." }];
        });
        release.SetResult();

        // The progress is stored although the next handler is slow too.
        await UntilAsync(stream, static status => status.Lag == 1);
        releaseSecond.SetResult();
        await slow.ExpectAsync(1, 2);
        await handle.UnsubscribeAsync();
    }

    private async Task<IEnumerable<StreamDeadLetter>> DeadLettersOfAsync(IAsyncStream stream) =>
        (await app.Admin.GetDeadLettersAsync(cancellationToken: Token)).Where(letter => letter.StreamId == stream.StreamId);

    private async Task<StreamSubscriptionStatus> UntilAsync(IAsyncStream stream, Func<StreamSubscriptionStatus, bool> condition)
    {
        IReadOnlyList<StreamSubscriptionStatus> listed = [];
        await Until.AnswersAsync(
            "the subscription is as expected",
            async () => (listed = await app.Admin.GetSubscriptionsAsync(stream.StreamId, 2, Token)) is [var only] && condition(only),
            () => string.Join('\n', listed));
        return listed[0];
    }
}
