using Grid.Replication.Recovery;

namespace Grid.Tests.Simulation.Network;

/// <summary>
/// Runs a cache through combined faults of its network, DNS, processes and placement, and checks invariants N1 to N6 of
/// <c>cache-recovery.md</c>. The rules are the product's; the network, DNS, the metadata store and the copies are models.
/// </summary>
internal sealed class NetworkSimulation
{
    private const int Episodes = 3;
    private const int MaxMachines = 7;

    /// <summary>The time after which a cluster that hasn't healed itself may get an operator's help.</summary>
    private const int HealSeconds = 120;

    /// <summary>The time within which trials and probations end, and the copies are balanced.</summary>
    private const int SettleSeconds = 900;

    private readonly PodWorld _world;
    private readonly PodRunner _runner;

    /// <summary>Whether a process has ended with its machine or in a partition since the cluster last settled.</summary>
    private bool _hasUnseenExit;

    public NetworkSimulation(ulong seed)
    {
        _world = new PodWorld(seed);
        _runner = new PodRunner(_world);
    }

    private SimRandom Random => _world.Random;

    private PodNetwork Network => _world.Network;

    /// <exception cref="SimulationException">An invariant did not hold.</exception>
    public void Run()
    {
        Deploy();
        Action[] scripts = [LoopCrashes, ReplaceVotersOutOfSight, CutOffShard, JoinDuringOutage, CrashOutOfSight];
        for (int episode = 0; episode < Episodes; episode++)
        {
            Settle();
            (Random.Chance(0.6) ? MixFaults : Random.Pick(scripts))();
        }

        Settle();
    }

    /// <summary>Sometimes, DNS shows each of two groups of new pods only itself, and both bootstrap.</summary>
    private void Deploy()
    {
        bool isSplit = Random.Chance(0.3);
        for (int pod = Random.Between(3, 6); pod > 0; pod--)
            _world.AddMachine(isSplit ? 1 + (pod % 2) : PodNetwork.Connected);
        _world.Dns.Tick();
        if (!isSplit)
            return;
        _world.Dns.Begin(DnsFault.HidesSides);
        _runner.HasLoad = Random.Chance(0.7);
        _runner.RunFor(60);
        Random.Pick(_world.Clusters).HasData = true;
        EndFaults();
    }

    private void MixFaults()
    {
        Network.Obstruction = Random.Pick(Enum.GetValues<Obstruction>());
        _world.Dns.Begin(Random.Pick((DnsFault[])[DnsFault.None, DnsFault.Fails, DnsFault.Lags, DnsFault.Freezes, DnsFault.ListsLostPods]));
        int sides = Random.Pick((int[])[0, 1, 2, 2, 3, 100]);
        int seconds = Random.Pick((int[])[Random.Between(1, 10), Random.Between(10, 45), Random.Between(45, 200)]);
        _world.Episode = $"{seconds} s with {sides} sides, {Network.Obstruction} connections and DNS fault {_world.Dns.Fault}";
        if (sides > 0)
            Partition(_ => 1 + Random.Below(sides));
        double eventsPerSecond = Random.Between(0, 6) / (double)seconds;
        for (int second = 0; second < seconds; second++)
        {
            if (Random.Chance(eventsPerSecond))
                InjectEvent(newSide: sides == 0 ? PodNetwork.Connected : 1 + Random.Below(sides + 1));
            _runner.RunFor(1);
        }

        EndFaults();
    }

    private void InjectEvent(int newSide)
    {
        Pod[] some = [.. Network.Pods.OrderBy(_ => Random.Next()).Take(Random.Pick((int[])[1, 1, 2, 3]))];
        switch (Random.Below(5))
        {
            case 0:
                Array.ForEach(some, pod => _world.Restart(pod, Random.Pick((int[])[1, 10, 40])));
                _hasUnseenExit |= _world.PartitionSinceMs is not null;
                break;
            case 1:
                Array.ForEach(some, _world.LoseMachine);
                Array.ForEach(some, _ => _world.AddMachine(newSide));
                _hasUnseenExit = true;
                break;
            case 2:
                for (int added = 0; added < 2 && Network.Sides.Count < MaxMachines; added++)
                    _world.AddMachine(newSide);
                break;
            default:
                foreach (PodCluster cluster in _world.Clusters.Where(static cluster => cluster.Joined.Length > 0))
                    cluster.Placement.DrawFault();
                break;
        }
    }

