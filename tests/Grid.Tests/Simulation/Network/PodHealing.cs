using Grid.Replication.Recovery;
using Grid.Replication.Suspension;

namespace Grid.Tests.Simulation.Network;

/// <summary>Runs the product's <see cref="CacheRecovery"/> and <see cref="CacheLoss"/>, once a second on each member.</summary>
internal sealed class PodHealing(PodWorld world)
{
    /// <summary>The time after which a new process reports that it waits for a quorum.</summary>
    private const int SearchMs = 3000;

    private PodNetwork Network => world.Network;

    public void Step(Pod pod, PodCluster cluster)
    {
        bool hasQuorum = world.HasQuorum(pod, cluster);
        bool isCutOff = CacheLoss.IsCutOff(pod.Silence.LongestMs(world.NowMs), world.NowMs - pod.SuspensionsReadAtMs, world.Limits);
        pod.IsFenced = world.RecoversUnattended && (isCutOff || (pod.IsFenced && !hasQuorum));
        if (pod.IsFenced)
            pod.Terms.Clear();
        if (!hasQuorum || pod.Recovery?.HasQuorum is false)
            Recover(pod, cluster);

        // The product first waits for leases and fences.
        if (hasQuorum && IsWorking(pod, cluster) && world.Random.Chance(0.1))
            RestartLostShards(pod, cluster);
    }

    /// <summary>Returns whether a member may have primaries.</summary>
    public bool IsWorking(Pod pod, PodCluster cluster) => pod is { IsActive: true, IsFenced: false, ExitsAtMs: null }
        && pod.Cluster == cluster
        && Network.IsRunning(pod)
        && !cluster.Rows[pod.Name].IsDead
        && !cluster.Suspensions.Contains(pod.Name);

    /// <summary>Makes a member the only voter. Its view replaces the table, without the members that it doesn't reach.</summary>
    public void Renew(Pod pod, PodCluster cluster)
    {
        if (Network.Pods.FirstOrDefault(other => other.Cluster == cluster && world.HasQuorum(other, cluster)) is { } working)
            world.Fail($"N1: {pod} renews the metadata although {working} has a quorum");
        foreach (Pod lost in cluster.Members.Where(member => !Network.Reaches(pod, member)).ToArray())
            world.DeclareDead(cluster, lost, graceMs: lost.IsActive ? long.MaxValue : 0);
        foreach (Pod revived in pod.Members.Where(member => cluster.Rows[member.Name].IsDead && Network.Reaches(pod, member)))
        {
            cluster.Rows[revived.Name].IsDead = false;
            if (revived.IsActive)
                cluster.Placement.Join(revived.Name, revived.Voter.Zone);
        }

        cluster.Set = cluster.Set.Renewed(pod.Voter);
        pod.Set = cluster.Set;
    }

    private void Recover(Pod pod, PodCluster cluster)
    {
        CacheRecovery recovery = pod.Recovery ??= new CacheRecovery(pod.Address, pod.Set!, pod.Witness);
        recovery.Learn(pod.Set);
        bool mustRenew = recovery.Observe(Survey(pod, recovery), hasCopies: pod.IsActive);
        if (recovery.MustRaiseEpochs)
        {
            pod.Epoch += CacheRecovery.EpochMargin;
            pod.Terms.Clear();
        }

        if (!mustRenew)
            return;
        Pod[] survivors = [.. pod.Members.Where(member => member.IsActive && Network.Reaches(pod, member))];
        if (survivors.FirstOrDefault(member => member.Epoch <= cluster.Epoch) is { } low)
            world.Fail($"N4: {low} continues after a renewal in an epoch that has been used");

        // The records of one current voter keep all outdated copies from serving.
        bool hasRecords = Array.Exists(survivors, member => !member.IsOutdated && cluster.Set.Voters.Contains(member.Voter));
        if (!hasRecords && Array.Find(survivors, static member => member.IsOutdated) is { } outdated)
            world.Fail($"N6: the outdated copies of {outdated} serve after a renewal without an operator");
        Renew(pod, cluster);
    }

    private RecoverySurvey Survey(Pod pod, CacheRecovery recovery)
    {
        string[] members = [.. pod.Members.Select(static member => member.Address)];
        string[] voters = [.. recovery.Set.Voters.Select(static voter => voter.Address)];
        string[] asked = [.. members.Union(voters)];
        Dictionary<string, SurveyedSilo> responses = asked.Select(address => Network.Find(pod, address))
            .OfType<Pod>()
            .ToDictionary(static other => other.Address, other => Describe(pod, other));
        return new RecoverySurvey(
            responses,
            Vacant: [.. asked.Where(address => ExitEvidence.IsProof(Network.Check(pod, address)))],
            pod.Members.ToDictionary(static member => member.Name, static member => member.Address),
            Dead: [.. pod.Set!.Voters.Select(static voter => voter.Address).Except(members)]);
    }

    private SurveyedSilo Describe(Pod asker, Pod pod)
    {
        bool isMember = pod.Cluster == asker.Cluster;
        pod.Found ??= asker.Cluster;
        bool isWaiting = pod.Cluster is null && world.NowMs - pod.SearchesAtMs >= SearchMs;
        RecoveryState state = new(isWaiting ? RecoveryState.AnySet : pod.Recovery?.AgreedSet ?? 0, KnowsCluster: pod.IsActive);
        long votesIn = pod.Set?.Find(pod.Voter.Id) is null ? 0 : pod.Set.Number;
        bool isForeign = !isMember && pod.Cluster is not null;
        return new SurveyedSilo(pod.Voter.Id, isMember ? pod.Set : null, votesIn, IsLeaving: false, state, isForeign);
    }

    private void RestartLostShards(Pod pod, PodCluster cluster)
    {
        foreach (int shard in cluster.Placement.LostShards.ToArray())
        {
            Pod[] holders = [.. cluster.Placement.InSync(shard).Select(silo => cluster.Rows[silo].Pod)];
            if (!CacheLoss.MayRestart(holders.Select(holder => StateOf(pod, cluster, holder)), world.RecoversUnattended))
                continue;
            Pod? alive = Array.Find(holders, holder => world.RecoversUnattended ? Network.Reaches(pod, holder) : Network.IsRunning(holder));
            if (alive is not null)
                world.Fail($"N3: shard {shard} restarts empty although {alive} has an in-sync copy");
            cluster.Placement.RestartEmpty(shard, pod.Name);
        }
    }

    private HolderState StateOf(Pod pod, PodCluster cluster, Pod holder)
    {
        bool hasSuccessor = cluster.Rows.Values.Any(row => row.Pod.Address == holder.Address && row.Pod.SearchesAtMs > holder.SearchesAtMs);
        if (hasSuccessor || ExitEvidence.IsProof(Network.Check(pod, holder.Address)))
            return HolderState.Gone;
        return Network.Reaches(pod, holder) ? HolderState.Responding : HolderState.Unreachable;
    }
}
