using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Hosting;

/// <summary>The hosted service in which Data Protection reads its keys, which may be stored in Grid.</summary>
/// <remarks>Authentication and MVC register it early. It only fills a cache, and blocks the host, so it must follow the silo.</remarks>
internal static class KeyRingPreload
{
    private const string TypeName = "Microsoft.AspNetCore.DataProtection.Internal.DataProtectionHostedService";

    /// <summary>Moves the service after all others that are registered so far, if it precedes the given one.</summary>
    public static void MoveBehind(IServiceCollection services, Type silo)
    {
        ServiceDescriptor? preload = services
            .Where(static service => !service.IsKeyedService)
            .TakeWhile(service => service.ImplementationType != silo)
            .FirstOrDefault(static service => service.ImplementationType?.FullName == TypeName);
        if (preload is not null && services.Remove(preload))
            services.Add(preload);
    }
}
