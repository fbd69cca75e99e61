using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Membership;

/// <summary>Finds the membership table in a silo's services, however it was registered.</summary>
internal static class MembershipTables
{
    /// <summary>Removes the effective registration.</summary>
    /// <returns>A factory for the table, or null if none is registered.</returns>
    public static Func<IServiceProvider, IMembershipTable>? Take(IServiceCollection services) => Take<IMembershipTable>(services);

    /// <summary>Removes the effective registration of another membership service, so that the caller can wrap it.</summary>
    public static Func<IServiceProvider, T>? Take<T>(IServiceCollection services)
    {
        ServiceDescriptor? registered = services.LastOrDefault(static service => service.ServiceType == typeof(T) && !service.IsKeyedService);
        if (registered is null)
            return null;
        services.Remove(registered);
        return registered.Create<T>;
    }
}
