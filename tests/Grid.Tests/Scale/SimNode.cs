using System.Diagnostics.CodeAnalysis;
using Grid.Client.Local;
using Grid.Node.Copies;
using Grid.Node.Disks;
using Grid.Node.FullSync;
using Grid.Node.Settings;
using Grid.Replication.Demotion;
using Grid.Replication.Primary;
using Grid.Replication.Time;
using Grid.Silo;
using Grid.Silo.Contracts;
using Grid.Silo.Events;
using Grid.Silo.Hosting;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Metadata;
using Grid.Silo.Rebalancing;
using Grid.Silo.Requests;
using Grid.Silo.Shards;
using Grid.Silo.Time;
using Grid.Tests.Simulation;
using Grid.Tests.Simulation.Pairs;
using Grid.Transport;
using Grid.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Storage;

namespace Grid.Tests.Scale;

/// <summary>Runs the product's control plane services for one simulated silo.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The services hold only virtual timers, and end with the silo's events.")]
internal sealed class SimNode : ISiloControl, ILocalSiloDetails, IPrimaryTurns, ITrafficMeter
{
    private static readonly TimeSpan SupervisorPeriod = TimeSpan.FromSeconds(1);

    private readonly SimCluster _cluster;
    private readonly ServiceProvider _services;
    private readonly Dictionary<SimPrimary, ClusterChanges> _terms = [];

    public SimNode(SimCluster cluster, SimSilo silo)
    {
        _cluster = cluster;
        Silo = silo;
        SiloAddress = SiloAddress.FromParsableString(silo.Name);
        SimRegisters registers = new(cluster.Voters, silo);
        SimMembershipTable table = new(cluster, registers);
        Agent = new SimMembershipAgent(cluster, this, table, Get<IMembershipTable>);
        Membership = new SiloMembership(Agent, this, TaskCreationOptions.None);
        _services = CreateServices(registers, table);
        Facts = Get<SiloFactsCache>();
        Rebalancer = Get<Rebalancer>();
        Map = Get<PrimaryMap>();
        Suspicions = Get<Suspicions>();
    }

    public SimSilo Silo { get; }

    public SimMembershipAgent Agent { get; }

    public SiloMembership Membership { get; }

    public SiloFactsCache Facts { get; }

    public Rebalancer Rebalancer { get; }

    public PrimaryMap Map { get; }

    public Suspicions Suspicions { get; }

    public SiloRole Role => Get<SiloRole>();

    public CopyDisk Disk => Get<CopyDisk>();

    public FlushMeter Flushes => Disk.Flushes;

    public int Zone => Silo.Index % SimCluster.Zones;

    public string Name => $"silo-{Silo.Index}";

    public string ClusterId => "simulation";

    public string DnsHostName => Name;

    public SiloAddress SiloAddress { get; }

    public SiloAddress GatewayAddress => SiloAddress;

    public IReadOnlyCollection<string> Suspended => Membership.Current.Suspended;

    /// <summary>The number of operations that the silo's Redis port has sent.</summary>
    public long Received { get; set; }

    /// <summary>The number of operations that its primaries have executed.</summary>
    public long Executed { get; set; }

    SiloTraffic ITrafficMeter.Read() => new(Silo.World.NowMs, Received, Executed, CpuMs: 0);

    /// <summary>Joins the cluster and starts the loops.</summary>
    public void Join() => Run(Causes.Membership, async () =>
    {
        await Agent.SetStatusAsync(SiloStatus.Active);
        Run(Causes.Membership, Agent.RunAsync);
        Run(Causes.Copies, FollowViewAsync);
        Run(Causes.Copies, SuperviseAsync);
        Run(Causes.Heartbeats, Get<PeerHeartbeat>().RunInlineAsync);
        Run(Causes.Reports, Facts.RunInlineAsync);
        Run(Causes.Routing, Map.RunInlineAsync);
        Run(Causes.Rebalancer, Rebalancer.RunInlineAsync);
        Run(Causes.Suspension, Suspicions.RunInlineAsync);
        Run(Causes.Suspension, Get<SiloSuspender>().RunInlineAsync);
        Run(Causes.Drain, Get<SiloDemoter>().RunInlineAsync);
        Run(Causes.DeathVotes, Get<DeathVotes>().RunInlineAsync);
    });

