using Grid.Formats.Operations;
using Grid.Node.Copies;
using Grid.Replication.Copies;
using Grid.Replication.Records;
using Grid.Replication.Takeover;
using Grid.Storage;
using Grid.Tests.Simulation;

namespace Grid.Tests.Nodes.Simulated;

/// <summary>
/// Simulates three real nodes with three copies of every shard. Items travel from the host of a primary through the real lines, frames and
/// connections to the host of a replica. Only the network, the shard records and the decision to take over are modeled.
/// </summary>
/// <remarks>It uses the events and the time of a <see cref="Simulation.World"/> without silos. The same seed gives the same run.</remarks>
internal sealed class NodeCluster : IDisposable
{
    public const int Shards = 8;

    /// <summary>The maximum delay of a message.</summary>
    public const int MaxDelayUs = 2000;

    private const int ChaosMs = 1500;

    /// <summary>Long enough for several terms of a shard, each of which waits for a lease to expire.</summary>
    private const int StoreChaosMs = 3000;
    private const int MaxSettlingMs = 20_000;

    /// <summary>Only the shards up to this one are taken over, so that the others show any side effect.</summary>
    private const int LastMovingShard = 3;

    private readonly NodePrimary[] _primaries = new NodePrimary[Shards];
    private readonly bool[] _wasTakenOver = new bool[Shards];
    private bool _hasStarted;

    private NodeCluster(ulong seed, NodeScenario scenario, PagePool pages)
    {
        SimRandom random = new(seed);
        Scenario = scenario;
        World = new World(seed, SimPlan.Draw(random) with { Silos = 0, Clients = 0, Shards = Shards }, random, pages) { Chaos = false };
        Scheduler = new SimScheduler(World, null);
        Database = new SimDatabase(World);
        Store = scenario is NodeScenario.WriteBehind or NodeScenario.WriteThrough ? DrawStore() : null;
        Nodes = [.. Enumerable.Range(0, 3).Select(index => new SimulatedNode(this, index))];
    }

    public NodeScenario Scenario { get; }

    public World World { get; }

    public SimScheduler Scheduler { get; }

    public IReadOnlyList<SimulatedNode> Nodes { get; }

    public ShardRecord[] Records { get; } = new ShardRecord[Shards];

    /// <summary>The settings of the backing store, or null if the scenario has none.</summary>
    public BackedKeyspace? Store { get; }

    public SimDatabase Database { get; }

    public bool HasNetworkFaults => Scenario != NodeScenario.SlowCopy;

    /// <summary>Runs a seed, and returns the number of occurrences of each kind of event.</summary>
    /// <exception cref="SimulationException">An invariant did not hold.</exception>
    public static IReadOnlyDictionary<string, int> Run(ulong seed, NodeScenario scenario, PagePool pages)
    {
        using NodeCluster cluster = new(seed, scenario, pages);
        try
        {
            cluster.Play();
            return cluster.World.Counts;
        }
        catch (SimulationException violation)
        {
            // The world's instructions for a replay are those of the shard simulation.
            throw new SimulationException($"{scenario}, seed {seed}: {violation.Message.Split(", on purpose ")[0]}", violation.AtMs);
        }
    }

    public SimulatedNode Find(string name) => Nodes.First(node => node.Name == name);

    public ShardCopy? FindCopy(int shard, CopyName name) =>
        Find(name.Silo).Node.Copies.Find(shard)?.Copy is { } copy && copy.Name == name ? copy : null;

    /// <summary>Returns the primary whose term began last.</summary>
    public NodePrimary PrimaryOf(int shard) => _primaries[shard];

    /// <summary>Returns whether nothing has happened that justifies a closed link or a failed write.</summary>
    public bool MustKeepLinks(int shard) => _hasStarted && !_wasTakenOver[shard];

    public long NextDelayUs() => World.Random.Between(50, MaxDelayUs);

    /// <summary>Sends a message beside the pair calls. It may overtake others, and is never lost.</summary>
    public void Send(Action arrives) => World.After(NextDelayUs(), null, arrives);

    /// <summary>Sometimes takes a replica's copy over right now, as another thread can, although its primary is still writing.</summary>
    public bool TryStartTakeover(SimulatedNode node, HostedCopy hosted)
    {
        int shard = hosted.Shard;
        bool isPossible = Scenario == NodeScenario.Takeovers
            && shard <= LastMovingShard
            && Records[shard].InSync.Length == Nodes.Count
            && Records[shard].Members.Contains(hosted.Copy.Name);
        if (!isPossible || !World.Happens(0.01))
            return false;
        World.Count("TakeoverInFrame");
        _wasTakenOver[shard] = true;
        TakeOver(node, hosted, [.. Records[shard].Members]);
        return true;
    }

    public void Dispose()
    {
        foreach (SimulatedNode node in Nodes)
            node.Dispose();
    }

