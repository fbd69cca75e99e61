using Grid.Node.Disks;
using Grid.Node.Pairs;
using Grid.Node.Telemetry;
using Grid.Silo.Grains;
using Grid.Silo.Keyspaces;
using Grid.Silo.Metadata;
using Grid.Silo.Metadata.Consensus;
using Grid.Silo.Rebalancing;
using Grid.Silo.Security.Users;
using Grid.Silo.Shards;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Hosting;

/// <summary>Lists the types that can log the same warning for every shard or on every retry, and limits their logs.</summary>
internal static class ThrottledLogs
{
    /// <summary>Shards are briefly without a primary during every start, restart and handover.</summary>
    private static readonly TimeSpan TakeoverGracePeriod = TimeSpan.FromSeconds(15);

    /// <summary>Registers a <see cref="ThrottledLogger{T}"/> for each type. Call this after <see cref="LogNames.AddTo"/>.</summary>
    public static void AddTo(IServiceCollection services)
    {
        Add<ClusterBootstrap>(services);
        Add<ClusterKeyspaces>(services);
        Add<ClusterUsers>(services);
        Add<ClusterWatch>(services);
        Add<BacklogArchiver>(services);
        Add<CopyBases>(services);
        Add<CopyWriter>(services);
        Add<LeaseRenewals>(services);
        Add<MembershipMemory>(services);
        Add<PairSender>(services);
        Add<Rebalancer>(services);
        Add<ReplicaGrain>(services);
        Add<ShardGrain>(services);
        Add<ShardPlacementDirector>(services);
        Add<ShardRecordStore>(services);
        Add<ShardSupervisor>(services, TakeoverGracePeriod);
        Add<VoterConnections>(services);
        Add<VoterSupervisor>(services);
    }

    private static void Add<T>(IServiceCollection services, TimeSpan? gracePeriod = null)
    {
        Func<IServiceProvider, object>? named = services.LastOrDefault(static one => one.ServiceType == typeof(ILogger<T>))?.ImplementationFactory;
        services.AddSingleton<ILogger<T>>(provider => new ThrottledLogger<T>(
            (ILogger?)named?.Invoke(provider) ?? provider.GetRequiredService<ILoggerFactory>().CreateLogger<T>(),
            provider.GetRequiredService<TimeProvider>())
        {
            GracePeriod = gracePeriod,
        });
    }
}
