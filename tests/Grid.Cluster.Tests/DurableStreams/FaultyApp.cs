using Grid.Client;
using Grid.DurableStreams;
using Grid.OrleansProviders;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Metadata;
using Orleans.Streams;
using Orleans.Streams.Core;
using Orleans.TestingHost;

namespace Grid.Cluster.Tests.DurableStreams;

/// <summary>An application during a deployment. Only its second silo has <see cref="NewerGrain"/> and the mapper of one namespace.</summary>
internal sealed class FaultyApp : IAsyncDisposable
{
    public const int Partitions = 2;
    public const int MaxAttempts = 2;
    public const int MaxBacklogBytes = 256 << 10;

    private readonly InProcessTestCluster _cluster;
    private InProcessSiloHandle _older = null!;
    private InProcessSiloHandle _newer = null!;

    public FaultyApp(IGrid grid)
    {
        InProcessTestClusterBuilder builder = new(1);
        builder.Options.ConfigureFileLogging = false;
        builder.Options.InitializeClientOnDeploy = false;
        builder.ConfigureHost(host => host.Services.AddSingleton(grid).AddSingleton(Probes).UseTestCaches());
        builder.ConfigureSilo((_, silo) =>
        {
            silo.Configure<SiloMessagingOptions>(static messaging =>
            {
                messaging.ResponseTimeout = Until.Limit;
                messaging.AssumeHomogenousSilosForTesting = false;
            });
            silo.AddGridGrainStorageAsDefault().AddGridDurableStreams(StreamApp.Events, Configure);
            if (_older is null)
                silo.Services.PostConfigure<GrainTypeOptions>(static types => types.Classes.Remove(typeof(NewerGrain)));
            else
                silo.Services.AddKeyedSingleton<IStreamIdMapper, NewerMapper>(nameof(NewerMapper))
                    .AddSingleton<IGrainPropertiesProvider, NewerMapper>();
        });
        _cluster = builder.Build();
    }

    public Probes Probes { get; } = new();

    public IGrainFactory Grains => _older.ServiceProvider.GetRequiredService<IGrainFactory>();

    public IStreamProvider Streams => _older.ServiceProvider.GetRequiredKeyedService<IStreamProvider>(StreamApp.Events);

    public async Task StartAsync()
    {
        await _cluster.DeployAsync();
        _older = _cluster.Silos[0];
        await StartNewerAsync();
        GrainBindingsResolver types = _older.ServiceProvider.GetRequiredService<GrainBindingsResolver>();
        await Until.TrueAsync("the new type is known", () => types.GetAllBindings().Bindings.ContainsKey(GrainType.Create(NewerGrain.Type)));
    }

    public async Task StartNewerAsync() => _newer = await _cluster.StartAdditionalSiloAsync();

    public Task StopNewerAsync() => _cluster.StopSiloAsync(_newer);

    public Task KillNewerAsync() => _cluster.KillSiloAsync(_newer);

    public Task StopOlderAsync() => _cluster.StopSiloAsync(_older);

    public async ValueTask DisposeAsync() => await _cluster.ReleaseAsync();

    private static void Configure(DurableStreamOptions options)
    {
        options.PartitionCount = Partitions;
        options.MaxAttempts = MaxAttempts;
        options.RetryDelay = TimeSpan.FromMilliseconds(1);
        options.RetentionBytes = MaxBacklogBytes / 16;
        options.MaxBacklogBytes = MaxBacklogBytes;
    }

    /// <summary>Adds its binding here, because an attribute would need the mapper in every test's silo.</summary>
    private sealed class NewerMapper : IStreamIdMapper, IGrainPropertiesProvider
    {
        public IdSpan GetGrainKeyId(GrainBindings grainBindings, StreamId streamId) => IdSpan.Create(streamId.GetKeyAsString());

        public void Populate(Type grainClass, GrainType grainType, Dictionary<string, string> properties)
        {
            if (grainClass != typeof(NewerGrain))
                return;
            const string Prefix = $"{WellKnownGrainTypeProperties.BindingPrefix}.mapped.";
            properties[Prefix + WellKnownGrainTypeProperties.BindingTypeKey] = WellKnownGrainTypeProperties.StreamBindingTypeValue;
            properties[Prefix + WellKnownGrainTypeProperties.StreamBindingPatternKey] = $"namespace:{NewerGrain.MappedNamespace}";
            properties[Prefix + WellKnownGrainTypeProperties.StreamIdMapperKey] = nameof(NewerMapper);
        }
    }
}

public interface INewerGrain : IGrainWithStringKey;

[ImplicitStreamSubscription(Namespace)]
[GrainType(Type)]
public sealed class NewerGrain(Probes probes) : Grain, INewerGrain, IStreamSubscriptionObserver
{
    public const string Type = "newer";
    public const string Namespace = "durable-newer";
    public const string MappedNamespace = "durable-mapped";

    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) =>
        handleFactory.Create<int>().ResumeAsync((IAsyncObserver<int>)probes[this.GetPrimaryKeyString()]);
}

public interface ICarelessGrain : IGrainWithStringKey
{
    Task AddAsync(IAsyncStream<int> stream, int number);

    Task<int[]> GetStoredAsync();
}

/// <summary>An outbox that ignores errors, in a way that depends on the number.</summary>
public sealed class CarelessGrain([OutboxState("numbers")] IOutboxState<List<int>> numbers) : Grain, ICarelessGrain
{
    public async Task AddAsync(IAsyncStream<int> stream, int number)
    {
        numbers.State.Add(number);
        Task writing = (number % 4) switch
        {
            0 => WriteAsync(static publishing => publishing),
            1 => WriteAsync(static _ => Task.CompletedTask),
            2 => WriteAsync(static publishing => Task.WhenAny(publishing)),
            _ => WriteAgainAsync(),
        };
        await writing;

        Task WriteAsync(Func<Task, Task> treat) => numbers.WriteStateAsync(transaction => treat(transaction.PublishAsync(stream, number)));

        async Task WriteAgainAsync()
        {
            await Task.WhenAny(WriteAsync(static publishing => publishing));
            await numbers.WriteStateAsync();
        }
    }

    public async Task<int[]> GetStoredAsync()
    {
        await numbers.ReadStateAsync();
        return [.. numbers.State];
    }
}