    private void Play()
    {
        SimulatedNode odd = World.Random.Pick(Nodes);
        if (Scenario == NodeScenario.MixedVersions)
            odd.Version = World.Seed % 2 == 0 ? NodeVersion.CallsOnly : NodeVersion.OneWayConnections;
        Nodes[World.Random.Between(1, 2)].IsSlow = Scenario == NodeScenario.SlowCopy;

        // The first node starts with all but two primaries, so that its frames have items for many shards.
        for (int shard = 0; shard < Shards; shard++)
            Create(Nodes[Math.Max(0, shard - (Shards - Nodes.Count))], shard);
        Settle(static () => true);

        _hasStarted = true;
        World.Chaos = true;
        INodeWorkload workload = Store is null ? new NodeWorkload(this) : new StoreWorkload(this, Database);
        World.After(0, null, workload.Start);
        if (HasNetworkFaults)
            World.After(0, null, BreakConnections);
        World.After(ChaosMs * 700L, null, () => odd.Version = NodeVersion.Duplex);
        if (Store is not null)
            World.After(World.Random.Below(1_000_000), null, DeposePrimary);
        World.RunFor(Store is null ? ChaosMs : StoreChaosMs);

        World.Chaos = false;
        Settle(() => workload.IsIdle);
        workload.CheckCopies();
    }

    private void Create(SimulatedNode node, int shard)
    {
        HostedCopy hosted = node.Node.Copies.GetOrCreate(shard);
        ShardCopy copy = hosted.Copy;
        copy.Lineage = World.Random.NextGuid();
        long token = hosted.TakeOver(new TakeoverPlan(TakeoverVerdict.Create, node.Name, copy.Name, 1, [], "the first term"))!.Value;
        Records[shard] = ShardRecord.Fresh(shard, copy.Lineage, World.Random.NextGuid()).WithPrimary(copy.Name, 1, [], World.Random.NextGuid());
        BeginTerm(node, hosted, token);
    }

    private void TakeOver(SimulatedNode node, HostedCopy hosted, CopyName[] inSync)
    {
        ShardCopy copy = hosted.Copy;
        ShardRecord record = Records[hosted.Shard];
        CopyName[] others = [.. inSync.Where(member => member != copy.Name)];
        TakeoverPlan plan = new(TakeoverVerdict.Adopt, node.Name, copy.Name, record.Epoch + 1, others, "its primary is suspected");
        long token = hosted.TakeOver(plan)!.Value;
        Records[hosted.Shard] = record.WithPrimary(copy.Name, plan.Epoch, others, World.Random.NextGuid());
        World.After((plan.WaitMs(copy, World.NowMs) + 1) * 1000, null, () =>
        {
            // The previous primary may have started a replica on the copy meanwhile. A silo then takes over again.
            if (copy.IsOwnedBy(token))
                BeginTerm(node, hosted, token);
            else
                TakeOver(node, hosted, inSync);
        });
    }

    private void BeginTerm(SimulatedNode node, HostedCopy hosted, long token)
    {
        _primaries[hosted.Shard] = new NodePrimary(this, node, hosted, token, Records[hosted.Shard]);
        _primaries[hosted.Shard].Start();
    }

    private BackedKeyspace DrawStore() => new(Scenario == NodeScenario.WriteBehind ? StoreMode.WriteBehind : StoreMode.WriteThrough)
    {
        WriteDelayMs = World.Random.Pick<int>([0, 30, 200]),
        MaxBatchSize = World.Random.Pick<int>([2, 100]),
        MaxUnsavedEntries = World.Random.Pick<int>([5, 100]),
        AbsenceMs = World.Random.Pick<int>([250, 2000]),
        RefreshAheadMs = World.Random.Pick<int>([0, 150]),
    };

    private void DeposePrimary()
    {
        if (!World.Chaos)
            return;
        World.After(World.Random.Below(1_500_000), null, DeposePrimary);
        int shard = World.Random.Below(2);
        ShardRecord record = Records[shard];
        if (record.InSync.Length < Nodes.Count || record.Epoch != _primaries[shard].Host.Primary.Epoch)
            return;
        World.Count("Deposed");
        _wasTakenOver[shard] = true;
        SimulatedNode node = Find(World.Random.Pick<CopyName>([.. record.Members]).Silo);
        TakeOver(node, node.Node.Copies.Find(shard)!, [.. record.Members]);
    }

    private void BreakConnections()
    {
        if (!World.Chaos)
            return;
        SimulatedNode from = World.Random.Pick(Nodes);
        from.RouteTo(Nodes[(from.Index + World.Random.Between(1, 2)) % Nodes.Count]).Reset();
        World.After(World.Random.Below(150_000), null, BreakConnections);
    }

    private void Settle(Func<bool> isIdle)
    {
        if (World.RunUntil(World.NowMs + MaxSettlingMs, () => isIdle() && !Unsettled().Any()))
            return;
        throw World.Violation($"Invariant 12: the cluster does not settle: {string.Join("; ", Unsettled().Select(shard => Records[shard]))}");
    }

    private IEnumerable<int> Unsettled() => Enumerable.Range(0, Shards).Where(shard => !IsSettled(shard));

    private bool IsSettled(int shard)
    {
        ShardRecord record = Records[shard];
        return _primaries[shard].Host.Primary is { IsDown: false } primary
            && primary.Record.Nonce == record.Nonce
            && record.InSync.Length == Nodes.Count
            && record.InSync.All(member => FindCopy(shard, member)?.Applied == primary.LogEnd);
    }
}
