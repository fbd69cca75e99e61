using Grid.Client.Contracts.Operator;
using Grid.Formats.Operations;
using Grid.Silo;
using Grid.Silo.Pairs;
using Grid.Streams;
using Microsoft.Extensions.DependencyInjection;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Cluster.Tests.Replication;

/// <summary>Tests replication in calls that all shards of a silo pair share, and with silos that support only streams.</summary>
public sealed class PairTests
{
    private const int Shards = 8;
    private const int Keys = 1000;

    [Fact]
    public async Task Shards_share_their_calls_and_leave_the_command_streams_after_their_full_syncs()
    {
        await using GridCluster cluster = await StartAsync();
        (long calls, long items) = Carried(cluster);
        long streamed = cluster.Silos.Sum(silo => StreamedItems(cluster, silo));

        // On a busy machine, the writes of one round may never overlap.
        await Until.AnswersAsync("a call carries several items", async () =>
        {
            await WriteAsync(cluster, "shared");
            (long laterCalls, long laterItems) = Carried(cluster);
            return laterCalls > calls && laterItems - items > laterCalls - calls;
        });
        await Until.TrueAsync("calls go on connections of their own", () => Direct(cluster) > 0);
        Assert.True(streamed >= Shards, $"The syncs sent {streamed} items on the command streams.");
        Assert.InRange(cluster.Silos.Sum(silo => StreamedItems(cluster, silo)), 0, streamed);
        await cluster.UntilDigestsAreEqualAsync(copies: 2);
    }

    /// <summary>Items in flight are resent as grain calls. If they were lost, replicas would reattach.</summary>
    [Fact]
    public async Task Connections_that_break_lose_nothing_and_end_no_link()
    {
        await using GridCluster cluster = await StartAsync();
        long attaches = cluster.Counters["grid.replication.attaches"];
        for (int round = 0; round < 3; round++)
        {
            long direct = Direct(cluster);
            await Until.TrueAsync("calls go on connections of their own", () => Direct(cluster) > direct);
            Task writing = WriteAsync(cluster, $"round {round}");
            Cut(cluster);
            await writing;
        }

        await cluster.UntilDigestsAreEqualAsync(copies: 2);
        Assert.Equal(attaches, cluster.Counters["grid.replication.attaches"]);
    }

    [Theory]
    [InlineData(1, "same")]
    [InlineData(2, "other")]
    public async Task The_shared_link_compresses_small_writes_only_between_zones(int zones, string tag)
    {
        int silos = 0;
        await using GridCluster cluster = await StartAsync(services =>
        {
            string zone = $"zone-{Interlocked.Increment(ref silos) % zones}";
            services.Configure<GridZoneOptions>(options => options.Zone = zone);
        });
        await Until.AnswersAsync(
            "every link has its final compression",
            async () => (await LinksAsync()).Count(link => link.CompressesBulkOnly == (zones == 1)) == Shards);

        // Random text shrinks only as a reference to an earlier write.
        Task writing = WriteAsync(cluster, new Random(1).GetHexString(100));
        Cut(cluster);
        await writing;

        await cluster.UntilDigestsAreEqualAsync(copies: 2);
        await Until.TrueAsync("the writes are counted", () => cluster.Counters["grid.replication.raw.io", tag] > 100 * Keys);
        long wireBytes = cluster.Counters["grid.replication.wire.io", tag];
        Assert.Equal(zones > 1, 2 * wireBytes < cluster.Counters["grid.replication.raw.io", tag]);

        async Task<LinkStatus[]> LinksAsync() => [.. (await cluster.StatusAsync()).Shards.SelectMany(static shard => shard.Links)];
    }

