using Grid.Consensus;
using Grid.Node.Copies;
using Grid.Node.Disks;
using Grid.Node.FullSync;
using Grid.Node.Pairs;
using Grid.Node.Requests;
using Grid.Security;
using Grid.Security.OrleansInternals;
using Grid.Silo.Copies;
using Grid.Silo.Features;
using Grid.Silo.Keyspaces;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Metadata;
using Grid.Silo.Metadata.Consensus;
using Grid.Silo.Pairs;
using Grid.Silo.Rebalancing;
using Grid.Silo.Requests;
using Grid.Silo.Security.Users;
using Grid.Silo.Shards;
using Grid.Silo.Time;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Hosting;

/// <summary>
/// Fixes the log categories that operators filter by (<c>Logging:LogLevel:NAME</c>). When a type is moved or renamed, add it here to keep
/// its category.
/// </summary>
internal static class LogNames
{
    /// <summary>Registers a logger with the fixed category for each type.</summary>
    public static void AddTo(IServiceCollection services)
    {
        Add<MembershipWaker>("Copies.ClusterBell");
        Add<CopyClock>("Copies.CopyClock");
        Add<BacklogArchiver>("Disks.BacklogArchiver");
        Add<CopyBases>("Disks.CopyBases");
        Add<CopyWriter>("Disks.CopyWriter");
        Add<CopyCheck>("Elastic.CopyCheck");
        Add<Drainer>("Elastic.Drainer");
        Add<Rebalancer>("Elastic.Rebalancer");
        Add<SiloFactsCache>("Elastic.SiloBook");
        Add<FollowRunners>("Following.FollowRunners");
        Add<LinkKeysLoop>("Following.LinkEncryption");
        Add<AcknowledgementSender>("Fronts.AcknowledgementSender");
        Add<PrimaryMap>("Fronts.ReignMap");
        Add<SiloFront>("Fronts.SiloFront");
        Add<OrleansCheck>("Hosting.OrleansCheck");
        Add<RefusedClients>("Hosting.RefusedClients");
        Add<SiloIdentityCheck>("Hosting.SiloIdentityCheck");
        Add<ClusterKeyspaces>("Keyspaces.KeyspaceKeeper");
        Add<SiloStalls>("Membership.SiloStalls");
        Add<AwaitedSilos>("Peers.AwaitedSilos");
        Add<ClockWatch>("Peers.ClockWatch");
        Add<Suspicions>("Peers.Suspicions");
        Add<ShardPlacementDirector>("Placement.ShardPlacementDirector");
        Add<ClusterBootstrap>("Records.ClusterBootstrap");
        Add<ClusterWatch>("Records.ClusterWatch");
        Add<MembershipMemory>("Records.MembershipMemory");
        Add<RecordPromise>("Records.RecordPromise");
        Add<ShardRecordStore>("Records.ShardRecordStore");
        Add<VoterStatus>("Registers.RecordKeepers");
        Add<RegisterNode>("Registers.RegisterNode");
        Add<VoterConnections>("Registers.VoterConnections");
        Add<VoterHost>("Registers.VoterHost");
        Add<VoterSupervisor>("Registers.VoterKeeper");
        Add<ClientListener>("Requests.BundleReceiver");
        Add<PairConnections>("Requests.PairConnections");
        Add<PairListener>("Requests.PairListener");
        Add<PairSender>("Requests.PairSender");
        Add<PortGuards>("Requests.PortGuards");
        Add<CallGate>("Rights.CallGate");
        Add<ServiceTokens>("Rights.ServiceTokens");
        Add<CrashDetector>("Services.DeathWatch");
        Add<LeaseRenewals>("Services.LeaseRenewals");
        Add<ShardSupervisor>("Services.ShardKeeper");
        Add<ShardPolls>("Services.ShardPolls");
        Add<PeerHeartbeat>("Services.SiloGreeter");
        Add<SiloLiveness>("Services.SiloPulse");
        Add<SnapshotFiles>("Snapshots.SnapshotFiles");
        Add<ClusterUsers>("Users.UserKeeper");

        void Add<T>(string name) => services.AddSingleton<ILogger<T>>(provider => new Named<T>(provider.GetRequiredService<ILoggerFactory>().CreateLogger($"Grid.Silo.{name}")));
    }

    private sealed class Named<T>(ILogger logger) : ILogger<T>
    {
        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => logger.BeginScope(state);

        public bool IsEnabled(LogLevel logLevel) => logger.IsEnabled(logLevel);

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
            logger.Log(logLevel, eventId, state, exception, formatter);
    }
}
