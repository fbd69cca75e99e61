using System.Net;
using Grid.Server.Configuration;
using Grid.Server.Stores;
using Grid.Silo.Membership;
using Microsoft.Extensions.Logging;

namespace Grid.Server.Serving;

/// <summary>
/// Ensures that the silo's generation is higher than any that the external stores record for its address (<see cref="NewestSilo"/>).
/// Embedded clustering does this itself.
/// </summary>
internal static class SiloGeneration
{
    /// <summary>Raises the generation. Must be called before the silo's address is first resolved.</summary>
    public static async Task RaiseAsync(ServerSettings settings, ILogger logger)
    {
        IPEndPoint endpoint = new(settings.Address, settings.Silo.SiloPort);
        int last = 0;
        foreach (StoreChoice store in settings.Clustering.Stores)
        {
            last = Math.Max(last, store.Provider switch
            {
                ClusteringProvider.Redis => await RedisStore.LastGenerationAsync(store.Connection, settings.Silo.ServiceId, settings.Silo.ClusterId, endpoint),
                ClusteringProvider.PostgreSql => await PostgreSqlStore.LastGenerationAsync(store.Connection, settings.Silo.ClusterId, endpoint),
                _ => 0,
            });
        }

        NewestSilo.Outrank(last, endpoint, logger);
    }
}
