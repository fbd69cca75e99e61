using System.Diagnostics.Metrics;
using Grid.Client.Hosting;
using Grid.Client.Local;
using Grid.Client.Near;
using Grid.Client.Pipelines;
using Grid.Client.Routes;
using Grid.Client.Security;
using Grid.Client.Serialization;
using Grid.Client.Telemetry;
using Grid.Client.Topics;
using Grid.Client.TypeChanges;
using Grid.Formats.Operations;
using Grid.Transport;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Serialization;

namespace Grid.Client;

/// <summary>Extension methods that register <see cref="IGrid"/> and wait for the cluster.</summary>
public static partial class GridClientExtensions
{
    /// <inheritdoc cref="OutageTracker.ProbeKeyspace"/>
    internal const string ReadyKeyspace = OutageTracker.ProbeKeyspace;

    private static readonly TimeSpan ReadyTimeout = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The keys that identify a <c>Security</c> section as Grid's, since the application may use that name for something else.
    /// </summary>
    private static readonly string[] Switches =
    [
        nameof(GridSecurityOptions.Certificate), nameof(GridSecurityOptions.User), nameof(GridSecurityOptions.TokenFile),
        nameof(GridSecurityOptions.TokenKeys), nameof(GridSecurityOptions.Administrator), nameof(GridSecurityOptions.AllowInsecure),
        nameof(GridSecurityOptions.CredentialsDirectory),
    ];

    /// <summary>
    /// Registers <see cref="IGrid"/> in an Orleans client (<c>UseOrleansClient</c>). Nothing is sent until the first keyspace call.
    /// </summary>
    /// <param name="builder">The Orleans client builder.</param>
    /// <param name="configure">Configures the options, which are validated when the host starts.</param>
    public static IClientBuilder AddGridClient(this IClientBuilder builder, Action<GridClientOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.AddGridClient(configure);
        return builder;
    }

    /// <summary>
    /// Registers <see cref="IGrid"/> in a host. By default it connects to <c>grid serve</c> on this machine. Set the <c>grid</c> connection
    /// string to use another cluster (see <see cref="GridClientOptions.ConnectionString"/>). Host startup waits until the cluster is ready.
    /// If the application configures its own Orleans client or silo, before or after this call, Grid uses that instead.
    /// </summary>
    /// <param name="builder">The host builder.</param>
    /// <param name="configure">Configures the options, which are validated when the host starts.</param>
    public static IHostApplicationBuilder AddGridClient(this IHostApplicationBuilder builder, Action<GridClientOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.AddGridClient(configure);
        return builder;
    }

    /// <summary>
    /// Registers <see cref="IGrid"/> for the cluster in a named connection string, such as one provided by an Aspire app host.
    /// </summary>
    /// <param name="builder">The host builder.</param>
    /// <param name="connectionName">The name of the connection string. The host fails to start if it is not set.</param>
    /// <param name="configure">Configures the options, which are validated when the host starts.</param>
    /// <exception cref="ArgumentException"><paramref name="connectionName"/> is empty.</exception>
    public static IHostApplicationBuilder AddGridClient(this IHostApplicationBuilder builder, string connectionName, Action<GridClientOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(connectionName);
        builder.Services.AddOptions<GridClientOptions>().Configure<IConfiguration>((options, configuration) => options.ConnectionString = configuration.GetConnectionString(connectionName)
            ?? throw new OptionsValidationException(Options.DefaultName, typeof(GridClientOptions), [$"ConnectionStrings:{connectionName} is not set. Set it to the address of the cluster."]));
        return builder.AddGridClient(configure);
    }

    /// <summary>
    /// Registers <see cref="IGrid"/> on the container's <see cref="IGrainFactory"/>, from an Orleans client or a silo. If there is none,
    /// Grid creates its own client, as described for <see cref="AddGridClient(IHostApplicationBuilder, Action{GridClientOptions}?)"/>. You
    /// can call this method more than once; each call's configuration is applied.
    /// </summary>
    /// <param name="services">The service collection.</param>
    /// <param name="configure">Configures the options, which are validated when the host starts.</param>
    public static IServiceCollection AddGridClient(this IServiceCollection services, Action<GridClientOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        OptionsBuilder<GridClientOptions> options = services.AddOptions<GridClientOptions>().ValidateOnStart();
        if (configure is not null)
            options.Configure(configure);
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IValidateOptions<GridClientOptions>, GridClientOptionsValidator>());
        services.AddMetrics();
        services.TryAddSingleton<IGrid>(static provider => Make(provider));
        if (!services.Any(static service => service.ServiceType == typeof(GatewayLossSignal)))
        {
            services.AddSingleton<GatewayLossSignal>();
            services.AddSingleton<GatewayCountChangedHandler>(static provider => provider.GetRequiredService<GatewayLossSignal>().OnCountChanged);
            services.AddSingleton(provider => new OwnClient(services, provider));
            services.AddHostedService<ClientStart>();
            services.AddOptions<GridSecurityOptions>().Configure<IServiceProvider>(static (security, provider) => ReadSecurity(security, provider.GetService<IConfiguration>()));
            services.AddSingleton<ClusterSecurity>();
            ClientMiddleware.AddTo(services);
            GatewayWatch.AddTo(services);
        }

