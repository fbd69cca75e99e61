using Microsoft.Extensions.DependencyInjection;

namespace Grid.Security.OrleansInternals;

/// <summary>Recognizes the services that Orleans registers with a factory, which hides their types.</summary>
internal static class OrleansRegistrations
{
    /// <summary>Returns whether a membership table is the development table, which is registered directly after its type.</summary>
    public static bool IsDevelopmentTable(IServiceCollection services, ServiceDescriptor table) =>
        services[services.IndexOf(table) - 1].ServiceType == OrleansTypes.DevelopmentTable;
}
