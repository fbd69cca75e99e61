using Grid.Client;
using Grid.Client.Keyspaces;
using Grid.Client.Stores;
using Grid.Formats;
using Grid.Formats.Operations;
using Grid.Node.Stores;
using Grid.Transport;

namespace Grid.Silo.Stores;

/// <summary>Connects the stores that an application has registered to the node of a silo or an in-process grid. Thread-safe.</summary>
/// <param name="settings">The host's settings, whose routing tells the primaries of the stores.</param>
/// <param name="services">The application's services.</param>
/// <param name="grid">Returns the host's client.</param>
/// <param name="time">Times the calls of the stores.</param>
/// <param name="report">Receives each finished call.</param>
internal sealed class RegisteredStores(
    GridSettings settings, IServiceProvider services, Func<IGrid> grid, TimeProvider time, Action<StoreCallReport> report) : IDisposable
{
    /// <summary>Change tracking is limited by the CPU. More batches at a time would only delay each other until all of them time out.</summary>
    private const int MaxTrackedChangesPerCpu = 500;

    private static readonly Backoff PreloadBackoff = Backoff.FromMilliseconds(1000, 60_000);

    private readonly StoreHost _host = new(grid, services);

    public NodeStores Node { get; } = new();

    public void Dispose()
    {
        Node.Stop();
        _host.Close();
    }

    /// <summary>Returns the options that the primaries apply for a store that has been added.</summary>
    public BackedKeyspace SettingsOf(StoreRegistration registration) =>
        registration.ToSettings() with { Rules = Node.Find(registration.Keyspace)!.Store.Rules };

    /// <summary>Makes the host serve a keyspace only through its store. Misses and writes wait until the cluster has recorded it.</summary>
    /// <exception cref="ArgumentException">The keyspace has a store already.</exception>
    public void Add(StoreRegistration registration)
    {
        BackingStoreOptions options = registration.Options;
        NodeStore store = new(Connect(registration));
        StoreLimits limits = new(options.MaxBatchSize, options.MaxConcurrency, options.Timeout)
        {
            MaxChanges = store.Rules is null ? long.MaxValue : MaxTrackedChangesPerCpu * Math.Max(2, Environment.ProcessorCount),
        };
        StoreConnection connection = new(registration.Keyspace, store, limits, time, ThreadPoolWorkQueue.Instance, report)
        {
            Preload = (options.Preload, 0),
        };
        if (!Node.TryAdd(registration.Keyspace, connection))
            throw StoreRegistration.Duplicate(registration.Keyspace);
        settings.Register(registration.Keyspace, SettingsOf(registration));
    }

    /// <summary>Runs a store's preload. After a failure it starts over, which is cheap for the keys that are loaded.</summary>
    /// <returns>The totals.</returns>
    public async Task<PreloadProgress> PreloadAsync(StoreRegistration registration, Action<Exception> onFailure, CancellationToken stopping)
    {
        StoreConnection connection = Node.Find(registration.Keyspace)!;
        IRegisteredStore store = ((NodeStore)connection.Store).Registered;
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                PreloadProgress totals = await new StoreCalls(grid().GetKeyspace(registration.Keyspace))
                    .PreloadAsync(store.GetPreloadKeysAsync(stopping), new Progress(connection), stopping)
                    .ConfigureAwait(false);
                connection.Preload = (false, totals.Keys);
                return totals;
            }
            catch (Exception failure) when (!stopping.IsCancellationRequested)
            {
                onFailure(failure);
            }

            await Task.Delay(PreloadBackoff.GetDelay(attempt), time, stopping).ConfigureAwait(false);
        }
    }

    private IRegisteredStore Connect(StoreRegistration registration) =>
        registration.Connect(
            services, () => registration.Options.Serializer ?? Keyspace.Of(grid().GetKeyspace(registration.Keyspace)).Serializer, _host);

    private sealed class Progress(StoreConnection connection) : IProgress<PreloadProgress>
    {
        public void Report(PreloadProgress value) => connection.Preload = (true, value.Keys);
    }
}
