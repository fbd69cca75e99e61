using Grid.Silo.Contracts;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Metadata;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Serialization;
using Orleans.Storage;

namespace Grid.Silo.Hosting;

/// <summary>Sets up a Grid silo in a .NET host, for both <c>AddGrid()</c> and <c>grid serve</c>.</summary>
internal static class HostedSilo
{
    /// <summary>The default levels of log categories. The host's own rules take precedence.</summary>
    public static IReadOnlyList<(string Category, LogLevel Level)> LogLevels { get; } =
    [
        (nameof(Orleans), LogLevel.Warning),

        // Polly duplicates the Orleans message about a call to an unreachable silo.
        ("Polly", LogLevel.None),

        // Orleans logs noise under this Grid category, and its watchdog reports the machine's uptime as a delay at startup.
        ("Grid.Silo.Services.GridSiloService", LogLevel.Warning),
        ("Orleans.Runtime.Watchdog", LogLevel.Error),

        // Orleans warns about every lifecycle stage that takes over a second, which is normal for a drain.
        ("Orleans.Runtime.SiloLifecycleSubject", LogLevel.Error),
    ];

    /// <summary>Adds the silo of an application, whose startup then waits for Grid. Repeated calls have no effect.</summary>
    public static void AddToApplication(ISiloBuilder silo)
    {
        IServiceCollection services = silo.Services;
        if (services.Any(static service => service.ServiceType == typeof(HostSettings)))
            return;
        AddTo(silo, static provider => new EmbeddedSettings(provider.GetRequiredService<IConfiguration>())
            .Read(isTestServer: provider.GetService<TestHosts>() is { HasWebTestServer: true }));
        services.AddHostedService<HostedStart>();
        services.AddHostedService<HostedSettings>();
        services.AddHostedService<PersistenceHint>();
    }

    /// <summary>Adds a silo with the given settings. It uses embedded clustering unless the host has already configured clustering.</summary>
    public static void AddTo(ISiloBuilder silo, Func<IServiceProvider, HostSettings> readSettings)
    {
        IServiceCollection services = silo.Services;
        services.AddSingleton(readSettings);
        bool clustersItself = LastTable(services) is not null;
        ApplySettings(services, clustersItself);
        if (!clustersItself)
        {
            silo.UseEmbeddedClustering();
            services.AddOptions<EmbeddedClusteringOptions>().Configure<HostSettings>(static (options, settings) => settings.ApplyTo(options));
        }

        AddStorage(services, LastTable(services)!);
        silo.AddGrid();
        services.Configure<LoggerFilterOptions>(static log =>
        {
            foreach ((string category, LogLevel level) in LogLevels)
                log.Rules.Insert(0, new LoggerFilterRule(null, category, level, null));
        });
    }

    private static void ApplySettings(IServiceCollection services, bool clustersItself)
    {
        Configure<GridOptions>(static (grid, settings) => settings.ApplyTo(grid));
        Configure<ClusterOptions>(static (cluster, settings) => settings.ApplyTo(cluster));
        Configure<EndpointOptions>((endpoints, settings) => settings.ApplyTo(endpoints, clustersItself));
        Configure<GridProcessOptions>(static (process, settings) => settings.ApplyTo(process));
        Configure<GridZoneOptions>(static (zone, settings) => zone.Zone = settings.Silo.Zone);
        Configure<GridGraceOptions>(static (grace, settings) => grace.StopGraceSeconds = settings.Silo.StopGraceSeconds);
        services.AddOptions<SiloOptions>().Configure<HostSettings, IOptions<EndpointOptions>>(
            static (options, settings, endpoints) => settings.ApplyTo(options, endpoints.Value));

        // A silo hands over its shards before it stops, which the default shutdown timeout would interrupt.
        Configure<HostOptions>(static (host, settings) =>
        {
            if (settings.OverridesOptions || host.ShutdownTimeout == new HostOptions().ShutdownTimeout)
                host.ShutdownTimeout = HostSettings.StopTime(settings.Grid);
        });

        void Configure<TOptions>(Action<TOptions, HostSettings> apply)
            where TOptions : class => services.AddOptions<TOptions>().Configure(apply);
    }

    private static ServiceDescriptor? LastTable(IServiceCollection services) => services.LastOrDefault(static service => service.ServiceType == typeof(IMembershipTable) && !service.IsKeyedService);

    /// <summary>
    /// Falls back to development storage for the shard records if the application provides no storage. This is valid only with development
    /// membership; with any other, each silo would have separate records.
    /// </summary>
    private static void AddStorage(IServiceCollection services, ServiceDescriptor table)
    {
        if (services.Any(static service => service.ServiceType == typeof(IGrainStorage) && service.ServiceKey is GridConstants.RecordStorage))
            return;
        services.AddKeyedSingleton<IGrainStorage>(GridConstants.RecordStorage, (provider, _) =>
            IsDevelopment(table, provider) && provider.GetRequiredService<IOptions<DevelopmentClusterMembershipOptions>>().Value.PrimarySiloEndpoint is { } first
                ? new DevelopmentGrainStorage(
                    first,
                    provider.GetRequiredService<IClusterMembershipService>(),
                    provider.GetRequiredService<IGridSiloServiceClient>(),
                    provider.GetRequiredService<Serializer>())
                : throw new OrleansConfigurationException(
                    $"The application configures Orleans clustering but no grain storage '{GridConstants.RecordStorage}', where Grid stores its shard records. Add one that all silos " +
                    $"share, in section Orleans:GrainStorage:{GridConstants.RecordStorage} of the configuration or in code, for example silo.AddRedisGrainStorage(\"{GridConstants.RecordStorage}\", ...)."));
    }

    /// <summary>Returns whether the Orleans development membership table is registered and has not been replaced.</summary>
    private static bool IsDevelopment(ServiceDescriptor table, IServiceProvider provider)
    {
        Type? type = table.ImplementationType ?? table.ImplementationInstance?.GetType() ?? table.ImplementationFactory?.Invoke(provider).GetType();
        return type?.Assembly == typeof(DevelopmentClusterMembershipOptions).Assembly && provider.GetRequiredService<IMembershipTable>() is LiveVoteFilter;
    }
}
