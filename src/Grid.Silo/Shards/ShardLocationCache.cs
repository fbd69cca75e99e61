using Grid.Node.Time;
using Grid.Silo.Membership;
using Grid.Silo.Time;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Runtime.GrainDirectory;

namespace Grid.Silo.Shards;

/// <summary>Removes primaries on suspended silos from Orleans' location cache, which only drops the entries of dead silos.</summary>
internal sealed class ShardLocationCache(
    SiloMembership membership,
    IGrainDirectoryCache cache,
    IOptions<GridOptions> options,
    ILogger<ShardLocationCache> logger,
    TimeProvider time) : SiloLoop
{
    private static readonly TimeSpan Period = TimeSpan.FromMilliseconds(AlignedTime.BeatMs);

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    public static void AddTo(IServiceCollection services)
    {
        GrainLocationCache.AddTo(services);
        services.AddSingleton<PrimaryHints>();
        services.AddLoop<ShardLocationCache>();
    }

    /// <summary>Evicts at once, before interrupted calls are retried, and then throughout the suspension.</summary>
    /// <remarks>A lookup in flight may add an entry again.</remarks>
    protected override async Task RunAsync(CancellationToken stopping)
    {
        using WakeTimer wake = new(AlignedTime.Of(time));
        membership.SiloSuspended += OnSuspended;
        try
        {
            while (true)
            {
                await wake.WaitAsync(membership.Current.Suspensions.Silos.Any() ? Period : Timeout.InfiniteTimeSpan, stopping);
                foreach (string silo in membership.Current.Suspended)
                    Evict(silo);
            }
        }
        finally
        {
            membership.SiloSuspended -= OnSuspended;
        }

        void OnSuspended(string silo)
        {
            Evict(silo);
            wake.Wake();
        }
    }

    private void Evict(string silo)
    {
        SiloAddress suspended = SiloAddress.FromParsableString(silo);
        for (int shard = 0; shard < options.Value.ShardCount; shard++)
        {
            GrainId grain = ShardDirectory.IdOf(shard);
            if (cache.LookUp(grain, out GrainAddress? cached, out _) && suspended.Equals(cached.SiloAddress))
                cache.Remove(grain);
        }
    }
}