    /// <summary>Drains the silo and stops it.</summary>
    public void Leave() => Run(Causes.Drain, async () =>
    {
        ILifecycleObserver? drain = null;
        Get<Drainer>().Participate(NamedCalls.Of<ISiloLifecycle>((_, arguments) =>
        {
            drain = (ILifecycleObserver)arguments[^1]!;
            return Stream.Null;
        }));
        await drain!.OnStop(CancellationToken.None);
        await Agent.SetStatusAsync(SiloStatus.Dead);
    });

    /// <summary>Starts an activity in a step of its own. An exception fails the run.</summary>
    public void Run(string cause, Func<Task> activity)
    {
        World world = Silo.World;
        string outer = world.Cause;
        world.Cause = cause;
        world.After(0, Silo, () => _ = RunAsync());
        world.Cause = outer;

        async Task RunAsync()
        {
            try
            {
                await activity();
            }
            catch (Exception failure)
            {
                world.Fail($"{Name}, {cause}: {failure}");
            }
        }
    }

    /// <summary>Shows the slot's copy to the services, as its grains would.</summary>
    public void OnSlotChanged(Slot slot)
    {
        CopyHost host = Get<CopyHost>();
        if (host.Find(slot.Shard) is { } replaced && replaced.Copy != slot.Copy)
            host.Drop(replaced);
        if (slot.Copy is { } copy)
            host.Restore(copy).Primary = slot.Primary?.Core;
    }

    public void Start(SimPrimary primary)
    {
        _terms[primary] = ActivatorUtilities.CreateInstance<ClusterChanges>(_services);
        _terms[primary].Start(primary.Core, this);
    }

    public void Tick(SimPrimary primary)
    {
        ClusterChanges changes = _terms[primary];
        if (changes.WhyInactive is { } reason)
            primary.Core.StepDown(reason);
        else
            changes.Tick(primary.Core, this);
    }

    void IPrimaryTurns.Run<T>(ShardPrimary primary, Action<ShardPrimary, T, Instant> step, T argument) =>
        step(primary, argument, Silo.World.Now(Silo));

    Task IPrimaryTurns.Post(Action turn) => throw new NotSupportedException();

    private T Get<T>()
        where T : notnull => _services.GetRequiredService<T>();

    private async Task FollowViewAsync()
    {
        bool isPending = false;
        await foreach (ClusterMembershipSnapshot _ in Membership.Updates)
        {
            Silo.SetView(Membership.Current.Alive, Membership.Current.Active);
            if (!isPending)
                Run(Causes.Copies, WakeCopiesAsync);
            isPending = true;
        }

        Task WakeCopiesAsync()
        {
            isPending = false;
            foreach (Slot slot in Silo.Slots)
                slot.Primary?.Tick();
            ActivateOrphans();
            return Task.CompletedTask;
        }
    }

    private async Task SuperviseAsync()
    {
        using PeriodicTimer timer = new(SupervisorPeriod, Silo.Scheduler);
        while (await timer.WaitForNextTickAsync())
            ActivateOrphans();
    }

    /// <summary>A model of the shard supervisor: a replica starts the takeover if its shard's primary is gone.</summary>
    private void ActivateOrphans()
    {
        foreach (Slot slot in Silo.Slots.Where(static slot => slot.Replica is not null))
        {
            string? primary = Silo.World.Store.Current(slot.Shard).Primary?.Silo;
            if (primary is not null && (!Silo.Active.Contains(primary) || Silo.World.Find(primary)?.Slot(slot.Shard) is { Primary: null }))
                slot.Activate();
        }
    }

