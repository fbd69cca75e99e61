using Grid.Client.Connections;
using Grid.Client.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Client;

/// <summary>A client for a program without a host, such as a tool or a script.</summary>
/// <remarks>
/// It is thread-safe, and reconnects by itself. Open one for each cluster, and keep it for as long as the program runs. It reads no
/// configuration. In an application with a host, use <c>AddGridClient()</c> instead.
/// </remarks>
public sealed class GridConnection : IGrid, IAsyncDisposable
{
    private readonly GridClient _client;
    private int _isDisposed;

    private GridConnection(GridClient client) => _client = client;

    /// <inheritdoc/>
    public TimeProvider TimeProvider => _client.TimeProvider;

    /// <inheritdoc/>
    public Durability DefaultDurability => _client.DefaultDurability;

    /// <summary>Connects to a cluster with the default options, and without encryption or a login.</summary>
    /// <param name="connectionString">An address such as <c>grid:30000</c>. See <see cref="GridClientOptions.ConnectionString"/>.</param>
    /// <param name="cancellationToken">A token to cancel the attempt.</param>
    /// <exception cref="OptionsValidationException">The connection string or a certificate is invalid.</exception>
    /// <exception cref="GridException">No silo responded in time, or the cluster has refused the client.</exception>
    public static Task<GridConnection> OpenAsync(string connectionString, CancellationToken cancellationToken = default) =>
        OpenAsync(connectionString, new GridSecurityOptions(), cancellationToken);

    /// <summary>Connects to a cluster with the default options.</summary>
    /// <param name="connectionString">An address such as <c>grid:30000</c>. See <see cref="GridClientOptions.ConnectionString"/>.</param>
    /// <param name="security">The certificates and credentials.</param>
    /// <param name="cancellationToken">A token to cancel the attempt.</param>
    /// <exception cref="OptionsValidationException">The connection string or a certificate is invalid.</exception>
    /// <exception cref="GridException">No silo responded in time, or the cluster has refused the client.</exception>
    public static Task<GridConnection> OpenAsync(
        string connectionString, GridSecurityOptions security, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(connectionString);
        ArgumentNullException.ThrowIfNull(security);
        return OpenAsync(new GridClientOptions { ConnectionString = connectionString }, security, loggerFactory: null, cancellationToken);
    }

    /// <summary>Connects to a cluster.</summary>
    /// <remarks>
    /// The task completes when a silo has responded. To wait for all shards too, call
    /// <see cref="GridClientExtensions.WaitUntilReadyAsync"/>.
    /// </remarks>
    /// <param name="options">The connection string and the other options. Do not change them afterward.</param>
    /// <param name="security">The certificates and credentials, or null for none.</param>
    /// <param name="loggerFactory">Receives the client's log, or is null.</param>
    /// <param name="cancellationToken">A token to cancel the attempt.</param>
    /// <exception cref="OptionsValidationException">The connection string, an option or a certificate is invalid.</exception>
    /// <exception cref="GridAccessDeniedException">The cluster has rejected the login.</exception>
    /// <exception cref="GridUnavailableException">No silo responded within <see cref="GridClientOptions.ConnectTimeout"/>.</exception>
    /// <exception cref="GridException">The silo belongs to another cluster.</exception>
    public static async Task<GridConnection> OpenAsync(
        GridClientOptions options,
        GridSecurityOptions? security = null,
        ILoggerFactory? loggerFactory = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(options);
        GridClientOptionsValidator.ThrowIfInvalid(options);
        LogServices services = new(loggerFactory);
        ConnectionText text = ConnectionText.ParseForClient(options.ConnectionString, "The connection string");
        ClusterTarget target = ClusterTargets.Of(text, services) with { Setting = "the connection string" };
        GridClient client = GridFactory.CreateDirect(options, target, GridFactory.CreateSecurity(security ?? new(), services), services);
        try
        {
            await ClientStart.ConnectAsync(client, waitsForShards: false, cancellationToken).ConfigureAwait(false);
            return new GridConnection(client);
        }
        catch
        {
            await client.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <inheritdoc/>
    public IKeyspace GetKeyspace(string name, KeyspaceOptions? options = null) => _client.GetKeyspace(name, options);

    /// <inheritdoc/>
    public IKeyspace<TKey, TValue> GetKeyspace<TKey, TValue>(string name, KeyspaceOptions? options = null)
        where TKey : notnull => _client.GetKeyspace<TKey, TValue>(name, options);

    /// <inheritdoc/>
    public ITopic<T> GetTopic<T>(string name, TopicOptions? options = null) => _client.GetTopic<T>(name, options);

    /// <inheritdoc/>
    public ValueTask<TResult> RunTransactionAsync<TResult>(
        Func<IGridTransaction, Task<TResult>> body,
        GridTransactionOptions? options = null,
        CancellationToken cancellationToken = default) =>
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

    /// <summary>Returns the leases of the cache, fails the pending calls, and closes the connections.</summary>
    public ValueTask DisposeAsync() => Interlocked.Exchange(ref _isDisposed, 1) == 0 ? _client.DisposeAsync() : default;

    /// <summary>Takes the place of a container, which would slow down the start.</summary>
    private sealed class LogServices(ILoggerFactory? loggers) : IServiceProvider
    {
        public object? GetService(Type serviceType) => loggers is null ? null
            : serviceType == typeof(ILoggerFactory) ? loggers
            : serviceType == typeof(ILogger<IGrid>) ? new Logger<IGrid>(loggers)
            : null;
    }
}
