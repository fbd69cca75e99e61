using System.Net;
using Grid.Client.Hosting;
using Grid.Silo.Contracts;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Metadata;
using Grid.Silo.Services;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Serialization;
using Orleans.Storage;

namespace Grid.Silo.Hosting;

/// <summary>
/// Sets up a Grid silo in an application's host. Anything that the application does not set comes from its configuration or from defaults.
/// </summary>
internal static class HostedSilo
{
    private static readonly TimeSpan DefaultShutdown = new HostOptions().ShutdownTimeout;

    /// <summary>Adds the silo. Repeated calls have no effect.</summary>
    public static void AddTo(ISiloBuilder silo)
    {
        IServiceCollection services = silo.Services;
        if (services.Any(static service => service.ServiceType == typeof(HostSettings)))
            return;
        services.AddSingleton<HostSettings>();
        services.AddOptions<GridOptions>().Configure<HostSettings>(static (grid, settings) => settings.ApplyTo(grid));
        services.AddOptions<ClusterOptions>().Configure<HostSettings>(static (cluster, settings) => settings.ApplyTo(cluster));
        bool clustersItself = LastTable(services) is not null;
        services.AddOptions<EndpointOptions>().Configure<HostSettings>((endpoints, settings) => settings.ApplyTo(endpoints, clustersItself));
        services.AddOptions<SiloOptions>().Configure<HostSettings, IOptions<EndpointOptions>>(static (options, settings, endpoints) => options.SiloName = NameOf(options, settings.Silo, endpoints.Value));
        services.AddOptions<GridZoneOptions>().Configure<HostSettings>(static (place, settings) => place.Zone = settings.Silo.Zone);
        services.AddOptions<GridGraceOptions>().Configure<HostSettings>(static (grace, settings) => grace.StopGraceSeconds = settings.Silo.StopGraceSeconds);
        if (!clustersItself)
        {
            silo.UseEmbeddedClustering();
            services.AddOptions<EmbeddedClusteringOptions>().Configure<HostSettings>(static (clustering, settings) =>
            {
                foreach (HostPort one in settings.Silos)
                    clustering.Silos.Add(one.ToString());
                clustering.HasAnyPort = settings.HasAnyPort;
            });
        }

        AddStorage(services, LastTable(services)!);
        silo.AddGrid();

        // A silo hands over its shards before it stops, which the default shutdown timeout would interrupt.
        services.AddOptions<HostOptions>().Configure<HostSettings>(static (host, settings) =>
        {
            if (host.ShutdownTimeout == DefaultShutdown)
                host.ShutdownTimeout += TimeSpan.FromMilliseconds(settings.Grid.DrainMs);
        });

        // Insert these rules first, so that the application's own rules take precedence.
        services.Configure<LoggerFilterOptions>(static log =>
        {
            log.Rules.Insert(0, new LoggerFilterRule(null, nameof(Orleans), LogLevel.Warning, null));
            log.Rules.Insert(0, new LoggerFilterRule(null, "Orleans.Runtime.Watchdog", LogLevel.Error, null));
            log.Rules.Insert(0, new LoggerFilterRule(null, "Orleans.Runtime.SiloLifecycleSubject", LogLevel.Error, null));
            log.Rules.Insert(0, new LoggerFilterRule(null, typeof(GridSiloService).FullName, LogLevel.Warning, null));
            log.Rules.Insert(0, new LoggerFilterRule(null, "Polly", LogLevel.None, null));
        });
        services.AddHostedService<HostedStart>();
        services.AddHostedService<HostedSettings>();
        services.AddHostedService<PersistenceHint>();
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

    private static string NameOf(SiloOptions options, SiloFactsSettings silo, EndpointOptions endpoints)
    {
        if (silo.Name.Length > 0)
            return silo.Name;
        string host = IPAddress.IsLoopback(endpoints.AdvertisedIPAddress) ? "silo" : Environment.MachineName;
        return string.IsNullOrEmpty(options.SiloName) ? $"{host}-{endpoints.SiloPort}" : options.SiloName;
    }
}
