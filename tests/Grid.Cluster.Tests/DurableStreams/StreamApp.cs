using Grid.Client;
using Grid.DurableStreams;
using Grid.OrleansProviders;
using Grid.Testing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using Orleans.Configuration;
using Orleans.Streams;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Cluster.Tests.DurableStreams;

/// <summary>An Orleans cluster and its client, whose streams are in an in-process grid with a fake clock.</summary>
public sealed class StreamApp : IAsyncLifetime
{
    /// <summary>A provider with one partition, so that all its streams could delay each other.</summary>
    public const string Events = "events";

    /// <summary>A provider with small limits and no dead letters.</summary>
    public const string Small = "small";

    /// <summary>A provider like <see cref="Small"/> that sets abandoned subscriptions aside after a minute.</summary>
    public const string Guarded = "guarded";

    /// <summary>Orleans' own provider, for comparison.</summary>
    public const string Memory = "memory";

    /// <summary>Orleans' provider with a short time for retries.</summary>
    public const string BriefMemory = "brief-memory";

    public const int MaxAttempts = 3;

    public StreamApp() => Grid = new InProcessGrid(Time, configureClient: static client => client.Timeout = Until.Limit);

    public FakeTimeProvider Time { get; } = new();

    public InProcessGrid Grid { get; }

    public Probes Probes { get; } = new();

    public InProcessTestCluster Cluster { get; private set; } = null!;

    public DurableStreamAdmin Admin => Grid.GetDurableStreamAdmin(Events);

    /// <summary>A consumer whose calls time out.</summary>
    public GrainId Frozen { get; set; }

    /// <summary>Whether the silo has Orleans' filters for tracing instead of one of its own.</summary>
    public bool OnlyTracesCalls { get; init; }

    public static string NewKey() => Guid.NewGuid().ToString("N");

    public async ValueTask InitializeAsync() => await StartAsync(partitions: 1);

    public async Task StartAsync(int partitions)
    {
        InProcessTestClusterBuilder builder = new(1);
        builder.Options.ConfigureFileLogging = false;
        builder.ConfigureHost(host => host.Services.AddSingleton<IGrid>(Grid).AddSingleton(Probes).UseTestCaches());
        builder.ConfigureSilo((_, silo) => AddCallFilter(silo)
            .Configure<SiloMessagingOptions>(static messaging => messaging.ResponseTimeout = Until.Limit)
            .AddGridGrainStorageAsDefault()
            .AddGridGrainStorage("PubSubStore")
            .AddMemoryStreams(Memory, static memory => memory.ConfigurePartitioning(1))
            .AddGridDurableStreams(Events, ConfigureEvents)
            .AddMemoryStreams(BriefMemory, ConfigureBrief)
            .AddStreamFilter<MultipleFilter>(Memory)
            .AddStreamFilter<MultipleFilter>(Events)
            .AddGridDurableStreams(Guarded, ConfigureGuarded)
            .AddGridDurableStreams(Small, ConfigureSmall));
        builder.ConfigureClient(client => client
            .Configure<ClientMessagingOptions>(static messaging => messaging.ResponseTimeout = Until.Limit)
            .AddMemoryStreams(BriefMemory, static memory => memory.ConfigurePartitioning(1))
            .AddMemoryStreams(Memory, static memory => memory.ConfigurePartitioning(1))
            .AddGridDurableStreams(Events, ConfigureEvents)
            .AddGridDurableStreams(Guarded, ConfigureGuarded)
            .AddGridDurableStreams(Small, ConfigureSmall));
        Cluster = builder.Build();
        await Cluster.DeployAsync();

        ISiloBuilder AddCallFilter(ISiloBuilder silo) => OnlyTracesCalls
            ? silo.AddActivityPropagation()
            : silo.AddOutgoingGrainCallFilter(call => call.TargetId == Frozen ? throw new TimeoutException() : call.Invoke());

        static void ConfigureBrief(ISiloMemoryStreamConfigurator memory)
        {
            memory.ConfigurePartitioning(1);
            memory.ConfigurePullingAgent(static agent => agent.Configure(static one => one.MaxEventDeliveryTime = TimeSpan.FromSeconds(2)));
        }

        void ConfigureEvents(DurableStreamOptions options)
        {
            options.PartitionCount = partitions;
            options.MaxAttempts = MaxAttempts;
        }

        static void ConfigureGuarded(DurableStreamOptions options)
        {
            ConfigureSmall(options);
            options.AbandonedSubscriptionTimeout = TimeSpan.FromMinutes(1);
        }

        static void ConfigureSmall(DurableStreamOptions options)
        {
            options.PartitionCount = 1;
            options.Durability = Durability.Persisted;
            options.MaxAttempts = 1;
            options.MaxDeadLetters = 0;
            options.RetentionTime = TimeSpan.FromHours(1);
            options.RetentionBytes = 1000;
            options.MaxBacklogBytes = 4000;
        }
    }

    /// <summary>Returns the client's reference to a stream that has no implicit subscribers.</summary>
    public IAsyncStream<int> NewStream(string provider = Events) =>
        Cluster.Client.GetStreamProvider(provider).GetStream<int>("durable-explicit", NewKey());

    /// <summary>Returns a stream of a <see cref="ListenerGrain"/>, and its probe.</summary>
    public (IAsyncStream<int> Stream, Probe Probe) NewListener(string provider = Events)
    {
        string key = NewKey();
        return (Cluster.Client.GetStreamProvider(provider).GetStream<int>(ListenerGrain.Namespace, key), Probes[key]);
    }

    public (ISubscriberGrain Grain, Probe Probe) NewSubscriber()
    {
        string key = NewKey();
        return (Cluster.Client.GetGrain<ISubscriberGrain>(key), Probes[key]);
    }

    /// <summary>Advances the clock past every retry delay until a condition holds.</summary>
    public Task RetryUntilAsync(string what, Func<bool> condition) => Until.TrueAsync(what, () =>
    {
        Time.Advance(TimeSpan.FromSeconds(1));
        return condition();
    });

    public Task UntilStatusAsync(string provider, Func<DurableStreamStatus, bool> condition)
    {
        DurableStreamStatus status = default;
        return Until.AnswersAsync(
            "the status is as expected",
            async () => condition(status = await Grid.GetDurableStreamAdmin(provider).GetStatusAsync()),
            () => status.ToString());
    }

    public async ValueTask DisposeAsync()
    {
        await Cluster.ReleaseAsync();
        await Grid.DisposeAsync();
    }
}

/// <summary>The tests that share the application. They run sequentially, because they advance its clock.</summary>
[CollectionDefinition(Name)]
public sealed class SharedStreamApp : ICollectionFixture<StreamApp>
{
    public const string Name = "Durable streams";
}
