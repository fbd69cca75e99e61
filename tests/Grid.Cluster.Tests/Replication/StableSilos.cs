using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Replication;

/// <summary>
/// Three silos with two copies of each shard, shared by the tests that neither kill silos nor change settings or the number of copies. Each
/// test starts with <see cref="HealthyAsync"/>, because the previous test's effects may not have settled.
/// </summary>
public sealed class StableSilos() : StartedSilos(3, static options =>
{
    GridCluster.Small(Shards)(options);
    options.RespPort = Ports.Free(1)[0];

    // A replica that a test delays or that stalls must not be replaced, and a handover must reach its receiver however slowly it responds.
    options.ReplicaTimeoutMs = 20_000;
    options.PollTimeoutMs = 10_000;
})
{
    internal const int Shards = 8;

    /// <summary>Returns the cluster once every shard has exactly its copies.</summary>
    internal async Task<GridCluster> HealthyAsync()
    {
        await Cluster.UntilHealthyAsync(copies: 2);
        await Until.TrueAsync("no shard has a copy too many", () => Enumerable.Range(0, Shards).All(shard => Cluster.CopiesOf(shard).Count() == 2));
        return Cluster;
    }
}

/// <summary>The tests that share the silos. They run sequentially.</summary>
[CollectionDefinition(Name)]
public sealed class SharedSilos : ICollectionFixture<StableSilos>
{
    /// <summary>The name of the collection.</summary>
    public const string Name = "Shared silos";
}
