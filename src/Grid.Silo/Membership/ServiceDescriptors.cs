using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Membership;

/// <summary>Creates the services whose registrations Grid wraps.</summary>
internal static class ServiceDescriptors
{
    public static T Create<T>(this ServiceDescriptor service, IServiceProvider provider) => (T)(service.IsKeyedService
        ? service.KeyedImplementationInstance
            ?? service.KeyedImplementationFactory?.Invoke(provider, service.ServiceKey)
            ?? ActivatorUtilities.CreateInstance(provider, service.KeyedImplementationType!)
        : service.ImplementationInstance
            ?? service.ImplementationFactory?.Invoke(provider)
            ?? ActivatorUtilities.CreateInstance(provider, service.ImplementationType!));
}
