using Grid.Replication.Consensus;
using Grid.Replication.Suspension;
using Grid.Tests.Simulation.Placement;

namespace Grid.Tests.Simulation.Network;

/// <summary>Runs the product's <see cref="BootstrapElection"/> and <see cref="ClusterClaim"/> on the addresses that DNS lists.</summary>
internal sealed class PodDiscovery(PodWorld world)
{
    private PodNetwork Network => world.Network;

    /// <summary>Runs one round of a process that has no cluster yet.</summary>
    public void Search(Pod pod)
    {
        bool hasLookupFailed = !TryResolve(pod);
        Dictionary<string, ElectionState> responses = [];
        List<string> vacant = [];
        if (!hasLookupFailed && pod.Found?.Set.Voters.All(voter => IsGone(pod, voter)) is true)
            pod.Found = null;
        foreach (string address in pod.Election.BeginRound(pod.Listed, world.NowMs))
        {
            if (Network.Find(pod, address) is { } other)
            {
                pod.Election.OnContact(address, world.NowMs);
                other.Election.OnContact(pod.Address, world.NowMs);
                responses[address] = other.Election.State;
                pod.Found = other.Cluster ?? pod.Found;
            }
            else if (ExitEvidence.IsProof(Network.Check(pod, address)))
            {
                vacant.Add(address);
            }
        }

        if (pod.Found is null && pod.Election.EndRound(responses, vacant, hasLookupFailed))
            Bootstrap(pod);
        else if (pod.Found is { } found && world.HasQuorum(pod, found))
            AddRow(pod, found);
    }

    /// <summary>Lets a member contact the listed addresses, which invites new processes and finds other clusters.</summary>
    public void ContactListed(Pod pod)
    {
        TryResolve(pod);
        foreach (Pod other in pod.Listed.Select(address => Network.Find(pod, address)).OfType<Pod>())
        {
            if (other.Cluster is null)
                other.Found = pod.Cluster;
            else if (other.Cluster != pod.Cluster && pod.ExitsAtMs is null && other.ExitsAtMs is null)
                Meet(pod, other);
        }

        string? reused = Array.Find(pod.Listed, address => !Network.Sides.ContainsKey(address));
        if (world.Dns.Fault == DnsFault.ListsLostPods && reused is not null)
            MeetUnrelated(pod, reused);
    }

    private bool TryResolve(Pod pod)
    {
        string[]? answer = world.Dns.Resolve(pod);
        pod.Listed = answer ?? pod.Listed;
        return answer is not null;
    }

    private bool IsGone(Pod pod, Voter voter) =>
        !pod.Listed.Contains(voter.Address) || (Network.Find(pod, voter.Address) is { } other && other.Voter != voter);

    private void Bootstrap(Pod pod)
    {
        Pod[] running = [.. Network.Pods.Where(static other => other is { Cluster: not null, ExitsAtMs: null })];
        if (Array.Find(running, other => pod.Listed.Contains(other.Address)) is { } listed)
            world.Fail($"N2: {pod} bootstraps a cluster although DNS lists {listed}, which has one");
        world.HasHiddenCluster |= running.Length > 0;
        PlacementModel placement = new(world.Random, world.Replicas, pod.Name, pod.Voter.Zone);
        AddRow(pod, new PodCluster(VoterSet.First(world.Random.NextGuid(), pod.Voter), placement, world.NowMs));
        pod.IsActive = true;
    }

    private void AddRow(Pod pod, PodCluster cluster)
    {
        foreach (Pod predecessor in cluster.Members.Where(member => member.Address == pod.Address).ToArray())
            world.DeclareDead(cluster, predecessor, graceMs: long.MaxValue);
        cluster.Rows[pod.Name] = new PodCluster.Row(pod, world.NowMs);
        pod.Cluster = cluster;
        pod.Set = cluster.Set;
        pod.Members = [.. cluster.Members];
    }

    private void Meet(Pod one, Pod other)
    {
        bool yields = ClaimOf(one).YieldsTo(ClaimOf(other));
        bool wins = ClaimOf(other).YieldsTo(ClaimOf(one));
        if (yields && wins)
            world.Fail($"N2: the clusters of {one} and {other} yield to each other");
        if (!yields && !wins)
            return;
        (Pod loser, Pod winner) = yields ? (one, other) : (other, one);
        if (loser.Cluster!.HasData && !winner.Cluster!.HasData)
            world.Fail($"N3: the cluster of {loser} yields to an empty one");
        loser.Terms.Clear();
        loser.ExitsAtMs = world.NowMs;
    }

    /// <summary>An older deployment with the same IDs and no name has reused an address that DNS still lists.</summary>
    private void MeetUnrelated(Pod pod, string address)
    {
        ClusterClaim own = ClaimOf(pod);
        VoterSet set = VoterSet.First(Guid.Empty, new Voter(Guid.Empty, address));
        ClusterClaim unrelated = own with { Address = address, Installation = null, Seeds = [address], Set = set, StartedAtMs = 0 };
        if (own.HasData && own.YieldsTo(unrelated))
            world.Fail($"N3: {pod} yields to an unrelated cluster");
    }

    private ClusterClaim ClaimOf(Pod pod) => new()
    {
        Address = pod.Address,
        Installation = world.Installation,
        Seeds = pod.Listed,
        Set = pod.Set!,
        IsRunning = true,
        StartedAtMs = pod.Cluster!.StartedAtMs,
        HasData = pod.Cluster.HasData,
    };
}
