using Grid.Client;
using Grid.Silo;
using Grid.Silo.InProcess;
using Grid.Silo.Stores;
using Microsoft.Extensions.Options;

namespace Grid.Testing;

/// <summary>
/// An <see cref="IGrid"/> for tests. It runs the real client and storage engine in this process, without a silo, ports, files or dedicated
/// threads. Each instance starts empty and shares no data with others.
/// </summary>
/// <remarks>
/// Thread-safe. Expiry, lock leases and the timeouts of waits follow the given <see cref="TimeProvider"/>; call timeouts use the system
/// clock. Nothing is replicated or written to disk, and every <see cref="Durability"/> is accepted.
/// </remarks>
public sealed class InProcessGrid : IGrid, IAsyncDisposable, IDisposable
{
    private readonly InProcessHost _host;
    private readonly IGrid _client;

    /// <summary>Creates an empty grid, which is ready immediately.</summary>
    /// <param name="timeProvider">The clock for expiry, such as a <c>FakeTimeProvider</c>, or null for the system clock.</param>
    /// <param name="configure">Configures the shard count, keyspaces, procedures and the memory limit. Other options have no effect.</param>
    /// <param name="configureClient">Configures the client's defaults, limits and serializer.</param>
    /// <exception cref="OptionsValidationException">An option is invalid.</exception>
    public InProcessGrid(
        TimeProvider? timeProvider = null, Action<GridOptions>? configure = null, Action<GridClientOptions>? configureClient = null)
        : this(
            timeProvider,
            InProcessHost.BuildSettings(configure),
            InProcessHost.BuildClientOptions(configureClient),
            services: null)
    {
    }

    internal InProcessGrid(TimeProvider? timeProvider, GridSettings settings, GridClientOptions options, IServiceProvider? services)
    {
        TimeProvider time = timeProvider ?? TimeProvider.System;
        TimeProvider = time;
        _host = new InProcessHost(time, settings, options, services, owner: this);
        _client = _host.Client;
        _host.Start();
    }

    /// <inheritdoc/>
    public TimeProvider TimeProvider { get; }

    /// <inheritdoc/>
    public Durability DefaultDurability => _client.DefaultDurability;

    /// <inheritdoc/>
    public IKeyspace GetKeyspace(string name, KeyspaceOptions? options = null) => _client.GetKeyspace(name, options);

    /// <inheritdoc/>
    public IKeyspace<TKey, TValue> GetKeyspace<TKey, TValue>(string name, KeyspaceOptions? options = null)
        where TKey : notnull => _client.GetKeyspace<TKey, TValue>(name, options);

    /// <inheritdoc/>
    public ITopic<T> GetTopic<T>(string name, TopicOptions? options = null) => _client.GetTopic<T>(name, options);

    /// <inheritdoc/>
    public ValueTask<TResult> RunTransactionAsync<TResult>(
        Func<IGridTransaction, Task<TResult>> body, GridTransactionOptions? options = null, CancellationToken cancellationToken = default) =>
        _client.RunTransactionAsync(body, options, cancellationToken);

    /// <inheritdoc/>
    public ValueTask RunTransactionAsync(
        Func<IGridTransaction, Task> body, GridTransactionOptions? options = null, CancellationToken cancellationToken = default) =>
        _client.RunTransactionAsync(body, options, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<KeyspaceSettings> GetKeyspaceSettingsAsync(string name, CancellationToken cancellationToken = default) =>
        _client.GetKeyspaceSettingsAsync(name, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<KeyspaceSettings> ConfigureKeyspaceAsync(
        string name, KeyspaceSettings? settings, CancellationToken cancellationToken = default) =>
        _client.ConfigureKeyspaceAsync(name, settings, cancellationToken);

    /// <summary>Makes a procedure available to calls, as <c>AddGridProcedure</c> does in a silo.</summary>
    /// <exception cref="InvalidOperationException">A procedure of another class has the same name.</exception>
    public void AddProcedure(GridProcedure procedure)
    {
        ArgumentNullException.ThrowIfNull(procedure);
        _host.AddProcedure(procedure);
    }

    /// <summary>Puts a database behind a keyspace, as <c>AddGridBackingStore</c> does in a silo.</summary>
    /// <remarks>
    /// The write delay follows the grid's <see cref="TimeProvider"/>, and the timeout of the store's calls the system clock.
    /// </remarks>
    /// <typeparam name="TKey">The type of the keyspace's keys.</typeparam>
    /// <typeparam name="TValue">The type of the keyspace's values.</typeparam>
    /// <param name="keyspace">The keyspace, which must be empty unless the store is read-only.</param>
    /// <param name="store">The store, which is called concurrently on the thread pool.</param>
    /// <param name="configure">Configures the options, or null for the defaults.</param>
    /// <exception cref="ArgumentException">The name or an option is invalid, or the keyspace cannot get the store.</exception>
    public void AddBackingStore<TKey, TValue>(
        string keyspace, IBackingStore<TKey, TValue> store, Action<BackingStoreOptions>? configure = null)
        where TKey : notnull
    {
        ArgumentNullException.ThrowIfNull(store);
        _host.AddBackingStore(new StoreRegistration<TKey, TValue>(keyspace, _ => store, configure));
    }

    /// <summary>Fails pending calls and watches, and frees the data. Writes that a backing store has yet to get are lost.</summary>
    public ValueTask DisposeAsync() => _host.DisposeAsync();

    /// <inheritdoc cref="DisposeAsync"/>
    public void Dispose() => DisposeAsync().AsTask().GetAwaiter().GetResult();
}
