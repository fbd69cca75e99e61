using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;

namespace Grid.Cluster.Tests;

/// <summary>Configures the grain directory cache of in-process silos.</summary>
internal static class DirectoryCache
{
    /// <summary>
    /// Uses the cache size of <c>grid serve</c>. With the default of Orleans, each silo allocates 18 MB of references, which every full
    /// collection of the test process scans.
    /// </summary>
    public static void UseSmallDirectoryCache(this IServiceCollection services) =>
        services.Configure<GrainDirectoryOptions>(static directory => directory.CacheSize = 16_384);
}
