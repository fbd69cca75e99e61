using Grid.Client.OrleansInternals;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Security.OrleansInternals;

/// <summary>
/// Adds middleware to a silo's three pipelines: <c>gateway</c> for connections from clients, <c>inbound</c> for those from other silos,
/// and <c>outbound</c> for those to other silos.
/// </summary>
internal static class SiloConnectionHooks
{
    /// <summary>Adds steps that run before the application's middleware.</summary>
    public static void AddFirst(
        IServiceCollection services,
        Action<IConnectionBuilder> gateway,
        Action<IConnectionBuilder> inbound,
        Action<IConnectionBuilder> outbound)
    {
        ConfigureOptions<SiloConnectionOptions> step = new(options => Add(options, gateway, inbound, outbound));
        services.Insert(0, ServiceDescriptor.Singleton<IConfigureOptions<SiloConnectionOptions>>(step));
    }

    /// <summary>Adds steps that run after the application's middleware, and after the steps of earlier calls.</summary>
    public static void AddLast(
        IServiceCollection services,
        Action<IConnectionBuilder>? gateway = null,
        Action<IConnectionBuilder>? inbound = null,
        Action<IConnectionBuilder>? outbound = null) =>
        services.ConfigureLast<SiloConnectionOptions>(options => Add(options, gateway, inbound, outbound));

    /// <summary>Returns whether the application has added middleware with <c>Configure</c>. Grid's own steps have other types.</summary>
    public static bool HasApplicationMiddleware(IServiceProvider services) =>
        services.GetServices<IConfigureOptions<SiloConnectionOptions>>().OfType<ConfigureNamedOptions<SiloConnectionOptions>>().Any();

    /// <summary>Builds the outbound pipeline for Grid's own connections, with a handler in the place of Orleans' protocol.</summary>
    public static ConnectionDelegate BuildOutbound(IServiceProvider services, ConnectionDelegate handler)
    {
        ConnectionBuilder connections = new(services);
        SiloConnectionOptions.ISiloConnectionBuilderOptions options = services.GetRequiredService<IOptions<SiloConnectionOptions>>().Value;
        options.ConfigureSiloOutboundBuilder(connections);
        return connections.Use(_ => handler).Build();
    }

    private static void Add(
        SiloConnectionOptions options,
        Action<IConnectionBuilder>? gateway,
        Action<IConnectionBuilder>? inbound,
        Action<IConnectionBuilder>? outbound)
    {
        if (gateway is not null)
            options.ConfigureGatewayInboundConnection(gateway);
        if (inbound is not null)
            options.ConfigureSiloInboundConnection(inbound);
        if (outbound is not null)
            options.ConfigureSiloOutboundConnection(outbound);
    }
}
