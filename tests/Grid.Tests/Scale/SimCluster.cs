using System.Runtime.ExceptionServices;
using Grid.Replication.Records;
using Grid.Silo;
using Grid.Storage;
using Grid.Tests.Simulation;
using Orleans.Configuration;

namespace Grid.Tests.Scale;

/// <summary>A simulated cluster in three zones that runs the product's control plane with its default settings.</summary>
internal sealed class SimCluster : IControlPlane
{
    public const int Zones = 3;

    private const int SampleMs = 20;
    private const int JoinIntervalMs = 25;
    private const int PhaseLimitMs = 180_000;

    private readonly Dictionary<string, SimNode> _nodes = [];

    private SimCluster(int shards, int replicas)
    {
        Options = new GridOptions { ShardCount = shards, Replicas = replicas, MinInSync = Math.Min(replicas, 1) };
        SimPlan plan = new()
        {
            Silos = 0,
            Shards = shards,
            Clients = 0,
            ChaosMs = 0,
            Keys = 1,
            ValueBytesMax = 8,
            ThinkMs = 0,
            Primary = Options.ToPrimaryOptions(),
            Replica = Options.ToReplicaOptions(),
            CallDelayUsMax = 450,
            PlacesMax = Options.SnapshotsPerSiloMax > 0 ? Options.SnapshotsPerSiloMax : 4,
            CopiesRest = true,
        };
        World = new World(seed: 1, plan, new SimRandom(1), new PagePool()) { Chaos = false, ControlPlane = this };
        Voters = new SimVoters(this);
        Costs = new Costs(World);
        Sample();
    }

    public World World { get; }

    public GridOptions Options { get; }

    /// <summary>The settings of Orleans that Grid's votes depend on, as <see cref="GridSiloExtensions"/> configures them.</summary>
    public ClusterMembershipOptions MembershipOptions { get; } = new()
    {
        NumVotesForDeathDeclaration = GridSiloExtensions.VotesForDeath,
        IAmAliveTablePublishTimeout = TimeSpan.FromSeconds(5),
    };

    public SimVoters Voters { get; }

    /// <summary>The proposed versions of the membership table, by the ID of their write.</summary>
    public Dictionary<Guid, TableContents> Tables { get; } = new() { [Guid.Empty] = new TableContents(0, []) };

    /// <summary>The heartbeats in the membership table.</summary>
    public Dictionary<SiloAddress, DateTime> Heartbeats { get; } = [];

    /// <summary>The costs of the current phase.</summary>
    public Costs Costs { get; private set; }

    /// <summary>The running silos.</summary>
    public IEnumerable<SimNode> Nodes => World.Running.Select(static silo => (SimNode)silo.Control!);

    public IEnumerable<int> Shards => Enumerable.Range(0, Options.ShardCount);

    /// <summary>Whether every shard is available with all its copies.</summary>
    public bool IsHealthy => Shards.All(shard => IsAvailable(shard) && World.Store.Current(shard).InSync.Length == Options.Replicas + 1);

    /// <summary>Runs a scenario on a thread of its own. Without a synchronization context, every continuation stays on that thread.</summary>
    public static void Run(int shards, Action<SimCluster> scenario, int replicas = 2)
    {
        ExceptionDispatchInfo? failure = null;
        Thread thread = new(() =>
        {
            try
            {
                scenario(new SimCluster(shards, replicas));
            }
            catch (Exception thrown)
            {
                failure = ExceptionDispatchInfo.Capture(thrown);
            }
        });
        thread.Start();
        thread.Join();
        failure?.Throw();
    }

    public SimNode NodeOf(string silo) => _nodes[silo];

    /// <summary>Starts a new phase and returns its costs.</summary>
    public Costs BeginPhase()
    {
        Costs.End();
        return Costs = new Costs(World);
    }

    /// <summary>Starts the silos and creates the shards.</summary>
    public void Start(int silos)
    {
        Grow(silos);
        Until("all silos have joined", AgreeOnMembers);
        World.Cause = Causes.Copies;
        foreach (int shard in Shards)
            World.Place(shard);
        Until("all shards have their copies", () => IsHealthy);
    }

