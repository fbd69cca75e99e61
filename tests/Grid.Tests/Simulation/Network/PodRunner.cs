using Grid.Tests.Simulation.Placement;

namespace Grid.Tests.Simulation.Network;

/// <summary>Advances every process and every cluster's shards by a second, and checks that no shard is served twice.</summary>
internal sealed class PodRunner(PodWorld world)
{
    private readonly PodDiscovery _discovery = new(world);
    private readonly PodMembership _membership = new(world);
    private readonly PodReports _reports = new(world);

    public PodHealing Healing { get; } = new(world);

    /// <summary>Whether clients write to every shard that is served.</summary>
    public bool HasLoad { get; set; } = true;

    private PodNetwork Network => world.Network;

    public void RunFor(int seconds)
    {
        for (int second = 0; second < seconds; second++)
        {
            world.Advance();
            foreach (Pod pod in Network.Pods.OrderBy(_ => world.Random.Next()).ToArray())
                Step(pod);
            Array.ForEach(world.Clusters, MoveShards);
            _reports.Step();
            CheckServers();
        }
    }

    private void Step(Pod pod)
    {
        if (pod.ExitsAtMs is not null || world.NowMs < pod.SearchesAtMs)
            return;
        if (pod.Cluster is not { } cluster)
        {
            _discovery.Search(pod);
            return;
        }

        _membership.Step(pod, cluster);
        Healing.Step(pod, cluster);
        if (pod.IsActive)
            _discovery.ContactListed(pod);
    }

    /// <summary>Every change of a shard is a write to the metadata store, so only the silos with a quorum take part.</summary>
    private void MoveShards(PodCluster cluster)
    {
        Pod[] informed = [.. cluster.Members.Where(pod => Network.IsRunning(pod) && world.HasQuorum(pod, cluster))];
        Pod[] working = Array.FindAll(informed, pod => Healing.IsWorking(pod, cluster));
        if (working.Length == 0)
            return;
        foreach (Pod member in cluster.Members.Where(static member => member.IsActive).OrderBy(member => !working.Contains(member)))
            cluster.Placement.SetReachable(member.Name, working.Contains(member));
        cluster.Placement.Tick();
        Pod[] current = Array.FindAll(informed, pod => pod.ViewAtMs == world.NowMs - 1000);
        foreach (Pod pod in informed)
        {
            pod.Terms.Clear();
            pod.ViewAtMs = world.NowMs;
            pod.Suspensions = cluster.Suspensions;
        }

        // A silo that has returned needs a second to catch up.
        foreach (Pod pod in Network.Pods.Where(pod => pod.Cluster == cluster && pod.IsActive))
        {
            if (cluster.Rows[pod.Name].IsDead || (cluster.Suspensions.Contains(pod.Name) && !informed.Contains(pod)))
                pod.IsOutdated = true;
            else if (current.Contains(pod) && working.Contains(pod))
                pod.IsOutdated = false;
        }

        for (int shard = 0; shard < PlacementModel.ShardCount; shard++)
        {
            if (Array.Find(working, pod => pod.Name == cluster.Placement.PrimaryOf(shard)) is { } primary)
                primary.Terms[shard] = [.. cluster.Placement.InSync(shard).Select(silo => cluster.Rows[silo].Pod)];
        }
    }

    private void CheckServers()
    {
        Dictionary<(int Shard, PodCluster? Cluster), Pod> servers = [];
        foreach (Pod pod in Network.Pods)
        {
            foreach (int shard in pod.Terms.Keys.Where(shard => HoldsLease(pod, pod.Terms[shard])))
            {
                pod.Cluster!.HasData |= HasLoad;
                (int, PodCluster?) served = (shard, world.HasHiddenCluster ? pod.Cluster : null);
                if (!servers.TryAdd(served, pod))
                    world.Fail($"N1: both {servers[served]} and {pod} serve shard {shard}");
            }
        }
    }

    /// <summary>A primary needs the grants of replicas that know no later record, or else contact with a majority of the members.</summary>
    private bool HoldsLease(Pod primary, Pod[] inSync) => inSync.Length > 1
        ? Array.TrueForAll(inSync, copy => Network.Reaches(primary, copy) && copy.ViewAtMs <= primary.ViewAtMs)
        : 2 * primary.Members.Count(member => Network.Reaches(primary, member)) > primary.Members.Length;
}