        DiagnosingRetryFilter.AddTo(services);

        services.PostConfigure<GatewayOptions>(ShortenGatewayRefresh);
        return services;
    }

    /// <summary>
    /// Waits until every shard has a primary that responds. A host that uses <c>AddGrid()</c>, or <c>AddGridClient()</c> without its own
    /// Orleans client, already does this at startup.
    /// </summary>
    /// <param name="grid">The grid.</param>
    /// <param name="timeout">The maximum time to wait, from 1 ms to 1 day, or null for 30 s.</param>
    /// <param name="cancellationToken">A token to cancel the wait.</param>
    /// <exception cref="GridUnavailableException">The cluster was not ready in time. The message gives the cause.</exception>
    public static async Task WaitUntilReadyAsync(this IGrid grid, TimeSpan? timeout = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(grid);
        TimeSpan limit = timeout ?? ReadyTimeout;
        try
        {
            // This contacts every shard and retries those without a primary until the deadline.
            await grid.GetKeyspace(ReadyKeyspace).GetStatisticsAsync(new CallOptions { Timeout = limit }, cancellationToken).ConfigureAwait(false);
        }
        catch (GridException missing)
        {
            string what = (missing as GridManyException)?.Failures[0].Error.Message ?? missing.Message;
            throw new GridUnavailableException($"The grid was not ready within {limit.TotalSeconds:0.#} s: {what}", missing) { Shard = missing.Shard };
        }

        Keyspaces.Keyspace.OutagesOf(grid.GetKeyspace(ReadyKeyspace))?.MarkUp(shard: null);

        // A client that connected before the bootstrap lacks the cluster's first routing, and its batches would take a slower path.
        if (grid.GetKeyspace(ReadyKeyspace) is Keyspaces.Keyspace { Calls.Dispatcher: var client }
            && client.Routing == KeyspaceRouting.Initial)
        {
            await client.Rerouting.RefreshAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Refreshes the gateway list every 5 s instead of every minute, unless the application has set the period. A client that knows only
    /// one gateway stalls from that gateway's failure until the next refresh.
    /// </summary>
    private static void ShortenGatewayRefresh(GatewayOptions gateways)
    {
        if (gateways.GatewayListRefreshPeriod == new GatewayOptions().GatewayListRefreshPeriod)
            gateways.GatewayListRefreshPeriod = TimeSpan.FromSeconds(5);
    }

    private static void ReadSecurity(GridSecurityOptions security, IConfiguration? configuration)
    {
        if (configuration is not null && HasSecuritySettings(configuration))
            configuration.GetSection(GridSecurityOptions.Section).Bind(security);
    }

    /// <summary>Returns whether an application's <c>Security</c> section is meant for Grid.</summary>
    internal static bool HasSecuritySettings(IConfiguration configuration)
    {
        IConfigurationSection section = configuration.GetSection(GridSecurityOptions.Section);
        bool isUpgradeStep = section[nameof(GridSecurityOptions.Encryption)] is nameof(GridEncryption.Accepted) or nameof(GridEncryption.Used);
        return isUpgradeStep || Switches.Any(key => section[key] is not null);
    }

    /// <summary>Creates the client. Without the services of <c>AddGridClient()</c>, it uses only grain calls.</summary>
    internal static GridClient Make(IServiceProvider provider)
    {
        GridClientOptions options = provider.GetRequiredService<IOptions<GridClientOptions>>().Value;
        TimeProvider time = provider.GetService<TimeProvider>() ?? TimeProvider.System;
        OwnClient? own = ClientStart.NeedsOwnClient(provider) ? provider.GetRequiredService<OwnClient>() : null;
        IServiceProvider orleans = own?.Services ?? provider;
        IGridTransport? local = provider.GetService<IGridTransport>();
        IWorkQueue work = local?.Work ?? new ThreadPoolWorkQueue();
        GatewayWatch? watch = local is null ? GatewayWatch.Find(orleans) : null;
        IGridTransport transport = local ?? Through(provider, own, options.BundlesInFlightMax, work, time);
        ILogger? logger = provider.GetService<ILogger<IGrid>>();
        if (local is null && logger is not null)
            LeasedCacheHosting.WarnOfIgnoredSettings(provider.GetService<IConfiguration>(), logger);
        OperationDispatcher dispatcher = new(
            options, transport.Router, transport, time, work, new Random(),
            provider.GetService<ILocalCopies>(), new ClientMeter(provider.GetService<IMeterFactory>()))
        {
            OnElementsLost = logger is null ? null : (keyspace, reason) => LogElementsLost(logger, keyspace, reason),
            TypeGuard = new TypeGuard(options.StrictTypes, provider),
        };
        dispatcher.Cluster.SiloStart = provider.GetService<LocalSiloStart>();
        dispatcher.Outages.IsOptional = options.Optional;
        dispatcher.Outages.OnChanged = logger is null ? null : cause => LogOutage(logger, cause);
        Serializer serializer = provider.GetService<Serializer>() ?? orleans.GetRequiredService<Serializer>();
        KeyspaceSettingsCalls settings = new(orleans, own, options.Timeout, watch) { Outages = dispatcher.Outages };
        DefaultGridSerializer standard = Type.GetType("Grid.Client.Serialization.OrleansGridSerializer, Grid.Client") is { } withOrleans
            ? (DefaultGridSerializer)Activator.CreateInstance(withOrleans, () => serializer)!
            : new();
        standard.Contracts = [.. provider.GetServices<KeyspaceContract>()];
        NearCache? near = options.MaxNearCacheBytes > 0 ? new NearCache(dispatcher) : null;
        return new GridClient(dispatcher, options.Serializer ?? standard, transport, settings)
        {
            Procedures = settings.FindSilosWithoutAsync,
            Audit = local is null ? null : provider.GetService<IAuditLog>(),
            NearCache = dispatcher.LocalCopies is null ? near : null,
            LeasedCache = near is null ? null : LeasedCacheHosting.Create(dispatcher, near, provider),
            Topics = LocalTopics(provider, dispatcher)
                ?? FailFastIfOptional(new RemoteTopicBus(new TopicSessions(orleans, own).CreateAsync, options.Timeout, time, watch), dispatcher),
        };
    }

    private static ITopicBus FailFastIfOptional(RemoteTopicBus bus, OperationDispatcher dispatcher) =>
        dispatcher.Options.Optional ? new FailFastTopicBus(bus, dispatcher.Outages) : bus;

    private static ITopicBus? LocalTopics(IServiceProvider provider, OperationDispatcher dispatcher) => dispatcher.Cluster.SiloStart is { } start
        ? new EarlyTopicBus(provider.GetRequiredService<ITopicBus>(), start, dispatcher)
        : provider.GetService<ITopicBus>();

    private static FrontTransport Through(IServiceProvider provider, OwnClient? own, int maxBundles, IWorkQueue work, TimeProvider time)
    {
        IServiceProvider orleans = own?.Services ?? provider;
        return new FrontTransport(
            orleans.GetRequiredService<IGrainFactory>(),
            maxBundles,
            work,
            time,
            provider.GetService<GatewayLossSignal>(),
            orleans.GetService<GatewayIdentityCheck>() is null ? null : new GatewayConnector(orleans, work, time),
            GatewayWatch.Find(orleans))
        {
            OwnClient = own,
            Zone = provider.GetService<IOptions<GridClientOptions>>()?.Value.Zone,
        };
    }

    private static void LogOutage(ILogger logger, string? cause)
    {
        if (cause is null)
            LogAvailable(logger);
        else
            LogUnavailable(logger, cause);
    }

    [LoggerMessage(EventId = 1208, Level = LogLevel.Warning,
        Message = "The grid is unavailable; caches bypass it until the client has reconnected. {Cause}")]
    private static partial void LogUnavailable(ILogger logger, string cause);

    [LoggerMessage(EventId = 1209, Level = LogLevel.Information, Message = "The grid is available again")]
    private static partial void LogAvailable(ILogger logger);

    [LoggerMessage(EventId = 1207, Level = LogLevel.Warning,
        Message = "Elements that were popped from keyspace '{Keyspace}' but not returned to the caller may be lost: {Reason}")]
    private static partial void LogElementsLost(ILogger logger, string keyspace, string reason);
}
