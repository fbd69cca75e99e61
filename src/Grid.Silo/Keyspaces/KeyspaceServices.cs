using Grid.Silo.Metadata;
using Grid.Silo.Time;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Keyspaces;

/// <summary>Registers the format level and the routing of keyspaces.</summary>
internal static class KeyspaceServices
{
    public static void AddKeyspaceRouting(this IServiceCollection services)
    {
        services.AddSingleton<ISiloRoster, SiloRoster>();
        services.AddSingleton<ClusterFormat>();
        services.AddSingleton<IRoutingParticipants, RoutingParticipants>();
        services.AddSingleton<RoutingChanges>();
        services.AddSingleton<IInitialRouting, InitialRouting>();
        services.AddLoop<KeyspaceSharding>();
    }
}