    /// <summary>The successors of crashed processes are never running at the same time.</summary>
    private void LoopCrashes()
    {
        _world.Episode = "a crash loop";
        Pod[] crashed = [.. Network.Pods.OrderBy(_ => Random.Next()).Take(Random.Between(1, Network.Pods.Count - 1))];
        Array.ForEach(crashed, Network.Remove);
        foreach (Pod pod in crashed)
        {
            Pod successor = _world.Start(pod.Address);
            _runner.RunFor(10);
            if (successor.Cluster is null)
                Network.Remove(successor);
        }

        if (!Network.Pods.Any(pod => pod.Cluster is { } cluster && _world.HasQuorum(pod, cluster)))
            _world.Fail("N5: the survivors have no quorum");
        StartMissing(crashed);
    }

    /// <summary>The cluster continues with other voters, while those that an isolated member knows are replaced within its reach.</summary>
    private void ReplaceVotersOutOfSight()
    {
        _world.Episode = "a replacement of the voters out of sight";
        Network.Obstruction = Random.Pick(Enum.GetValues<Obstruction>());
        Pod isolated = Random.Chance(0.5) ? Random.Pick([.. Network.Pods]) : RestartUntilJoining();
        Partition(address => address == isolated.Address ? 1 : 2);
        bool hasUnknownMembers = Network.Sides.Count + 2 <= MaxMachines && Random.Chance(0.5);
        for (int added = 0; hasUnknownMembers && added < 2; added++)
            _world.AddMachine(side: 2);
        _runner.RunFor(60);
        Pod[] voters = [.. Network.Pods.Where(pod => pod != isolated && isolated.Set!.Voters.Contains(pod.Voter))];
        foreach (Pod voter in voters)
        {
            Network.Remove(voter);
            Network.Sides[voter.Address] = hasUnknownMembers ? PodNetwork.Connected : 1;
            _runner.RunFor(45);
        }

        _hasUnseenExit = true;
        StartMissing(voters);
        _runner.RunFor(30);
        EndFaults();
    }

    /// <summary>Returns a process that has just found its cluster. It has no copies, so it needs no witness for a renewal.</summary>
    private Pod RestartUntilJoining()
    {
        Pod old = Random.Pick([.. Network.Pods]);
        Network.Remove(old);
        Pod joining = _world.Start(old.Address);
        for (int second = 0; joining.Cluster is null && second < HealSeconds; second++)
            _runner.RunFor(1);
        return joining;
    }

    /// <summary>The cluster continues without one member. All others then crash, around the time at which the partition ends.</summary>
    private void CrashOutOfSight()
    {
        _world.Episode = "a crash of all members but an isolated one";
        Network.Obstruction = Random.Pick(Enum.GetValues<Obstruction>());
        Pod isolated = Random.Pick([.. Network.Pods]);
        Partition(address => address == isolated.Address ? 1 : 2);
        _runner.RunFor(Random.Pick((int[])[Random.Between(1, 8), Random.Between(8, 60)]));
        if (Random.Chance(0.5))
        {
            Partition(static _ => PodNetwork.Connected);
            _runner.RunFor(Random.Between(0, 3));
        }

        Array.ForEach([.. Network.Pods.Except([isolated])], pod => _world.Restart(pod, afterSeconds: 1));
        _hasUnseenExit = true;
        EndFaults();
    }

