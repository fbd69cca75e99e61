using Grid.Client.Connections;
using Grid.Client.OrleansInternals;
using Grid.Client.Routes;
using Grid.Client.Security;
using Grid.Client.Serialization;
using Grid.Transport;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Messaging;
using Orleans.Serialization;

namespace Grid.Client.Hosting;

/// <summary>A service of <c>AddGridClient()</c>. It must be set before <see cref="IGrid"/> is first used.</summary>
internal sealed class CarrierOptions
{
    /// <summary>Whether the client of an Orleans client uses grain calls, although it could open connections.</summary>
    public bool UsesGrainCalls { get; set; }
}

/// <summary>Connects a client to the application's Orleans. <see cref="OrleansPackage"/> finds this class by its name.</summary>
internal sealed class OrleansIntegration : IOrleansIntegration
{
    private const string ProviderGateways = "the gateways from the application's clustering provider";

    /// <summary>The serializer of the clients that have no services.</summary>
    private static readonly Lazy<Serializer> PlainSerializer =
        new(static () => new ServiceCollection().AddSerializer().BuildServiceProvider().GetRequiredService<Serializer>());

    public void AddTo(IServiceCollection services)
    {
        if (!services.Any(static service => service.ServiceType == typeof(CarrierOptions)))
        {
            services.AddMetrics();
            services.AddSingleton<CarrierOptions>();
            services.AddSingleton<GatewayLossSignal>();
            services.AddSingleton<GatewayCountChangedHandler>(static provider =>
                provider.GetRequiredService<GatewayLossSignal>().OnCountChanged);
            services.AddSingleton(provider => new OrleansSettings(services, provider));
            ClientMiddleware.AddTo(services);
            GatewayWatch.AddTo(services);
        }

        DiagnosingRetryFilter.AddTo(services);
        services.PostConfigure<GatewayOptions>(ShortenGatewayRefresh);
    }

    public bool HasOrleans(IServiceProvider services) =>
        services.GetService<IGridTransport>() is not null || services.GetService<IGrainFactory>() is not null;

    public ClientCarrier? FindGrainCarrier(IServiceProvider services)
    {
        if (services.GetService<IGridTransport>() is { } local)
        {
            return new ClientCarrier(
                local, new GrainControlCalls(services, watch: null), local.Work ?? new ThreadPoolWorkQueue(), IsInSilo: true);
        }

        if (services.GetService<IGrainFactory>() is not { } grains || CanConnectDirectly(services))
            return null;
        GridClientOptions options = services.GetRequiredService<IOptions<GridClientOptions>>().Value;
        ThreadPoolWorkQueue work = new();
        GatewayWatch? watch = GatewayWatch.Find(services);
        FrontTransport transport = new(
            grains, options.BundlesInFlightMax, work, GridFactory.TimeOf(services), services.GetService<GatewayLossSignal>(), watch)
        {
            Zone = options.Zone,
        };
        return new ClientCarrier(transport, new GrainControlCalls(services, watch), work);
    }

    public ClusterTarget FindTarget(IServiceProvider services)
    {
        string clusterId = services.GetRequiredService<IOptions<ClusterOptions>>().Value.ClusterId;
        if (services.GetService<IGrainFactory>() is not null)
        {
            IGatewayListProvider gateways = services.GetRequiredService<IGatewayListProvider>();
            return new ClusterTarget(clusterId, services.GetRequiredService<ClusterChoice>(), () => ListAsync(gateways), ProviderGateways)
            {
                Discovery = gateways is not NamedGateways { Discovery: false },
            };
        }

        // The middleware may be what encrypts the connections, so it must not be skipped.
        if (ClientConnectionHooks.HasApplicationMiddleware(services))
        {
            throw new InvalidOperationException(
                "The application adds middleware to Orleans' client connections, but has no Orleans client that could run it. Call " +
                "UseOrleansClient(), and set Orleans:Clustering:ProviderType to Grid so that it uses Grid's connection string.");
        }

        IConfiguration? configuration = services.GetService<IConfiguration>();
        string? connectionString = services.GetRequiredService<IOptions<GridClientOptions>>().Value.ConnectionString;
        ConnectionText text = ConnectionText.Read(connectionString, configuration);
        ClusterTarget target = ClusterTargets.Of(text, services);
        clusterId = configuration?["Orleans:ClusterId"] ?? clusterId;
        if (text.ClusterId is null && clusterId != ClusterOptions.DefaultClusterId)
            target = target with { ClusterId = clusterId };
        if (configuration?["Orleans:Clustering:ProviderType"] is null or "Grid")
            return target;
        Func<Task<IGatewayListProvider>> provider = services.GetRequiredService<OrleansSettings>().CreateGatewayProvider(text);
        return target with
        {
            ResolveAsync = async () => await ListAsync(await provider().ConfigureAwait(false)).ConfigureAwait(false),
            Where = ProviderGateways,
        };
    }

    public DefaultGridSerializer CreateSerializer(IServiceProvider services)
    {
        if (services.GetService<Serializer>() is { } serializer)
            return new OrleansGridSerializer(() => serializer);
        OrleansSettings? settings = services.GetService<OrleansSettings>();
        return new OrleansGridSerializer(() => settings?.Serializer ?? PlainSerializer.Value);
    }

    /// <summary>Direct connections cannot run the application's middleware or transport, and a silo without Grid has no gateways.</summary>
    private static bool CanConnectDirectly(IServiceProvider services) =>
        services.GetService<CarrierOptions>() is { UsesGrainCalls: false }
        && services.GetService<ILocalSiloDetails>() is null
        && services.GetService<IGatewayListProvider>() is not null
        && !ClientConnectionHooks.HasApplicationMiddleware(services)
        && !ClientConnectionHooks.HasApplicationTransport(services);

    private static async Task<Seed[]> ListAsync(IGatewayListProvider provider) =>
        [.. (await provider.GetGateways().ConfigureAwait(false)).Select(static uri => new Seed(uri.ToIPEndPoint()!))];

    /// <summary>
    /// Refreshes the gateway list every 5 s instead of every minute, unless the application has set the period. A client that knows only
    /// one gateway stalls from that gateway's failure until the next refresh.
    /// </summary>
    private static void ShortenGatewayRefresh(GatewayOptions gateways)
    {
        if (gateways.GatewayListRefreshPeriod == new GatewayOptions().GatewayListRefreshPeriod)
            gateways.GatewayListRefreshPeriod = TimeSpan.FromSeconds(5);
    }
}
