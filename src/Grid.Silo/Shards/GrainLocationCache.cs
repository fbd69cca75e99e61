using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime.GrainDirectory;

namespace Grid.Silo.Shards;

/// <summary>Wraps Orleans' location cache, and hides the application's grains on silos that are shutting down. Thread-safe.</summary>
/// <remarks>
/// Such a silo deactivates its grains, and then rejects calls until it is known to be dead. Orleans would still send them to their cached
/// locations. After a miss, it asks the directory, which lists a grain only until its deactivation.
/// </remarks>
internal sealed class GrainLocationCache(
    [FromKeyedServices(nameof(GrainLocationCache))] IGrainDirectoryCache cache,
    IClusterMembershipService membership,
    ILocalSiloDetails local) : IGrainDirectoryCache
{
    public IEnumerable<(GrainAddress ActivationAddress, int Version)> KeyValues => cache.KeyValues;

    /// <summary>Registers the cache that Orleans would otherwise create privately, unless the application has its own.</summary>
    public static void AddTo(IServiceCollection services)
    {
        services.TryAddSingleton<IGrainDirectoryCache, GrainLocationCache>();
        services.AddKeyedSingleton(nameof(GrainLocationCache), static (provider, _) =>
        {
            GrainDirectoryOptions configured = provider.GetRequiredService<IOptions<GrainDirectoryOptions>>().Value;
#pragma warning disable CS0618 // Orleans still applies this lifetime to its cache.
            GrainDirectoryOptions builtIn = new() { CacheSize = configured.CacheSize, MaximumCacheTTL = configured.MaximumCacheTTL };
#pragma warning restore CS0618
            return GrainDirectoryCacheFactory.CreateGrainDirectoryCache(provider, builtIn);
        });
    }

    public bool LookUp(GrainId key, [NotNullWhen(true)] out GrainAddress? result, out int version)
    {
        if (cache.LookUp(key, out result, out version) && !IsHidden(result))
            return true;
        result = null;
        return false;
    }

    public void AddOrUpdate(GrainAddress value, int version) => cache.AddOrUpdate(value, version);

    public bool Remove(GrainId key) => cache.Remove(key);

    public bool Remove(GrainAddress key) => cache.Remove(key);

    public void Clear() => cache.Clear();

    /// <summary>
    /// If this silo is stopping too, no directory may be left. Grid's own grains stay visible, because <see cref="ShardDirectory"/> finds
    /// them only on active silos, and their callers retry.
    /// </summary>
    private bool IsHidden(GrainAddress address)
    {
        ClusterMembershipSnapshot members = membership.CurrentSnapshot;
        return address.SiloAddress is { } silo
            && members.GetSiloStatus(silo) == SiloStatus.ShuttingDown
            && members.GetSiloStatus(local.SiloAddress) == SiloStatus.Active
            && !address.GrainId.Type.AsSpan().StartsWith("grid-"u8);
    }
}
