using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Grid.Caching;
using Grid.Client;
using Grid.Cluster.Tests.Embedding;
using Grid.Testing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Grid.Cluster.Tests.TypeChanges;

/// <summary>An in-process grid with its reports of unknown members.</summary>
internal sealed class ObservedGrid : IAsyncDisposable
{
    private readonly ConcurrentQueue<string> _log = new();
    private readonly MeterListener _listener = new();

    public ObservedGrid(bool isStrict, params GridProcedure[] procedures)
        : this(isStrict, static _ => { }, procedures)
    {
    }

    /// <summary>If <paramref name="isStrict"/> is null, the grid has its default.</summary>
    public ObservedGrid(bool? isStrict, Action<IServiceCollection> configure, params GridProcedure[] procedures)
    {
        IServiceCollection services = new ServiceCollection().AddMetrics().AddLogging(logging => logging.AddProvider(new LineLog(_log)));
        services.AddGridHybridCache().AddInProcessGrid().Configure<GridClientOptions>(client =>
        {
            client.StrictTypes = isStrict ?? client.StrictTypes;
            client.Timeout = Until.Limit;
        });
        foreach (GridProcedure procedure in procedures)
            services.AddSingleton(procedure);
        configure(services);
        Services = services.BuildServiceProvider();
        IMeterFactory meters = Services.GetRequiredService<IMeterFactory>();
        _listener.InstrumentPublished = (instrument, listener) =>
        {
            if (instrument.Meter.Scope == meters && instrument.Name == "grid.client.unknown_members")
                listener.EnableMeasurementEvents(instrument);
        };
        _listener.SetMeasurementEventCallback<long>((_, _, tags, _) => Outcomes.Enqueue((string)tags[0].Value!));
        _listener.Start();
    }

    public ServiceProvider Services { get; }

    public IGrid Grid => Services.GetRequiredService<IGrid>();

    /// <summary>The outcome of each measurement.</summary>
    public ConcurrentQueue<string> Outcomes { get; } = new();

    public IEnumerable<string> Warnings => _log.Where(static line => line.Contains("cannot keep", StringComparison.Ordinal));

    /// <summary>Returns one keyspace as a release with this type sees it.</summary>
    public IKeyspace<string, T> As<T>() => Grid.GetKeyspace<string, T>("values");

    public async Task<T> GetAsync<T>(string key) => (await As<T>().GetAsync(key)).Value!;

    public ValueTask DisposeAsync()
    {
        _listener.Dispose();
        return Services.DisposeAsync();
    }
}

/// <summary>A procedure that runs a delegate.</summary>
internal sealed class InlineProcedure<T>(GridProcedureReference<T, int> reference, Func<ProcedureContext, T, ValueTask<int>> run)
    : GridProcedure<T, int>(reference)
{
    protected override ValueTask<int> RunAsync(ProcedureContext context, T argument) => run(context, argument);
}
