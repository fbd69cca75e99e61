using Grid.Client;
using Grid.Client.Hosting;
using Grid.Client.Topics;
using Grid.Cluster.Tests.Replication;
using Grid.Silo.Topics;
using Grid.Testing;
using Microsoft.Extensions.DependencyInjection;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Cluster.Tests.Client;

/// <summary>Tests the public API of topics.</summary>
public sealed class TopicTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_subscriber_that_falls_behind_gets_one_gap_and_continues()
    {
        await using InProcessGrid grid = new();
        ITopic<string> topic = grid.GetTopic<string>("news", new TopicOptions { MaxBufferedBytes = 1 });
        await using ITopicSubscription<string> subscription = await topic.SubscribeAsync(Token);
        for (int round = 0; round < 2; round++)
        {
            foreach (string text in new[] { "kept", "dropped", "dropped" })
                Assert.Equal(1, await topic.PublishAsync(text, Token));
            Assert.Equal("kept", (await NextAsync(subscription)).Value);
            Assert.True((await NextAsync(subscription)).IsGap);
        }

        await subscription.DisposeAsync();
        Assert.Equal(0, await topic.PublishAsync("unheard", Token));
        Assert.Empty(await subscription.ToListAsync(Token));
    }

    [Fact]
    public async Task A_message_of_another_type_does_not_end_a_subscription_but_disposing_of_the_grid_does()
    {
        InProcessGrid grid = new();
        ITopicSubscription<int> numbers = await grid.GetTopic<int>("sensor.*").SubscribePatternAsync(Token);
        await grid.GetTopic<string>("sensor.1").PublishAsync("text", Token);
        await grid.GetTopic<int>("sensor.2").PublishAsync(7, Token);
        await Assert.ThrowsAsync<ArgumentException>(async () => await grid.GetTopic<byte[]>("big").PublishAsync(new byte[(32 << 20) + 1], Token));

        await Assert.ThrowsAsync<GridSerializationException>(async () => _ = (await NextAsync(numbers)).Value);
        Assert.True(await NextAsync(numbers) is { Topic: "sensor.2", Value: 7 });
        await grid.DisposeAsync();
        await Assert.ThrowsAsync<ObjectDisposedException>(() => NextAsync(numbers));
    }

    [Fact]
    public async Task An_external_subscription_survives_the_loss_of_its_silo_with_a_gap()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(3, GridCluster.Small(1));
        GrainControlCalls calls = new(cluster.Client.ServiceProvider, watch: null);
        using RemoteTopicBus bus = new(calls.CreateTopicSessionAsync, Until.Limit, TimeProvider.System);
        Topic<int> outside = new(bus, "numbers", new NoSerializer(), options: null);
        await using ITopicSubscription<int> subscription = await outside.SubscribeAsync(Token);
        InProcessSiloHandle victim = cluster.Silos.First(silo => cluster.ServicesOf(silo).GetRequiredService<TopicSessionLimit>().Count > 0);
        ITopic<int> inside = cluster.ServicesOf(cluster.Silos.First(silo => silo != victim)).GetRequiredService<IGrid>().GetTopic<int>("numbers");
        await ExchangeAsync(inside, subscription, first: 0);

        await cluster.KillAsync(victim);

        Assert.True((await NextAsync(subscription)).IsGap);
        await ExchangeAsync(inside, subscription, first: 1000);
        await using ITopicSubscription<int> embedded = await inside.SubscribeAsync(Token);
        await ExchangeAsync(outside, embedded, first: 2000);
    }

    internal static async Task<TopicMessage<T>> NextAsync<T>(ITopicSubscription<T> subscription) =>
        await subscription.FirstAsync(Token).AsTask().WaitAsync(Until.Limit, Token);

    /// <summary>Checks that pipelined messages arrive in order. A stall of the machine can cause a gap, after which it tries again.</summary>
    private static Task ExchangeAsync(ITopic<int> topic, ITopicSubscription<int> subscription, int first) => Until.AnswersAsync(
        "100 messages arrive without a gap",
        async () =>
        {
            int[] numbers = [.. Enumerable.Range(first += 100, 100)];
            if (await Record.ExceptionAsync(() => Task.WhenAll(numbers.Select(n => topic.PublishAsync(n, Token).AsTask()))) is { } failure)
                return failure is GridIndeterminateException ? false : throw failure;
            List<int> received = [];
            while (received.Count < numbers.Length && await NextAsync(subscription) is { IsGap: false } message)
            {
                if (numbers.Contains(message.Value))
                    received.Add(message.Value);
            }

            Assert.Equal(numbers.Take(received.Count), received);
            return received.Count == numbers.Length;
        });
}
