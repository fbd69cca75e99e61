using Grid.Security.OrleansInternals;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Security;

/// <summary>
/// Registers Grid's handlers of a silo's connections. They run in registration order, after TLS and after all middleware of the
/// application, so no Grid protocol can bypass either.
/// </summary>
internal static class ConnectionHandlers
{
    /// <summary>Handles a connection, or passes it to <paramref name="next"/>.</summary>
    public delegate Task Handler<in TService>(TService service, ConnectionDelegate next, ConnectionContext context);

    /// <summary>Adds a handler to the gateway port.</summary>
    public static void HandleClients<TService>(this IServiceCollection services, Handler<TService> handler)
        where TService : notnull =>
        SiloConnectionHooks.AddLast(services, gateway: port => port.Use(handler));

    /// <summary>Adds a handler to the silo port.</summary>
    public static void HandleSilos<TService>(this IServiceCollection services, Handler<TService> handler)
        where TService : notnull =>
        SiloConnectionHooks.AddLast(services, inbound: port => port.Use(handler));

    /// <summary>Adds a handler to the connections that Orleans opens to other silos. Grid's own connections skip it.</summary>
    public static void HandleOutbound<TService>(this IServiceCollection services, Handler<TService> handler)
        where TService : notnull =>
        SiloConnectionHooks.AddLast(services, outbound: port =>
            port.Use(next => context => OrleansTypes.FindPeerConnection(context) is null
                ? next(context)
                : handler(port.ApplicationServices.GetRequiredService<TService>(), next, context)));

    /// <summary>Adds a handler to a pipeline. The service is resolved per connection: most of them depend on Orleans' listeners.</summary>
    public static void Use<TService>(this IConnectionBuilder port, Handler<TService> handler)
        where TService : notnull =>
        port.Use(next => context => handler(port.ApplicationServices.GetRequiredService<TService>(), next, context));
}
