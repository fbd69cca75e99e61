using Grid.Node.Time;
using Grid.Replication.Demotion;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Metadata;
using Grid.Silo.Time;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Silo.Rebalancing;

/// <summary>Registers the services that demote slow silos, suspend unresponsive silos and, much later, vote them dead.</summary>
internal static class SuspensionServices
{
    public static void AddGridSuspension(this IServiceCollection services)
    {
        services.AddSingleton(static provider => SilenceSettings.ToLimits(
            provider.GetRequiredService<IOptions<GridOptions>>().Value,
            provider.GetRequiredService<IOptions<ClusterMembershipOptions>>().Value));
        services.TryAddSingleton<HeartbeatTimes>();
        services.AddLoop<SuspensionStore>();
        services.AddLoop<SiloSuspender>();
        services.AddSingleton(CreateDelays);
        services.AddSingleton<PrimaryEvacuation>();
        services.AddLoop<SiloDemoter>();
        services.AddLoop<CopyReattacher>();
        services.AddLoop<DeathVotes>();
        services.AddLoop<StrandedSilos>();
        RequestedKills.AddTo(services);
        services.AddSingleton<OutdatedSilos>();
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, JoinCheck>();
    }

    public static PeerDelays CreateDelays(IServiceProvider services)
    {
        TimeProvider time = services.GetRequiredService<TimeProvider>();
        return new PeerDelays(() => time.NowMs);
    }
}
