using Grid.Replication.Consensus;
using Grid.Replication.Suspension;

namespace Grid.Tests.Simulation.Network;

/// <summary>Runs the product's rules for suspensions and deaths, once a second on each member.</summary>
internal sealed class PodMembership(PodWorld world)
{
    private const int HeartbeatPeriodMs = 5000;
    private const int VoteLifetimeMs = 3000;
    private const int Voters = 3;

    private PodNetwork Network => world.Network;

    private SilenceLimits Limits => world.Limits;

    private long NowMs => world.NowMs;

    public void Step(Pod pod, PodCluster cluster)
    {
        if (pod.IsActive)
            SendHeartbeats(pod);
        if (!world.HasQuorum(pod, cluster) || !TryRefresh(pod, cluster))
            return;
        if (!pod.IsActive)
        {
            TryJoin(pod, cluster);
            return;
        }

        Pod[] silent = [.. pod.Members.Where(other => pod.Silence.SilenceMs(other.Name, NowMs) >= Limits.SuspendMs)];
        if (silent.Length > 0 || cluster.Suspensions.Contains(pod.Name))
        {
            pod.SuspensionsReadAtMs = NowMs;
            pod.Quorum.OnRead(NowMs);
            ChangeSuspensions(pod, cluster, silent);
            Array.ForEach(silent, other => Judge(pod, cluster, other));
        }

        foreach (Pod stranded in cluster.Members.Where(other => !other.IsActive && !Network.IsRunning(other)).ToArray())
            world.DeclareDead(cluster, stranded, graceMs: long.MaxValue);
        if (world.Random.Chance(0.05))
            ChangeVoters(pod, cluster);
    }

    private void SendHeartbeats(Pod pod)
    {
        Pod[] others = [.. pod.Members.Where(other => other != pod && other.IsActive)];
        pod.Silence.OnRound([.. others.Select(static other => other.Name)], periodMs: 1000, NowMs);
        foreach (Pod other in others)
        {
            if (Network.Reaches(pod, other))
                pod.Silence.Reset(other.Name);
            else if (Network.Check(pod, other.Address) == PortState.Refusing)
                pod.Silence.Raise(other.Name, Limits.SuspendMs, NowMs);
        }
    }

    /// <returns>False if the silo finds itself dead.</returns>
    private bool TryRefresh(Pod pod, PodCluster cluster)
    {
        if (NowMs - cluster.QuorumAtMs > QuorumClock.MaxGapMs)
            cluster.QuorumSinceMs = NowMs;
        cluster.QuorumAtMs = NowMs;
        PodCluster.Row own = cluster.Rows[pod.Name];
        if (own.IsDead)
        {
            pod.Terms.Clear();
            pod.ExitsAtMs ??= NowMs + (1000 * world.Random.Between(0, 15));
            return false;
        }

        // Orleans retries a failed heartbeat with a backoff.
        if (NowMs - own.HeartbeatAtMs >= HeartbeatPeriodMs && world.Random.Chance(0.3))
            own.HeartbeatAtMs = NowMs;
        pod.Set = cluster.Set;
        pod.Members = [.. cluster.Members];
        pod.Epoch = Math.Max(pod.Epoch, cluster.Epoch);
        return true;
    }

    /// <summary>A silo joins when every active one responds or has been declared dead.</summary>
    private void TryJoin(Pod pod, PodCluster cluster)
    {
        pod.Quorum.OnRead(NowMs);
        Pod[] silent = [.. pod.Members.Where(other => other.IsActive && !Network.Reaches(pod, other))];
        foreach (Pod other in silent)
        {
            bool hasOtherVoters = pod.Members.Any(member => member != other && member.IsActive && !IsStale(cluster, member));
            if (CaseAgainst(pod, cluster, other).JoinerObjection(Limits, hasOtherVoters) is null && VotesNeeded(cluster) <= 1)
                world.DeclareDead(cluster, other, Limits.DeathMs - Limits.SuspendMs);
        }

        if (silent.Length > 0)
            return;
        pod.IsActive = true;
        cluster.Rows[pod.Name].HeartbeatAtMs = NowMs;
        cluster.Placement.Join(pod.Name, pod.Voter.Zone);
    }

    private void ChangeSuspensions(Pod pod, PodCluster cluster, Pod[] silent)
    {
        Pod[] responsive = [.. pod.Members.Where(other => Network.Reaches(pod, other))];
        Dictionary<string, List<string>> witnesses = silent.ToDictionary(static other => other.Name, other => responsive
            .Where(witness => witness.Silence.SilenceMs(other.Name, NowMs) >= Limits.SuspendMs)
            .Select(static witness => witness.Name)
            .ToList());
        Suspensions? next = cluster.Suspensions.Contains(pod.Name)
            ? cluster.Suspensions.Resume(pod.Name, responsive.Select(static other => other.Name), cluster.Joined)
            : cluster.Suspensions.SuspendAll(witnesses, cluster.Joined);
        cluster.Suspensions = next ?? cluster.Suspensions;
    }

    private void Judge(Pod pod, PodCluster cluster, Pod other)
    {
        PodCluster.Row row = cluster.Rows[other.Name];
        DeathCase evidence = CaseAgainst(pod, cluster, other);
        if (row.IsDead || evidence.MemberObjection(Limits) is not null)
            return;
        row.Votes[pod] = NowMs;
        if (row.Votes.Count(vote => NowMs - vote.Value < VoteLifetimeMs && !cluster.Rows[vote.Key.Name].IsDead) < VotesNeeded(cluster))
            return;
        long maxPauseMs = Limits.DeathMs - Limits.SuspendMs;
        world.DeclareDead(cluster, other, evidence.IsSuspendedByQuorum ? maxPauseMs : Math.Max(maxPauseMs, Limits.StaleMs));
    }

    private DeathCase CaseAgainst(Pod pod, PodCluster cluster, Pod other) => new()
    {
        SilenceMs = pod.Silence.SilenceMs(other.Name, NowMs),
        TableSilenceMs = NowMs - cluster.Rows[other.Name].HeartbeatAtMs,
        QuorumMs = pod.Quorum.ElapsedMs(NowMs),
        HasExited = ExitEvidence.IsProof(Network.Check(pod, other.Address)),
        IsSuspendedByQuorum = cluster.Suspensions.AllowsDeathVote(pod.Name, other.Name),
    };

    /// <summary>As in Orleans: half of the active silos that are not stale.</summary>
    private int VotesNeeded(PodCluster cluster) => (cluster.Members.Count(member => member.IsActive && !IsStale(cluster, member)) + 1) / 2;

    private bool IsStale(PodCluster cluster, Pod member) => NowMs - cluster.Rows[member.Name].HeartbeatAtMs >= Limits.StaleMs;

    private void ChangeVoters(Pod pod, PodCluster cluster)
    {
        Pod[] able = [.. cluster.Members.Where(other => other.IsActive && Network.Reaches(pod, other))];
        if (VoterPlan.Next(cluster.Set, [.. able.Select(static other => other.Voter)], [], Voters) is not { } voters)
            return;
        cluster.Set = cluster.Set.Next(voters);
        Array.ForEach(able, other => other.Set = cluster.Set);
    }
}
