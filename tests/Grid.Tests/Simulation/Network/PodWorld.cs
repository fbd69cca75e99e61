using Grid.Replication.Consensus;
using Grid.Replication.Suspension;

namespace Grid.Tests.Simulation.Network;

/// <summary>The state of a <see cref="NetworkSimulation"/>, and the orchestrator that starts and restarts its pods.</summary>
internal sealed class PodWorld
{
    private const int Zones = 3;

    private readonly Dictionary<string, long> _restartsAtMs = [];
    private int _machines;
    private int _processes;

    public PodWorld(ulong seed)
    {
        Random = new SimRandom(seed);
        Dns = new NameServer(Network);
        RecoversUnattended = Random.Chance(0.6);
        Replicas = Random.Between(1, 2);
        Installation = Random.Chance(0.3) ? "shop" : null;
        long maxPauseMs = Random.Pick((long[])[10_000, 15_000, 30_000]);
        Limits = new SilenceLimits(SuspendMs: 2000, QuickDeathMs: 2000, DeathMs: 2000 + maxPauseMs, StaleMs: 15_000);
    }

    public SimRandom Random { get; }

    public PodNetwork Network { get; } = new();

    public NameServer Dns { get; }

    public bool RecoversUnattended { get; }

    public int Replicas { get; }

    public string? Installation { get; }

    public SilenceLimits Limits { get; }

    public long NowMs { get; private set; }

    /// <summary>The start of the current partition, or null.</summary>
    public long? PartitionSinceMs { get; set; }

    /// <summary>Whether DNS has hidden a running cluster from a pod that then bootstrapped, which no protocol can prevent.</summary>
    public bool HasHiddenCluster { get; set; }

    /// <summary>The faults of the current episode, for the report of a violation.</summary>
    public string Episode { get; set; } = "the first deployment";

    public PodCluster[] Clusters => [.. Network.Pods.Select(static pod => pod.Cluster).OfType<PodCluster>().Distinct()];

    /// <summary>Adds a machine with a new address, and starts its process.</summary>
    public void AddMachine(int side = PodNetwork.Connected)
    {
        string address = $"{Random.Below(100):00}-{_machines++}";
        Network.Sides[address] = side;
        Start(address);
    }

    public Pod Start(string address)
    {
        string zone = $"zone-{int.Parse(address[3..], provider: null) % Zones}";
        Pod pod = new($"{address}@{_processes++}", new Voter(Random.NextGuid(), address, zone), NowMs + (1000 * Random.Between(1, 3)));
        Network.Add(pod);
        return pod;
    }

    /// <summary>Ends a process. Its successor starts at the same address.</summary>
    public void Restart(Pod pod, int afterSeconds)
    {
        Network.Remove(pod);
        _restartsAtMs[pod.Address] = NowMs + (1000 * afterSeconds);
    }

    public void LoseMachine(Pod pod)
    {
        Network.Remove(pod);
        Network.Sides.Remove(pod.Address);
    }

    public void Advance()
    {
        NowMs += 1000;
        Dns.Tick();
        foreach (Pod ending in Network.Pods.Where(pod => pod.ExitsAtMs <= NowMs).ToArray())
            Restart(ending, afterSeconds: 1);
        foreach (string address in _restartsAtMs.Keys.Where(address => _restartsAtMs[address] <= NowMs).ToArray())
        {
            _restartsAtMs.Remove(address);
            Start(address);
        }
    }

    public bool HasQuorum(Pod pod, PodCluster cluster) =>
        cluster.Set.Voters.Count(voter => Network.Find(pod, voter.Address)?.Voter.Id == voter.Id) >= cluster.Set.Majority;

    /// <summary>Declares a member dead. A running one must have been cut off for the given time while the cluster had a quorum.</summary>
    public void DeclareDead(PodCluster cluster, Pod pod, long graceMs)
    {
        long cutOffMs = NowMs - Math.Max(cluster.QuorumSinceMs, PartitionSinceMs ?? NowMs);
        if (Network.IsRunning(pod) && cutOffMs < graceMs)
            Fail($"N3: the running silo {pod} is declared dead after {cutOffMs} ms");
        cluster.Rows[pod.Name].IsDead = true;
        cluster.Epoch++;
        if (pod.IsActive)
            cluster.Placement.Remove(pod.Name);
    }

    public void Fail(string violation)
    {
        IEnumerable<string> pods = Network.Pods.Select(pod => $"{pod} on side {Network.Sides[pod.Address]}: active {pod.IsActive}, " +
            $"dead {pod.Cluster?.Rows[pod.Name].IsDead}, knows {pod.Set} and {string.Join<Pod>(' ', pod.Members)}");
        throw new SimulationException(
            $"{violation}, at second {NowMs / 1000}, in {Episode} (RecoverUnattended: {RecoversUnattended}).\n{string.Join('\n', pods)}");
    }
}
