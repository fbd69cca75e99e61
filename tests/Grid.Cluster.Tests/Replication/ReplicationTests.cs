using Grid.Client.Contracts.Operator;
using Grid.Formats.Operations;
using Grid.Node.Copies;
using Grid.Silo;
using Grid.Silo.Events;
using Microsoft.Extensions.DependencyInjection;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Cluster.Tests.Replication;

/// <summary>Tests the runtime around the state machines on in-process silos.</summary>
[Collection(SharedSilos.Name)]
public sealed class ReplicationTests(StableSilos live)
{
    private const int Shards = StableSilos.Shards;
    private const int Keys = 2000;

    private static void Small(GridOptions options)
    {
        options.ShardCount = Shards;
        options.Replicas = 1;
        options.SyncWindowMs = 20;
        options.ReplicaTimeoutMs = 1000;
    }

    [Fact]
    public async Task Every_shard_gets_a_primary_and_a_replica_on_another_silo_and_their_contents_are_equal()
    {
        GridCluster cluster = await live.HealthyAsync();
        await WriteAsync(cluster, "first");

        for (int shard = 0; shard < Shards; shard++)
            Assert.Equal(2, cluster.CopiesOf(shard).Select(copy => copy.Copy.Name.Silo).Distinct().Count());
        await cluster.UntilDigestsAreEqualAsync(copies: 2);
    }

    /// <summary>
    /// While a copy waits for its grant to the dead primary to expire, that primary's delayed follow request arrives and a replica takes
    /// the copy. The pending term must neither begin nor be reported; only the next one is. The store withholds its reply to the term's
    /// record write until the follow request has arrived.
    /// </summary>
    [Fact]
    public async Task A_term_whose_copy_was_taken_while_it_waited_is_not_reported()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(3, static options =>
        {
            options.ShardCount = 1;
            options.Replicas = 1;
            options.SyncWindowMs = 20;
            options.ReplicaTimeoutMs = 1000;
            options.LeaseMs = 6000;
        }, probeMs: GridCluster.QuickProbeMs);
        await cluster.UntilHealthyAsync(copies: 2);

        // A primary that learned of the third silo late may have asked both others for a copy. One of them is then dropped.
        await Until.TrueAsync("no silo has a copy too many", () => cluster.CopiesOf(0).Count() == 2);
        InProcessSiloHandle primary = cluster.PrimaryOf(0), survivor = Assert.Single(cluster.ReplicasOf(0));
        EventRing events = cluster.ServicesOf(survivor).GetRequiredService<EventRing>();
        long epoch = cluster.CopyOn(0, survivor).EpochSeen;
        TaskCompletionSource followed = new(TaskCreationOptions.RunContinuationsAsynchronously);
        cluster.Records.Answers = followed.Task;
        await cluster.KillAsync(primary);
        await Until.TrueAsync("the copy is taken for another term", () => cluster.CopyOn(0, survivor).EpochSeen > epoch);
        await cluster.FollowAsync(0, survivor, epoch);
        followed.SetResult();

        await cluster.UntilHealthyAsync(copies: 2);
        Assert.Equal(survivor, cluster.PrimaryOf(0));
        long newest = cluster.ServicesOf(survivor).GetRequiredService<CopyHost>().Find(0)!.Use(copy => copy.History.EpochAt(copy.Log.EndOffset));
        ClusterEvent reported = Assert.Single(events.Get(new EventQuery { Shard = 0, Kinds = [EventKind.Failover] }));
        Assert.Equal(newest, reported.Epoch);
        Assert.Equal(epoch + 2, newest);
    }

    [Fact]
    public async Task A_silo_that_joins_brings_missing_replicas_up_by_full_sync_while_writes_go_on()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(2, options =>
        {
            Small(options);
            options.Replicas = 2;
        });
        await cluster.UntilHealthyAsync(copies: 2);
        await WriteAsync(cluster, "early");

        Task<InProcessSiloHandle> joining = cluster.StartSiloAsync();
        for (int round = 0; !cluster.IsWhole(3, out _); round++)
            await WriteAsync(cluster, $"round{round}");
        await joining;

        await cluster.UntilHealthyAsync(copies: 3);
        await cluster.UntilDigestsAreEqualAsync(copies: 3);
    }

    private static async Task WriteAsync(GridCluster cluster, string prefix)
    {
        RawClient client = new(cluster.Client, Shards);
        await Parallel.ForEachAsync(
            Enumerable.Range(0, Keys),
            new ParallelOptions { MaxDegreeOfParallelism = 32, CancellationToken = TestContext.Current.CancellationToken },
            async (key, _) =>
            {
                (BatchStatus batch, OperationStatus status) = await client.SetAsync(key, $"{prefix}-{key}");
                Assert.Equal((BatchStatus.Ok, OperationStatus.Ok), (batch, status));
            });
    }
}
