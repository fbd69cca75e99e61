using Grid.Client;
using Grid.Client.Hosting;
using Grid.Client.Locks;
using Grid.Client.Pipelines;
using Grid.Client.Routes;
using Grid.Client.Serialization;
using Grid.Commands;
using Grid.Silo;
using Grid.Silo.Commands;
using Grid.Silo.Hosting;
using Grid.Silo.Stores;
using Grid.Silo.Topics;
using Grid.Transport;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Orleans.Serialization;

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
    /// <summary>Created on first use and shared, because Orleans scans the application's assemblies to build it.</summary>
    private static readonly Lazy<Serializer> DefaultSerializer =
        new(static () => new ServiceCollection().AddSerializer().BuildServiceProvider().GetRequiredService<Serializer>());

    private static readonly IServiceProvider NoServices = new ServiceCollection().BuildServiceProvider();

    private readonly GridClient _client;
    private readonly IGridSerializer _serializer;
    private readonly ProcedureCommands _procedures;
    private readonly RegisteredStores _stores;
    private readonly InProcessKeyspaceSettings _keyspaces;
    private readonly CancellationTokenSource _disposing = new();

    /// <summary>Creates an empty grid, which is ready immediately.</summary>
    /// <param name="timeProvider">The clock for expiry, such as a <c>FakeTimeProvider</c>, or null for the system clock.</param>
    /// <param name="configure">Configures the shard count, keyspaces, procedures and the memory limit. Other options have no effect.</param>
    /// <param name="configureClient">Configures the client's defaults, limits and serializer.</param>
    /// <exception cref="OptionsValidationException">An option is invalid.</exception>
    public InProcessGrid(
        TimeProvider? timeProvider = null, Action<GridOptions>? configure = null, Action<GridClientOptions>? configureClient = null)
        : this(
            timeProvider,
            new GridSettings(Options.Create(Build(configure, new GridOptionsValidator()))),
            Build(configureClient, new GridClientOptionsValidator()),
            services: null)
    {
    }

    internal InProcessGrid(TimeProvider? timeProvider, GridSettings settings, GridClientOptions options, IServiceProvider? services)
    {
        TimeProvider time = timeProvider ?? TimeProvider.System;
        TimeProvider = time;
        OrleansGridSerializer orleans = new(() => services?.GetService<Serializer>() ?? DefaultSerializer.Value);
        _serializer = options.Serializer ?? orleans;
        ILogger logger = services?.GetService<ILoggerFactory>()?.CreateLogger(ProcedureCommands.LogCategory) ?? NullLogger.Instance;
        _procedures = new ProcedureCommands(settings, "in-process", logger);
        ProcedureCatalog.Load(services ?? NoServices, settings.Current.ProcedureAssemblies, _serializer).ForEach(_procedures.Add);
        Lazy<CommandTable> commands =
            new(() => CommandTable.Standard.With([.. _procedures.Commands, .. new NumberCommands(orleans).Commands]));
        CommandHost host = new() { Commands = () => commands.Value, Limits = () => settings.Current.ToCallLimits() };
        _stores = new RegisteredStores(settings, services ?? NoServices, () => this, TimeProvider.System, report: static _ => { });
        InProcessTransport transport = new(settings, time, host, _stores.Node);
        _keyspaces = new InProcessKeyspaceSettings(settings, transport);
        _keyspaces.ApplyConfiguredRouting();
        OperationDispatcher dispatcher = new(
            options, new ShardRouter(transport), transport, new ClientClock(time), new ThreadPoolWorkQueue(), new Random())
        {
            WaitTime = time == TimeProvider.System ? time : new WaitClock(time),
        };
        _client = new GridClient(dispatcher, _serializer, transport, _keyspaces)
        {
            Topics = new TopicHub(network: null, TimeProvider.System),
        };
        LockTable.Register(this, time);
        foreach (StoreRegistration store in services?.GetServices<StoreRegistration>() ?? [])
            AddBackingStore(store);
    }

    /// <inheritdoc/>
    public TimeProvider TimeProvider { get; }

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
        ((IGrid)_client).RunTransactionAsync(body, options, cancellationToken);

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
        _procedures.Add(new InstalledProcedure(procedure, _serializer));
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
        AddBackingStore(new StoreRegistration<TKey, TValue>(keyspace, _ => store, configure));
    }

    /// <summary>Fails pending calls and watches, and frees the data. Writes that a backing store has yet to get are lost.</summary>
    public ValueTask DisposeAsync()
    {
        _ = _disposing.CancelAsync();
        _stores.Dispose();
        return _client.DisposeAsync();
    }

    /// <inheritdoc cref="DisposeAsync"/>
    public void Dispose() => DisposeAsync().AsTask().GetAwaiter().GetResult();

    private static T Build<T>(Action<T>? configure, IValidateOptions<T> validator)
        where T : class =>
        new OptionsFactory<T>([new ConfigureOptions<T>(configure)], [], [validator]).Create(Options.DefaultName);

    private void AddBackingStore(StoreRegistration store)
    {
        if (_keyspaces.Attach(store.Keyspace, store.Setting) is { } problem)
            throw new ArgumentException($"Keyspace '{store.Keyspace}' cannot get a backing store, because {problem}.");
        _stores.Add(store);
        if (store.Options.Preload)
            _ = Task.Run(() => _stores.PreloadAsync(store, onFailure: static _ => { }, _disposing.Token), _disposing.Token);
    }

    /// <summary>
    /// The application's time of day with the system's timers. A stopped clock must not stall retries, and advancing it must not time out
    /// the calls that are in flight.
    /// </summary>
    private sealed class ClientClock(TimeProvider application) : TimeProvider
    {
        public override DateTimeOffset GetUtcNow() => application.GetUtcNow();
    }
}
