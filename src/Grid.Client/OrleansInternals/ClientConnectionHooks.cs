using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Client.OrleansInternals;

/// <summary>Adds middleware to the connections that an Orleans client opens to gateways.</summary>
internal static class ClientConnectionHooks
{
    /// <summary>Adds the one step that runs before the application's middleware. Further calls add nothing.</summary>
    public static void AddFirst(IServiceCollection services, Action<IConnectionBuilder> connect)
    {
        if (!services.Any(static service => !service.IsKeyedService && service.ImplementationInstance is FirstStep))
            services.Insert(0, ServiceDescriptor.Singleton<IConfigureOptions<ClientConnectionOptions>>(new FirstStep(connect)));
    }

    /// <summary>Adds a step that runs after the application's middleware, and after the steps of earlier calls.</summary>
    public static void AddLast(IServiceCollection services, Action<IConnectionBuilder> connect) =>
        services.ConfigureLast<ClientConnectionOptions>(options => options.ConfigureConnection(connect));

    /// <summary>Adds an empty step that counts as the application's middleware, so that the client uses only grain calls.</summary>
    public static void AddEmptyApplicationMiddleware(IServiceCollection services) =>
        services.Configure<ClientConnectionOptions>(static _ => { });

    /// <summary>
    /// Returns whether the application has added middleware. Orleans does not expose it to other connections, so Grid must then open
    /// no socket of its own to a gateway.
    /// </summary>
    public static bool HasApplicationMiddleware(IServiceProvider services) =>
        services.GetServices<IConfigureOptions<ClientConnectionOptions>>().Any(static step => step is not FirstStep)
        || services.GetServices<IPostConfigureOptions<ClientConnectionOptions>>().Any();

    /// <summary>Returns whether the client's transport is not TCP, as with the in-memory transport of a test cluster.</summary>
    public static bool HasApplicationTransport(IServiceProvider services) => services is IKeyedServiceProvider
        && services.GetKeyedServices<IConnectionFactory>(KeyedService.AnyKey)
            .Any(static factory => factory.GetType().Assembly != typeof(ClientConnectionOptions).Assembly);

    private sealed class FirstStep(Action<IConnectionBuilder> connect) : IConfigureOptions<ClientConnectionOptions>
    {
        public void Configure(ClientConnectionOptions options) => options.ConfigureConnection(connect);
    }
}