    /// <summary>All copies of a shard are cut off for about the time after which their silos are declared dead.</summary>
    private void CutOffShard()
    {
        _world.Episode = "a partition of all copies of a shard";
        Network.Obstruction = Random.Pick(Enum.GetValues<Obstruction>());
        PodCluster cluster = _world.Clusters[0];
        string[] holders = [.. cluster.Placement.InSync(0).Select(silo => cluster.Rows[silo].Pod.Address)];
        Partition(address => holders.Contains(address) ? 2 : 1);
        _runner.RunFor((int)(_world.Limits.DeathMs / 1000) + Random.Between(-10, 15));
        EndFaults();
    }

    /// <summary>New pods wait until a long outage ends, when every member looks stale.</summary>
    private void JoinDuringOutage()
    {
        _world.Episode = "an outage with new pods";
        int side = 1;
        Partition(_ => side++);
        for (int added = 0; added < 2 && Network.Sides.Count < MaxMachines; added++)
            _world.AddMachine(side++);
        _runner.RunFor(60);
        EndFaults();
    }

    private void StartMissing(Pod[] crashed)
    {
        foreach (Pod pod in crashed.Where(pod => Network.Pods.All(running => running.Address != pod.Address)))
            _world.Start(pod.Address);
    }

    private void Partition(Func<string, int> sideOf)
    {
        _world.PartitionSinceMs = _world.NowMs;
        foreach (string address in Network.Sides.Keys.ToArray())
            Network.Sides[address] = sideOf(address);
    }

    /// <summary>The machines return one after another, and DNS recovers last.</summary>
    private void EndFaults()
    {
        foreach (string address in Network.Sides.Keys.OrderBy(_ => Random.Next()).ToArray())
        {
            Network.Sides[address] = PodNetwork.Connected;
            _runner.RunFor(Random.Between(0, 2));
        }

        _world.PartitionSinceMs = null;
        _runner.RunFor(Random.Between(0, 10));
        _world.Dns.Begin(DnsFault.None);
        Array.ForEach(_world.Clusters, static cluster => cluster.Placement.EndFaults());
    }

    private void Settle()
    {
        for (int second = 0; WhyNotSettled() is { } reason; second++)
        {
            if (second == SettleSeconds)
                _world.Fail($"N5: {reason}");
            if (second >= HealSeconds && _hasUnseenExit)
                Array.ForEach(_world.Clusters, Operate);
            _runner.RunFor(1);
        }

        // The reports about a silo that has returned take this long to count again.
        _runner.RunFor((ContactCheck.CatchUpMs / 1000) + 1);
        _runner.HasLoad = true;
        _hasUnseenExit = false;
        _world.HasHiddenCluster = false;
    }

    /// <summary>An operator renews the metadata, and accepts the loss of shards unless the cache must do that itself.</summary>
    private void Operate(PodCluster cluster)
    {
        if (Network.Pods.FirstOrDefault(pod => pod.Cluster == cluster && pod.ExitsAtMs is null) is not { } pod)
            return;
        if (!_world.HasQuorum(pod, cluster))
        {
            _runner.Healing.Renew(pod, cluster);
        }
        else if (!_world.RecoversUnattended && _runner.Healing.IsWorking(pod, cluster))
        {
            foreach (int shard in cluster.Placement.LostShards.ToArray())
                cluster.Placement.RestartEmpty(shard, pod.Name);
        }
    }

    private string? WhyNotSettled()
    {
        if (_world.Clusters is not [var cluster])
            return $"there are {_world.Clusters.Length} clusters";
        if (Network.Pods.FirstOrDefault(pod => !_runner.Healing.IsWorking(pod, cluster) || !_world.HasQuorum(pod, cluster)) is { } idle)
            return $"{idle} does not serve";
        if (cluster.Members.Count() != Network.Sides.Count || Network.Pods.Count != Network.Sides.Count)
            return $"the cluster has {cluster.Members.Count()} members on {Network.Sides.Count} machines";
        if (cluster.Set.Voters.Count(voter => cluster.Members.Any(member => member.Voter == voter)) < 3)
            return $"the voters are {cluster.Set}";
        return cluster.Placement.WhyNotSettled();
    }
}
