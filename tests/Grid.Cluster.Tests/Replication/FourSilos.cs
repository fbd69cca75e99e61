namespace Grid.Cluster.Tests.Replication;

/// <summary>
/// Four silos that each hold every shard, shared by the tests in which all replicas reattach at once. Timeouts are long enough for a slow
/// machine.
/// </summary>
public sealed class FourSilos() : StartedSilos(Copies, static options =>
{
    options.ShardCount = Shards;
    options.Replicas = Copies - 1;
    options.SyncWindowMs = 20;
    options.ReplicaTimeoutMs = 20_000;
})
{
    internal const int Shards = 6;
    internal const int Copies = 4;

    /// <summary>Returns the cluster once every shard has all its copies.</summary>
    internal async Task<GridCluster> HealthyAsync()
    {
        await Cluster.UntilHealthyAsync(Copies);
        return Cluster;
    }
}