    /// <summary>Starts silos until there are the given number.</summary>
    public void Grow(int silos)
    {
        while (World.Silos.Count < silos)
        {
            Join(World.Silos.Count);
            if (World.Silos.Count >= Zones)
                World.RunFor(JoinIntervalMs);
        }
    }

    /// <summary>Starts a silo or its next incarnation.</summary>
    public void Join(int index)
    {
        World.Cause = Causes.Copies;
        World.Join(index);
        NodeOf(World.Silos[index].Name).Join();
    }

    /// <summary>Runs until the rebalancer has nothing left to do and every silo knows where each primary is.</summary>
    public void Settle() => Until("the layout has settled", () =>
        AgreeOnMembers() && Nodes.Any(static node => node.Rebalancer.Status is { State: "Settled" }) && IsHealthy && AreRoutesCurrent());

    /// <summary>Runs until a condition holds, and returns the time that this took in milliseconds.</summary>
    public long Until(string what, Func<bool> holds)
    {
        long beganAtMs = World.NowMs;
        if (World.RunUntil(beganAtMs + PhaseLimitMs, holds, checkEveryUs: 50_000))
            return World.NowMs - beganAtMs;
        string rebalance = string.Join(", ", Nodes.Select(static node => node.Rebalancer.Status).OfType<object>());
        throw World.Violation($"Waited {PhaseLimitMs} ms until {what}: {Costs}\n{rebalance}");
    }

    /// <summary>Returns whether every silo sees exactly the running silos as active.</summary>
    public bool AgreeOnMembers() => Nodes.All(node => node.Membership.Current is var view
        && view.Joined.Count == World.Running.Count
        && view.Active.Count == view.Joined.Count
        && view.Active.All(silo => Find(silo) is not null));

    /// <summary>Returns whether a shard's primary could commit a write and answer a read.</summary>
    public bool IsAvailable(int shard)
    {
        if (World.Directory[shard] is not { Up: true } silo || silo.Slot(shard).Primary is not { Core: { IsDown: false, IsSealed: false } core })
            return false;
        if (IsFrozen(silo) || !core.HoldsLease(World.Now(silo)))
            return false;
        IReadOnlyList<CopyName> required = core.RequiredMembers();
        for (int i = 0; i < required.Count; i++)
        {
            if (Find(required[i].Silo) is not { } member || IsFrozen(member) || !World.Reaches(silo, member))
                return false;
        }

        return required.Count >= Options.MinInSync;
    }

    /// <summary>Drops all messages between two groups of silos.</summary>
    public void Partition(IEnumerable<SimNode> side, IEnumerable<SimNode> otherSide)
    {
        foreach ((SimSilo one, SimSilo other) in side.SelectMany(node => otherSide.Select(far => (node.Silo, far.Silo))))
        {
            World.Cut(one, other);
            World.Cut(other, one);
        }
    }

    public SimSilo? Find(string name) => _nodes.GetValueOrDefault(name)?.Silo is { Up: true } silo ? silo : null;

    string IControlPlane.NameOf(int index, int generation) => $"10.0.{index / 250}.{(index % 250) + 1}:11111@{generation}";

    ISiloControl IControlPlane.Create(SimSilo silo) => _nodes[silo.Name] = new SimNode(this, silo);

    void IControlPlane.OnStep(string cause, TimeSpan duration) => Costs.CountStep(cause, duration);

    private bool IsFrozen(SimSilo silo) => silo.FrozenUntilUs > World.NowUs;

    private bool AreRoutesCurrent() => Nodes.All(node => Shards.All(shard => node.Map.SiloOf(shard) == World.Directory[shard]?.Name));

    private void Sample()
    {
        for (int shard = 0; shard < Options.ShardCount; shard++)
        {
            if (!IsAvailable(shard))
                Costs.CountOutage(shard, SampleMs);
        }

        World.After(SampleMs * 1000L, null, Sample);
    }
}
