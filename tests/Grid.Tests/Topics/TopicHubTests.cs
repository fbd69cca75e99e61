using Grid.Client.Contracts.Operator;
using Grid.Security.Users;
using Grid.Silo.Topics;
using Xunit;
using static Grid.Tests.Topics.RecordingSubscriber;

namespace Grid.Tests.Topics;

/// <summary>Tests publishing and subscribing across silos.</summary>
public sealed class TopicHubTests : IDisposable
{
    private readonly FakeTopicCluster _cluster = new();
    private readonly RecordingSubscriber _subscriber = new();
    private readonly TaskCompletionSource _held = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TopicHub _a;
    private readonly TopicHub _b;

    public TopicHubTests() => (_a, _b) = (_cluster.Join("a"), _cluster.Join("b"));

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public async Task Messages_go_in_order_and_only_to_silos_with_subscribers()
    {
        TopicHub idle = _cluster.Join("idle");
        RecordingSubscriber local = new(), pattern = new();
        await _b.SubscribeAsync(Filter("news"), _subscriber);
        await _b.SubscribeAsync(Filter("news"), _subscriber);
        await _b.SubscribeAsync(Filter("n*", isPattern: true), pattern);
        await _a.SubscribeAsync(Filter("news"), local);

        int[] receivers = await Task.WhenAll(Enumerable.Range(0, 500).Select(n => PublishAsync(_a, "news", $"{n}")));

        Assert.All(receivers, count => Assert.Equal(3, count));
        foreach (RecordingSubscriber subscriber in new[] { _subscriber, pattern, local })
            await subscriber.ExpectAsync(Enumerable.Range(0, 500).Select(n => $"news={n}"));
        Assert.DoesNotContain(_cluster.Sent, sent => sent.Target == "idle" && sent.Batch.Entries.Any(entry => entry.Payload is not null));
        Assert.Equal([Bytes("news")], await idle.GetChannelsAsync(Bytes("?ews")));
        Assert.Equal((2, 1), (await idle.CountSubscribersAsync(Bytes("news")), await idle.CountPatternsAsync()));

        await _b.UnsubscribeAsync(Filter("news"), _subscriber);
        await _b.UnsubscribeAsync(Filter("n*", isPattern: true), pattern);
        Assert.Equal(1, await PublishAsync(_a, "news", "last"));
    }

    [Fact]
    public async Task A_new_silo_holds_its_first_messages_until_it_knows_the_subscriptions()
    {
        await _b.SubscribeAsync(Filter("news"), _subscriber);
        TaskCompletionSource release = Hold("new");
        TopicHub joined = _cluster.Join("new");

        Task<int>[] published = [.. Enumerable.Range(0, 50).Select(n => PublishAsync(joined, "news", $"{n}"))];
        Assert.DoesNotContain(published, task => task.IsCompleted);
        release.SetResult();

        Assert.All(await Task.WhenAll(published), count => Assert.Equal(1, count));
        await _subscriber.ExpectAsync(Enumerable.Range(0, 50).Select(n => $"news={n}"));
    }

    [Fact]
    public async Task A_batch_whose_response_was_lost_is_delivered_once()
    {
        await _b.SubscribeAsync(Filter("news"), _subscriber);
        int failures = 1;
        _cluster.Intercept = (_, batch, deliver) =>
        {
            deliver();
            return batch.Entries.Any(entry => entry.Payload is not null) && failures-- > 0 ? throw new TimeoutException() : Task.CompletedTask;
        };

        await PublishAsync(_a, "news", "1");
        await _subscriber.ExpectAsync("news=1");
        await PublishAsync(_a, "news", "2");
        await _subscriber.ExpectAsync("news=2");
    }

    [Fact]
    public async Task A_dead_or_older_silo_releases_its_waiters_and_loses_its_subscriptions()
    {
        await _b.SubscribeAsync(Filter("news"), new RecordingSubscriber());
        Hold("b");
        Task subscribed = _a.SubscribeAsync(Filter("news"), _subscriber);
        Assert.False(subscribed.IsCompleted);

        _cluster.Exclude("b");

        await subscribed;
        Assert.Equal(1, await PublishAsync(_a, "news", "1"));
    }

