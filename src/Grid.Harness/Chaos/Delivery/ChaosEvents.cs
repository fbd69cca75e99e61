using Grid.Client;
using Grid.DurableStreams;
using Grid.Harness.Chaos.Load;
using Grid.OrleansProviders;
using Orleans.Streams;

namespace Grid.Harness.Chaos.Delivery;

/// <summary>The durable streams of a chaos run. Clients and grains publish, and grains consume.</summary>
internal static class ChaosEvents
{
    /// <summary>The name of the stream provider and of the outboxes' grain storage.</summary>
    public const string Provider = "chaos";

    public const string ImplicitNamespace = "chaos-implicit";
    public const string ExplicitNamespace = "chaos-explicit";

    /// <summary>A call that a fault has swallowed would otherwise pause its producer for Orleans' response timeout.</summary>
    public static readonly TimeSpan GrainCallTimeout = TimeSpan.FromSeconds(5);

    private const int EventsPerBatch = 3;

    public static void AddTo(ISiloBuilder silo, Durability durability) => silo
        .AddGridDurableStreams(Provider, options => Configure(options, durability))
        .AddGridGrainStorage(Provider, options => options.Durability = durability);

    public static void AddTo(IClientBuilder client, Durability durability) =>
        client.AddGridDurableStreams(Provider, options => Configure(options, durability));

    /// <summary>Returns whether a grain call has failed because of a fault.</summary>
    public static bool IsOutage(Exception failure) =>
        failure is GridException or OrleansException or TimeoutException or OperationCanceledException;

    /// <summary>Returns the producers of a round, whose names start with <paramref name="prefix"/>. Each has its own stream.</summary>
    public static IEnumerable<Producer> CreateProducers(
        IReadOnlyList<HarnessClient> clients, string prefix, ChaosOptions options, PacedCallers callers)
    {
        foreach ((int number, HarnessClient client) in clients.Index())
        {
            string name = $"{prefix}-single-{number}";
            IAsyncStream<NumberedItem> single = StreamOf(client, ImplicitNamespace, name);
            yield return new ClientProducer(name, isOrdered: true, callers, events => single.OnNextAsync(events[0]));

            name = $"{prefix}-transaction-{number}";
            IAsyncStream<NumberedItem> joined = StreamOf(client, ImplicitNamespace, name);
            yield return new ClientProducer(name, isOrdered: true, callers, events =>
                ChaosTransaction.RunAsync(client.Grid, events[0], options.MessageDurability, tx => tx.PublishAsync(joined, events[0])));

            yield return CreateBatchProducer(client, $"{prefix}-batch-{number}", callers);
            yield return new OutboxProducer($"{prefix}-outbox-{number}", client.Grains);
        }
    }

    public static IAsyncStream<NumberedItem> StreamOf(HarnessClient client, string streamNamespace, string key) =>
        client.Cluster.GetStreamProvider(Provider).GetStream<NumberedItem>(streamNamespace, key);

    /// <summary>Streams share the few partitions, and the retention is so small that the logs are trimmed during the faults.</summary>
    private static void Configure(DurableStreamOptions options, Durability durability)
    {
        options.Durability = durability;
        options.PartitionCount = 6;
        options.RetentionBytes = 16 << 10;
        options.MaxBacklogBytes = 4 << 20;

        // Faulty consumers get their first dead letters within a round.
        options.MaxRetryDelay = TimeSpan.FromSeconds(2);
    }

    /// <summary>Returns a producer whose stream has an explicit subscription, which it makes before its first event.</summary>
    private static ClientProducer CreateBatchProducer(HarnessClient client, string name, PacedCallers callers)
    {
        IAsyncStream<NumberedItem> stream = StreamOf(client, ExplicitNamespace, name);
        bool isSubscribed = false;
        return new ClientProducer(name, isOrdered: true, callers, PublishAsync, EventsPerBatch);

        async Task PublishAsync(NumberedItem[] events)
        {
            if (!isSubscribed)
                await SubscribeAsync(client.Grains.GetGrain<IExplicitChaosConsumer>(name));
            isSubscribed = true;
            await stream.OnNextBatchAsync(events);
        }
    }

    private static async Task SubscribeAsync(IExplicitChaosConsumer consumer)
    {
        try
        {
            await consumer.SubscribeAsync().WaitAsync(GrainCallTimeout);
        }
        catch (Exception failure) when (IsOutage(failure))
        {
            throw new GridUnavailableException("The events were not published, because their consumer has not subscribed yet.", failure);
        }
    }
}
