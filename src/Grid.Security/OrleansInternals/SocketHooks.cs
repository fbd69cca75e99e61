using Grid.Transport.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Networking.Shared;

namespace Grid.Security.OrleansInternals;

/// <summary>Finds and replaces a silo's transport, whose factories Orleans registers under private keys.</summary>
internal static class SocketHooks
{
    /// <summary>Replaces the listener and connection factories of Orleans' socket transport. Any other transport stays.</summary>
    /// <param name="services">The services, to which Orleans has already added the silo.</param>
    /// <param name="replace">Receives one of Orleans' factories, and returns a factory with the same interface.</param>
    public static void ReplaceFactories(IServiceCollection services, Func<object, IServiceProvider, object> replace)
    {
        for (int i = 0; i < services.Count; i++)
        {
            if (services[i] is not { IsKeyedService: true, KeyedImplementationFactory: { } create } descriptor
                || (descriptor.ServiceType != typeof(IConnectionListenerFactory) && descriptor.ServiceType != typeof(IConnectionFactory)))
            {
                continue;
            }

            services[i] = ServiceDescriptor.KeyedSingleton(descriptor.ServiceType, descriptor.ServiceKey, (provider, key) =>
            {
                object factory = create(provider, key);
                return IsOfOrleans(factory) ? replace(factory, provider) : factory;
            });
        }
    }

    /// <summary>Returns whether a factory is one of Orleans' socket transport.</summary>
    public static bool IsOfOrleans(object factory) => factory.GetType().Assembly == typeof(SocketConnectionOptions).Assembly;

    /// <summary>Returns the factory with which Orleans connects to other silos, or null if there is none.</summary>
    public static IConnectionFactory? FindConnectionFactory(IServiceProvider services) =>
        services.GetKeyedServices<IConnectionFactory>(KeyedService.AnyKey).LastOrDefault();

    /// <summary>Returns the socket options that the application has set for Orleans.</summary>
    public static SocketSettings ReadSettings(IServiceProvider services)
    {
        SocketConnectionOptions options = services.GetRequiredService<IOptions<SocketConnectionOptions>>().Value;
        return new SocketSettings(
            options.NoDelay,
            options.KeepAlive,
            options.KeepAliveTimeSeconds,
            options.KeepAliveIntervalSeconds,
            options.KeepAliveRetryCount);
    }
}
