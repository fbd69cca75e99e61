namespace Grid.Replication.Layout;

/// <summary>Decides whether a silo that has just started may report readiness, which lets a rollout stop the next silo.</summary>
/// <param name="Silo">The silo that has started.</param>
/// <param name="Replicas">The desired number of replicas.</param>
internal readonly record struct RolloutCheck(string Silo, int Replicas)
{
    /// <summary>Whether the silo is demoted, so that its replicas stay outside the in-sync sets.</summary>
    public bool IsDemoted { get; init; }

    /// <summary>Whether other silos are expected back with their copies, which the primaries then do not replace.</summary>
    public bool AwaitsSilos { get; init; }

    /// <summary>Returns the reason to wait, or null.</summary>
    /// <param name="shards">The shards that have a primary.</param>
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
        bool hasOneCopy = shard.InSync.Count == 1;
        return shard.Linked.Contains(Silo) ? hasOneCopy || !IsDemoted : hasOneCopy && !AwaitsSilos;
    }
}
