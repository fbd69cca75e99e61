using Grid.Client.Contracts;
using Grid.Silo.Topics;
using Grid.Storage.Retention;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Topics;

public sealed class TopicSessionTests
{
    [Fact]
    public async Task Beyond_the_budget_only_a_client_that_stays_behind_loses_messages()
    {
        using FakeTopicCluster cluster = new();
        TopicHub hub = cluster.Join("a");
        FakeTimeProvider time = new();
        RetentionBudget budget = new("topics", maxBytes: 1000);
        byte[] topic = [1];
        TopicSession healthy = await SubscribeAsync(), stalled = await SubscribeAsync(), dead = await SubscribeAsync();

        for (int burst = 0; burst < 3; burst++)
        {
            await hub.PublishAsync(topic, new byte[1000]);
            await hub.PublishAsync(topic, new byte[1000]);
            Assert.Equal([1000, 1000], healthy.Take().Select(static delivery => delivery.Payload?.Length));
            time.Advance(TopicSession.BurstTime);
        }

        Assert.Equal([1000, 1000, null], stalled.Take().Select(static delivery => delivery.Payload?.Length));
        dead.Close();
        Assert.Equal(0, budget.Bytes);

        async Task<TopicSession> SubscribeAsync()
        {
            TopicSession session = new(hub, budget, time, static (_, _) => { });
            await session.ExecuteAsync(new TopicRequest { Kind = TopicRequestKind.Subscribe, Name = topic, Subscription = 1 });
            return session;
        }
    }
}