    /// <summary>With the setting, a silo neither accepts nor makes shared calls, like one of an earlier version.</summary>
    [Fact]
    public async Task A_silo_switches_to_the_command_streams_in_both_directions_and_back_without_a_full_sync()
    {
        await using GridCluster cluster = await StartAsync();

        // Give each silo a primary, so that each has outgoing links.
        for (int shard = 0; shard < cluster.Silos.Count; shard++)
            await cluster.HandOverAsync(shard, receiver: cluster.Silos[shard], asks: cluster.Silos[shard]);
        await cluster.UntilHealthyAsync(copies: 2);
        await WriteAsync(cluster, "before");
        long full = cluster.Counters.Syncs("full", "completed");
        InProcessSiloHandle chosen = cluster.Silos[0];
        GridSettings settings = cluster.ServicesOf(chosen).GetRequiredService<GridSettings>();
        Assert.Empty(settings.Change(static options => options.ReplicateOverStreams = true));
        await ReattachAsync(cluster, chosen);
        long[] streamed = [.. cluster.Silos.Select(silo => StreamedItems(cluster, silo))];
        await WriteAsync(cluster, "beside");
        await Until.TrueAsync(
            "the streams carry the mutations from and to that silo",
            () => cluster.Silos.Index().All(silo => StreamedItems(cluster, silo.Item) > streamed[silo.Index]));
        await cluster.UntilHealthyAsync(copies: 2);
        await cluster.UntilDigestsAreEqualAsync(copies: 2);

        Assert.Empty(settings.Change(static options => options.ReplicateOverStreams = false));
        long calls = Carried(cluster).Calls;
        await ReattachAsync(cluster, chosen);
        await WriteAsync(cluster, "after");
        await Until.TrueAsync("calls carry them again", () => Carried(cluster).Calls > calls);
        await cluster.UntilHealthyAsync(copies: 2);
        await cluster.UntilDigestsAreEqualAsync(copies: 2);
        Assert.Equal(full, cluster.Counters.Syncs("full", "completed"));
    }

    private static async Task<GridCluster> StartAsync(Action<IServiceCollection>? services = null)
    {
        GridCluster cluster = await GridCluster.StartAsync(
            2,
            static options =>
            {
                GridCluster.Small(Shards)(options);
                options.ReplicaTimeoutMs = 20_000;
                options.PollTimeoutMs = 10_000;
            },
            probeMs: 5000,
            services: services);
        await cluster.UntilHealthyAsync(copies: 2);
        return cluster;
    }

    private static (long Calls, long Items) Carried(GridCluster cluster) => (cluster.Counters.Total("grid.replication.calls"), cluster.Counters.Total("grid.replication.items"));

    /// <summary>Returns the number of calls on direct connections.</summary>
    private static long Direct(GridCluster cluster) => cluster.Counters.Total("grid.replication.direct");

    private static void Cut(GridCluster cluster)
    {
        foreach (InProcessSiloHandle silo in cluster.Silos)
        {
            foreach (InProcessSiloHandle other in cluster.Silos)
                cluster.ServicesOf(silo).GetRequiredService<PairConnections>().Find(other.SiloAddress.ToParsableString())?.Close(new IOException("a test"));
        }
    }

    private static long StreamedItems(GridCluster cluster, InProcessSiloHandle silo) =>
        cluster.ServicesOf(silo).GetRequiredKeyedService<IGridStreamControl>(GridConstants.StreamProvider).GetStatistics()
            .Where(static stream => stream.StreamId.GetNamespace() == GridConstants.CommandStreams)
            .Sum(static stream => stream.DeliveredItems);

    /// <summary>Makes the replicas on a silo reattach, because each link chooses its transport when it attaches.</summary>
    private static async Task ReattachAsync(GridCluster cluster, InProcessSiloHandle silo)
    {
        for (int shard = 0; shard < Shards; shard++)
        {
            if (cluster.ReplicasOf(shard).Contains(silo))
                await cluster.DeactivateReplicaAsync(shard, silo);
        }
    }

    private static Task WriteAsync(GridCluster cluster, string prefix)
    {
        RawClient client = new(cluster.Client, Shards);
        return Parallel.ForEachAsync(
            Enumerable.Range(0, Keys),
            new ParallelOptions { MaxDegreeOfParallelism = 64, CancellationToken = TestContext.Current.CancellationToken },
            async (key, _) =>
            {
                (BatchStatus batch, OperationStatus status) = await client.SetAsync(key, $"{prefix}-{key}");
                Assert.Equal((BatchStatus.Ok, OperationStatus.Ok), (batch, status));
            });
    }
}