    private ServiceProvider CreateServices(SimRegisters registers, SimMembershipTable table)
    {
        TimeProvider time = Silo.Scheduler;
        SimCalls calls = new(_cluster, this);
        ServiceCollection services = new();
        services.AddSingleton(typeof(ILogger<>), typeof(NullLogger<>));
        services.AddSingleton(time).AddSingleton<ILocalSiloDetails>(this).AddSingleton<IClusterMembershipService>(Agent);
        services.AddSingleton<IGridSiloServiceClient>(calls).AddSingleton(calls.Grains).AddSingleton<ITrafficMeter>(this);
        services.AddSingleton(Membership).AddSingleton(Silo.World.Pages).AddSingleton(Silo.Front.Shards);
        services.AddSingleton(Options.Create(_cluster.Options)).AddSingleton(Options.Create(_cluster.MembershipOptions));
        services.AddSingleton(Options.Create(new GridZoneOptions { Zone = $"zone-{Zone}" }));
        services.AddSingleton(Options.Create(new Grid.Client.GridClientOptions()));
        services.AddKeyedSingleton<IGrainStorage>(_cluster.Options.RecordStorage, registers);
        services.AddSingleton(new EventRing(Silo.Name, time));
        services.AddSingleton(SilenceSettings.ToLimits(_cluster.Options, new ClusterMembershipOptions()));
        services.AddSingleton(NamedCalls.Of<ILocalShards>(NotSimulated)).AddSingleton(NamedCalls.Of<ISiloConnections>(NotSimulated));
        services.AddSingleton(Lanes.One).AddSingleton(static _ => new SocketLoops(Lanes.One, static _ => { }));
        services.AddSingleton(_ => (Silo.Pairs ?? new SimPairs(Silo)).Sender);
        services.AddSingleton<OutdatedSilos>();
        services.AddSingleton<ISiloReports>(static provider => provider.GetRequiredService<SiloFactsCache>());
        services.AddSingleton(_ => new DiskRecording(Get<CopyHost>(), writer: null!, Get<CopyDisk>(), time));
        services.AddSingleton<IMembershipTable>(_ => new LiveVoteFilter(
            table,
            silo => Suspicions.MayDeclareDead(silo.ToParsableString()),
            Get<HeartbeatTimes>(),
            new FreshVotes(time, _cluster.Options.VoteTime)));
        services.AddSingleton(provider => ActivatorUtilities.CreateInstance<PeerHeartbeat>(provider, new CauseClock(Silo, Causes.Heartbeats)));
        services.AddSingleton(provider => ActivatorUtilities.CreateInstance<Rebalancer>(provider, new CauseClock(Silo, Causes.Rebalancer)));
        services.AddSingleton(NodeServices.CreateCopies).AddSingleton(NodeServices.CreateDisk);
        services.AddSingleton(SuspensionServices.CreateDelays);
        services.AddSingleton<INodeSettings>(_ => Get<GridSettings>());
        Type[] product =
        [
            typeof(GridSettings), typeof(CopyClock), typeof(FailureReporter), typeof(SiloRole),
            typeof(SiloStalls), typeof(AwaitedSilos), typeof(JoiningSilos), typeof(HeartbeatTimes), typeof(SiloFactsCache),
            typeof(Suspicions), typeof(SuspensionStore), typeof(SiloSuspender), typeof(DeathVotes), typeof(SiloTransport),
            typeof(PrimaryMap), typeof(HandOvers), typeof(Drainer), typeof(PrimaryEvacuation),
            typeof(SyncSlots), typeof(SiloDemoter),
        ];
        foreach (Type service in product)
            services.AddSingleton(service);
        return services.BuildServiceProvider();

        static object NotSimulated(string method, object?[] arguments) => throw new NotSupportedException(method);
    }
}
