using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Serialization.TypeSystem;

namespace Grid.Cluster.Tests;

/// <summary>Configures the caches of Orleans for a process that starts hundreds of silos and clients.</summary>
internal static class OrleansCaches
{
    /// <summary>A new resolver searches every loaded assembly for each type that its host declares.</summary>
    private static readonly CachedTypeResolver Types = new();

    /// <summary>
    /// Shares the resolved types, and uses the directory cache size of <c>grid serve</c>. With the default of Orleans, each silo allocates
    /// 18 MB of references, which every full collection of the test process scans.
    /// </summary>
    public static void UseTestCaches(this IServiceCollection services) => services
        .AddSingleton<TypeResolver>(Types)
        .Configure<GrainDirectoryOptions>(static directory => directory.CacheSize = 16_384);
}
