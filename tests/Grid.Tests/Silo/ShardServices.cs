using System.Diagnostics.Metrics;
using Grid.Node.Telemetry;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Time;
using Grid.Silo;
using Grid.Silo.Events;
using Grid.Silo.Grains;
using Grid.Silo.Metadata;
using Grid.Silo.Records;
using Grid.Silo.Shards;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Time.Testing;
using Orleans.Storage;

namespace Grid.Tests.Silo;

/// <summary>The silo services that the parts of a shard's grain use: a store for the shard record, and event listeners.</summary>
internal sealed class ShardServices : IDisposable
{
    public ShardServices()
    {
        Provider = new ServiceCollection().AddOptions().AddMetrics().AddKeyedSingleton<IGrainStorage>(Options.Value.RecordStorage, Storage).AddSingleton<IRecordWitness>(Witness).BuildServiceProvider();
        Records = new ShardRecordStore(Provider, Options, new FailureReporter(Events, new FakeTimeProvider()), NullLogger<ShardRecordStore>.Instance, TimeProvider.System);
        IMeterFactory meters = Provider.GetRequiredService<IMeterFactory>();
        Reports = new PrimaryReports(new ReplicationInstruments(meters), new TakeoverInstruments(meters), Events, new GridSettings(Options), NullLogger<ShardGrain>.Instance);
    }

    public IOptions<GridOptions> Options { get; } = Microsoft.Extensions.Options.Options.Create(new GridOptions());

    public ServiceProvider Provider { get; }

    public LosingStorage Storage { get; } = new();

    public PresentPrimary Witness { get; } = new();

    public EventRing Events { get; } = new("127.0.0.1:1@1", new FakeTimeProvider());

    public ShardRecordStore Records { get; }

    public PrimaryReports Reports { get; }

    /// <summary>Stores a record unconditionally.</summary>
    public string Store(ShardRecord record)
    {
        Storage.Value = ShardRecordState.From(record);
        return Storage.Tag;
    }

    public void Dispose() => Provider.Dispose();
}

/// <summary>Fake grain turns that only record the notifications for the primary.</summary>
internal sealed class NotedTurns : IPrimaryTurns
{
    public List<object?> Reported { get; } = [];

    public void Run<T>(ShardPrimary primary, Action<ShardPrimary, T, Instant> step, T argument) => Reported.Add(argument);

    public Task Post(Action turn)
    {
        turn();
        return Task.CompletedTask;
    }
}
