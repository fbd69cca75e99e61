using Grid.Replication.Consensus;

namespace Grid.Replication.Layout;

/// <summary>Decides whether a silo that has just started may report readiness, which lets a rollout stop the next silo.</summary>
/// <param name="Silo">The silo that has started.</param>
/// <param name="Replicas">The desired number of replicas.</param>
internal readonly record struct RolloutCheck(string Silo, int Replicas)
{
    /// <summary>Limits the wait for the voters, because one may be gone for good.</summary>
    public const int MaxVoterWaitMs = 30_000;

    /// <summary>Whether other silos are expected back with their copies, which the primaries then do not replace.</summary>
    public bool AwaitsSilos { get; init; }

    /// <summary>Returns the reason to wait for the metadata store, or null. The next stop could cost it its quorum.</summary>
    /// <param name="set">The current voters.</param>
    /// <param name="missing">The number of them that this silo has not seen available.</param>
    /// <param name="wanted">The desired number of voters.</param>
    /// <param name="standings">The standings of the silos.</param>
    /// <param name="waitedMs">The time since this silo joined.</param>
    public static string? FindVoterObstacle(VoterSet set, int missing, int wanted, Standings standings, long waitedMs)
    {
        // Starting silos get no vote alongside a single one that has started.
        SiloState[] able = [.. standings.Active.Select(static silo => silo.State).Where(static silo => !silo.IsLeaving)];
        int started = able.Count(static silo => silo.Tenure != SiloTenure.Starting);
        bool isIncomplete = missing > 0 || (started != 1 && VoterPlan.IsTooSmall(set, able.Length, wanted));
        return isIncomplete && waitedMs < MaxVoterWaitMs ? "the metadata store does not have all of its voters yet" : null;
    }

    /// <summary>Returns the reason to wait for a new cluster, or null. In one with data, a lost shard must not stop a rollout.</summary>
    /// <param name="shards">The shards that have a primary.</param>
    /// <param name="shardCount">The number of shards in the cluster.</param>
    public static string? FindBootstrapObstacle(IReadOnlyCollection<ShardPresent> shards, int shardCount) =>
        shards.Count < shardCount && shards.All(static shard => shard.DataBytes == 0)
            ? $"{shardCount - shards.Count} of the cluster's {shardCount} shards have no primary yet"
            : null;

    /// <summary>Returns the reason to wait for copies, or null.</summary>
    /// <param name="shards">The shards that have a primary, after <see cref="Standings.CountDemoted"/>.</param>
    public string? FindObstacle(IEnumerable<ShardPresent> shards)
    {
        int waiting = shards.Count(NeedsSilo);
        return waiting == 0 ? null : $"{waiting} shards have too few in-sync copies for another silo to stop";
    }

    /// <summary>Returns whether no primary is about to give the silo another copy.</summary>
    /// <param name="shards">The shards that have a primary.</param>
    /// <param name="shardCount">The number of shards in the cluster.</param>
    /// <param name="version">A membership version in which the silo is active.</param>
    public bool HasAllCopies(IReadOnlyCollection<ShardPresent> shards, int shardCount, long version)
    {
        string silo = Silo;
        return shards.Count == shardCount && shards.All(shard => shard.PlannedVersion >= version && !shard.Expected.Contains(silo));
    }

    private bool NeedsSilo(ShardPresent shard)
    {
        if (shard.InSync.Count > Replicas || shard.InSync.Contains(Silo))
            return false;
        return shard.Linked.Contains(Silo) || (shard.InSync.Count == 1 && !AwaitsSilos);
    }
}