    [Fact]
    public async Task A_subscriber_gets_a_gap_when_an_unreachable_silo_learns_of_it_despite_churn()
    {
        RecordingSubscriber remote = new();
        await _a.SubscribeAsync(Filter("other"), remote);
        _cluster.Intercept = (target, _, deliver) => target == "b" ? Task.Run(deliver) : throw new TimeoutException();
        await _b.SubscribeAsync(Filter("news"), _subscriber);
        for (int i = 0; i < TopicHub.MaxSurplusUpdates; i++)
        {
            await _b.SubscribeAsync(Filter($"{i}"), _subscriber);
            await _b.UnsubscribeAsync(Filter($"{i}"), _subscriber);
        }

        _cluster.Intercept = null;

        await _subscriber.ExpectAsync("gap");

        // The overflowing queue was replaced by a gap and a list of the subscriptions.
        await remote.ExpectAsync("gap");
        Assert.Equal(1, await PublishAsync(_a, "news", "1"));
    }

    [Fact]
    public async Task A_slow_silo_first_slows_the_publisher_and_then_gets_a_gap()
    {
        await _b.SubscribeAsync(Filter("big"), _subscriber);
        await PublishAsync(_a, "other", "");
        TaskCompletionSource release = Hold("b");
        byte[] payload = new byte[8 << 20];

        // The queue must not shrink while it overflows, or one more message and a second gap would follow the first gap.
        Task<int> first = _a.PublishAsync(Bytes("big"), payload).AsTask();
        await _held.Task.WaitAsync(TestContext.Current.CancellationToken);
        Task<int>[] published = [first, .. Enumerable.Range(0, 19).Select(_ => _a.PublishAsync(Bytes("big"), payload).AsTask())];
        Assert.False(published[^1].IsCompleted);
        release.SetResult();
        await Task.WhenAll(published);

        int delivered = 0;
        while (await _subscriber.NextAsync() != "gap")
            delivered++;
        Assert.InRange(delivered, 8, 9);
        await PublishAsync(_a, "big", "again");
        await _subscriber.ExpectAsync("big=again");
    }

    [Theory]
    [InlineData("*=read", "any*", true, true)]
    [InlineData("topic/orders=read", "orders", false, true)]
    [InlineData("topic/orders=read", "orders2", false, false)]
    [InlineData("topic/orders=read", "orders*", true, false)]
    [InlineData("topic/orders.*=read", "orders.[ab]?", true, true)]
    [InlineData("topic/orders.*=read", "orders*", true, false)]
    [InlineData("topic/a?*=read", "a?b", true, false)]
    [InlineData("topic/*=write", "orders", false, false)]
    [InlineData("orders=read", "orders", false, false)]
    [InlineData("t*=read", "orders", false, false)]
    public void A_grant_must_cover_every_channel_of_a_subscription(string grant, string name, bool isPattern, bool isAllowed)
    {
        KnownUser user = new(new UserRecord { Name = "ada", Password = "", Grants = [grant] });
        Assert.Equal(isAllowed, user.OnTopic(Bytes(name), isPattern).HasFlag(GridPermissions.Read));
    }

    private static Task<int> PublishAsync(TopicHub hub, string channel, string message) => hub.PublishAsync(Bytes(channel), Bytes(message)).AsTask();

    /// <summary>Holds the calls to a silo until the result is completed. The first such call completes <see cref="_held"/>.</summary>
    private TaskCompletionSource Hold(string silo)
    {
        TaskCompletionSource release = new(TaskCreationOptions.RunContinuationsAsynchronously);
        _cluster.Intercept = async (target, _, deliver) =>
        {
            if (target == silo)
            {
                _held.TrySetResult();
                await release.Task;
            }

            deliver();
        };
        return release;
    }
}
