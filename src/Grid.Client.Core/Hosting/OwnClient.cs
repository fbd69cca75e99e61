using Grid.Client.Routes;
using Grid.Client.Security;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Messaging;
using Orleans.Serialization;
using Orleans.Serialization.Configuration;

namespace Grid.Client.Hosting;

/// <summary>
/// The Orleans client for a host that configures neither a client nor a silo. It has its own service container, because the application may
/// add a client after <c>AddGridClient()</c>, which is known only once the host is built. The application's Orleans options also apply to
/// it.
/// </summary>
/// <remarks>Thread-safe. Connects when the host starts, or on the first call in a program without a host.</remarks>
internal sealed partial class OwnClient : IClientConnectionRetryFilter, IAsyncDisposable
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan RefusalPause = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan CallConnectWait = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan StopTime = TimeSpan.FromSeconds(2);

    private readonly ServiceProvider _services;
    private readonly IHostedService[] _parts;
    private readonly ClusterQuery _query;
    private readonly string _clusterId;
    private readonly string _where;
    private readonly ILogger<OwnClient> _logger;
    private readonly CancellationTokenSource _closing = new();
    private readonly Lock _lock = new();
    private readonly TaskCompletionSource _firstFailure = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Task? _connected;
    private volatile bool _retriesRefusals;
    private bool _reported;
    private string? _lastRefusal;
    private volatile string _failureReason = "no response yet";

    /// <summary>Builds the client without connecting.</summary>
    /// <param name="application">The application's service registrations.</param>
    /// <param name="host">The host's services.</param>
    /// <exception cref="OptionsValidationException">The connection string is invalid.</exception>
    public OwnClient(IServiceCollection application, IServiceProvider host)
    {
        IConfiguration configuration = host.GetService<IConfiguration>() ?? new ConfigurationBuilder().Build();
        GridClientOptions options = host.GetRequiredService<IOptions<GridClientOptions>>().Value;
        _logger = host.GetRequiredService<ILogger<OwnClient>>();
        ConnectionText target = ReadTarget(options.ConnectionString, configuration);
        IServiceCollection services = new ServiceCollection();
        services.AddSingleton<ILoggerFactory>(new QuietLog(host.GetRequiredService<ILoggerFactory>()));
        if (host.GetService<TimeProvider>() is { } time)
            services.AddSingleton(time);
        services.AddSingleton<GatewayCountChangedHandler>(host.GetRequiredService<GatewayLossSignal>().OnCountChanged);
        services.AddSingleton(host.GetRequiredService<ClusterSecurity>());
        services.AddSingleton(Options.Create(options));

        // An application's serializer handles the values. This container finds the same types again, which must not be added twice.
        bool hasSerializer = application.Any(static service => service.ServiceType == typeof(Serializer));
        foreach (ServiceDescriptor setting in application.Where(IsOrleansSetting))
        {
            if (!hasSerializer || setting.ServiceType.GenericTypeArguments[0] != typeof(TypeManifestOptions))
                services.Add(setting);
        }

        services.AddSingleton(new RequiredInstallation(target.Installation) { Failover = target.Failover });
        ClientMiddleware.AddTo(services);
        GatewayWatch.AddTo(services);
        services.AddSingleton<IClientConnectionRetryFilter>(this);
        services.AddOrleansClient(configuration, client => client.Configure<ClusterOptions>(cluster => Name(cluster, target)));
        _where = "the gateways from the application's clustering provider";
        if (!services.Any(static service => service.ServiceType == typeof(IGatewayListProvider)))
        {
            _where = string.Join(", ", GatewaysOf(target));
            if (target is { Gateways.Count: 0, Silos.Count: > 0 })
                _where += " (the default, because the connection string has silos= but no gateways=)";
            services.AddSingleton<IGatewayListProvider>(provider => GatewaysOf(target, provider));
        }

        _services = services.BuildServiceProvider();
        _clusterId = _services.GetRequiredService<IOptions<ClusterOptions>>().Value.ClusterId;
        _query = new ClusterQuery(_services);
        _parts = [.. _services.GetServices<IHostedService>()];
    }

    /// <summary>The client's services, including the Orleans grain factory and serializer.</summary>
    public IServiceProvider Services => _services;

    /// <summary>The last known cause of a failed connection attempt, as a clause.</summary>
    public string FailureReason => _failureReason;

    /// <summary>Whether the <see cref="FailureReason"/> is a certificate.</summary>
    public bool HasCertificateProblem => _query.CertificateProblem is not null;

    /// <summary>Completes when a connection attempt has failed for a reason that is not permanent.</summary>
    public Task FirstFailure => _firstFailure.Task;

    /// <summary>Retries after permanent errors too, because the host has started without a connection and cannot report them.</summary>
    public void RetryRefusals() => _retriesRefusals = true;

    /// <summary>Connects, retrying as needed. Fails on a permanent error, such as a gateway of another cluster.</summary>
    public Task ConnectAsync()
    {
        lock (_lock)
            return _connected ??= Task.Run(StartAsync);
    }

    /// <summary>Waits briefly for the connection. The caller retries until its own deadline and can report the cause.</summary>
    /// <exception cref="GridException">The client is not connected yet or cannot connect.</exception>
    public async Task ConnectForCallAsync()
    {
        Task connected = ConnectAsync();
        if (!connected.IsCompleted)
            await Task.WhenAny(connected, Task.Delay(CallConnectWait, _closing.Token)).ConfigureAwait(false);
        if (!connected.IsCompleted)
            throw Missing(null);
        await connected.ConfigureAwait(false);
    }

    /// <summary>Creates the exception for when no silo responds in time.</summary>
    /// <param name="waited">The time waited, or null to omit it from the message.</param>
    public GridUnavailableException Missing(TimeSpan? waited) => new(_query.CertificateProblem is { } problem
        ? $"Cannot connect to cluster '{_clusterId}': {problem}."
        : $"No silo of cluster '{_clusterId}' responded at {_where}{(waited is { } time ? $" within {time.TotalSeconds:0.#} s" : "")}: {_failureReason}. " +
            $"Start one, for example with 'grid serve', or set ConnectionStrings:{ConnectionText.Name} to the HOST:PORT of a running gateway.");

    /// <summary>
    /// Called by Orleans after a failed connection attempt. Retries until the client is disposed, unless the error is permanent.
    /// </summary>
    public async Task<bool> ShouldRetryConnectionAttempt(Exception exception, CancellationToken cancellationToken)
    {
        if (await _query.ExplainAsync(exception, cancellationToken).ConfigureAwait(false) is { } reason)
        {
            if (!_retriesRefusals)
                throw reason;
            string refusal = reason.Message.TrimEnd('.');
            if (refusal != _lastRefusal)
                LogWaiting(_clusterId, _where, refusal);
            _failureReason = _lastRefusal = refusal;
            await Task.Delay(RefusalPause, cancellationToken).ConfigureAwait(false);
            return true;
        }

        if (!ClusterQuery.LacksCause(exception))
            _failureReason = _query.CertificateProblem ?? Root(exception).Message.TrimEnd('.');
        if (!_reported)
            LogWaiting(_clusterId, _where, _failureReason);
        _reported = true;
        _firstFailure.TrySetResult();
        await Task.Delay(Pause, cancellationToken).ConfigureAwait(false);
        return true;
    }

    public async ValueTask DisposeAsync()
    {
        if (_closing.IsCancellationRequested)
            return;
        await _closing.CancelAsync().ConfigureAwait(false);
        using CancellationTokenSource deadline = new(StopTime);
        if (_connected is { } connecting)
            await connecting.WaitAsync(deadline.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (_connected is { IsCompletedSuccessfully: true })
        {
            foreach (IHostedService part in _parts.Reverse())
                await part.StopAsync(deadline.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        await _services.DisposeAsync().ConfigureAwait(false);
        _closing.Dispose();
    }

    private async Task StartAsync()
    {
        foreach (IHostedService part in _parts)
            await part.StartAsync(_closing.Token).ConfigureAwait(false);
        if (_reported)
            LogConnected(_clusterId, _where);
    }

    /// <summary>Parses the connection string given in code, or else the one in configuration.</summary>
    /// <exception cref="OptionsValidationException">The connection string is invalid.</exception>
    public static ConnectionText ReadTarget(string? text, IConfiguration configuration)
    {
        string connection = ConnectionText.NameIn(configuration);
        ConnectionText target = ConnectionText.Parse(text ?? configuration.GetConnectionString(connection), forSilo: false, out string? problem);
        string name = text is null ? $"ConnectionStrings:{connection}" : $"{nameof(GridClientOptions)}.{nameof(GridClientOptions.ConnectionString)}";
        return problem is null ? target : throw new OptionsValidationException(nameof(GridClientOptions), typeof(GridClientOptions), [$"{name} {problem}."]);
    }

    /// <summary>
    /// Sets the cluster and service ids from the connection string, else from the application's options, else to the defaults.
    /// </summary>
    public static void Name(ClusterOptions cluster, ConnectionText target)
    {
        cluster.ClusterId = target.ClusterId ?? (cluster.ClusterId is ClusterOptions.DefaultClusterId ? ConnectionText.DefaultId : cluster.ClusterId);
        cluster.ServiceId = target.ServiceId ?? (cluster.ServiceId is ClusterOptions.DefaultServiceId ? ConnectionText.DefaultId : cluster.ServiceId);
    }

    /// <summary>Creates the gateway list provider, with the application's refresh period.</summary>
    public static NamedGateways GatewaysOf(ConnectionText target, IServiceProvider services) => new(GatewaysOf(target), services.GetRequiredService<IOptions<GatewayOptions>>().Value.GatewayListRefreshPeriod);

    private static IReadOnlyList<HostPort> GatewaysOf(ConnectionText target) => target.Gateways.Count > 0 ? target.Gateways : [new HostPort("127.0.0.1", ConnectionText.GatewayPort)];

    private static bool IsOrleansSetting(ServiceDescriptor service) =>
        !service.IsKeyedService
        && service.ImplementationInstance is not null
        && service.ServiceType is { IsGenericType: true } type
        && (type.GetGenericTypeDefinition() == typeof(IConfigureOptions<>) || type.GetGenericTypeDefinition() == typeof(IPostConfigureOptions<>))
        && type.GetGenericArguments()[0].Namespace?.StartsWith(nameof(Orleans), StringComparison.Ordinal) == true;

    private static Exception Root(Exception failure) => failure switch
    {
        AggregateException { InnerExceptions: [Exception first, ..] } => Root(first),
        { InnerException: { } inner } => Root(inner),
        _ => failure,
    };

    [LoggerMessage(EventId = 1201, Level = LogLevel.Warning,
        Message = "No silo of cluster '{Cluster}' has responded at {Where} yet ({Trouble}); retrying")]
    private partial void LogWaiting(string cluster, string where, string trouble);

    [LoggerMessage(EventId = 1202, Level = LogLevel.Information, Message = "Connected to cluster '{Cluster}' at {Where}")]
    private partial void LogConnected(string cluster, string where);
}
