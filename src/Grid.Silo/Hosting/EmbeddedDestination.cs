using Grid.Client.Hosting;
using Grid.Silo.Metadata.Consensus;
using Grid.Silo.Metadata.Migration;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Hosting;

/// <summary>Makes the embedded store the destination of <c>grid records move</c> in an application.</summary>
internal static class EmbeddedDestination
{
    /// <summary>The store's name in <c>Clustering:Provider</c>.</summary>
    public const string Provider = "Embedded";

    /// <summary>Adds the store, with the seeds of the application's connection string. Call this before adding the current store.</summary>
    /// <param name="services">The silo's services.</param>
    /// <param name="present">The name of the current store.</param>
    public static void AddTo(IServiceCollection services, string present)
    {
        NextRecords.AddTo(services, present, Provider, storage => RegisterClustering.AddTo(services, storage));
        services.AddOptions<EmbeddedClusteringOptions>().Configure<IConfiguration>(static (clustering, configuration) =>
        {
            string key = HostSettings.ConnectionKeyIn(configuration);
            ConnectionText cluster = ConnectionText.Parse(configuration[key], forSilo: true, out string? problem);
            if (problem is not null || cluster.Silos.Count == 0)
                throw new OrleansConfigurationException($"{key} {problem ?? "must list the silos to which the metadata moves"}.");
            foreach (HostPort seed in cluster.Silos)
                clustering.Silos.Add(seed.ToString());
        });
    }
}
