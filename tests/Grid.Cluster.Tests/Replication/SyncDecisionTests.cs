using Grid.Client.Contracts.Operator;
using Grid.Replication.Primary;
using Grid.Silo;
using Microsoft.Extensions.DependencyInjection;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Cluster.Tests.Replication;

/// <summary>Checks that a sync window's decision and its reason appear in the status, the events and the counter.</summary>
public sealed class SyncDecisionTests
{
    [Fact]
    public async Task The_codec_of_a_mixed_cohort_and_the_member_that_caused_it_are_reported_after_the_sync()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(3, static options =>
        {
            options.ShardCount = 1;
            options.Replicas = 2;
            options.SyncWindowMs = 20;
            options.ReplicaTimeoutMs = 20_000;
        });
        await cluster.UntilHealthyAsync(copies: 3);
        InProcessSiloHandle primary = cluster.PrimaryOf(0), plain = cluster.ReplicasOf(0)[0], capable = cluster.ReplicasOf(0)[1];
        string[] both = [plain.SiloAddress.ToParsableString(), capable.SiloAddress.ToParsableString()];
        Assert.Empty(cluster.ServicesOf(plain).GetRequiredService<GridSettings>().Change(static options => options.Compression = ReplicationCompression.None));
        (long packed, long mixed) = Rounds(cluster);

        SyncWindowStatus and = await DropBothAsync(cluster, plain, capable, rounds: 1);
        Assert.Equal((packed, mixed + 1), Rounds(cluster));
        Assert.Equal(("none", "member_cannot_decode"), (and.Codec, and.Reason));
        Assert.Equal(both.Order(), and.Members.Order());
        Assert.Equal([both[0]], and.CannotDecode);
        Assert.Empty(and.LeftForNext);
        Assert.Contains($"full sync: plaintext: {both[0]} does not decode lz4", await LastDecisionAsync(cluster), StringComparison.Ordinal);

        Assert.Empty(cluster.ServicesOf(primary).GetRequiredService<GridSettings>().Change(static options => options.MixedCohort = MixedCohort.Split));
        SyncWindowStatus split = await DropBothAsync(cluster, plain, capable, rounds: 2);
        Assert.Equal((packed + 1, mixed + 2), Rounds(cluster));
        bool plainLast = split.Codec == "none";
        Assert.Equal(plainLast ? "member_cannot_decode" : "every_member_decodes", split.Reason);
        Assert.Equal([both[plainLast ? 0 : 1]], split.Members);
        Assert.Equal(plainLast ? [both[0]] : [], split.CannotDecode);
        Assert.Equal([both[plainLast ? 1 : 0]], split.SplitFrom?.Members);
        Assert.Equal(("diskless", 0), (split.Transport, split.SingleChannel?.Count));

        // The previous event lists the member that was deferred.
        Assert.Contains($"; {split.Members[0]} next; window of ", (await DecisionsAsync(cluster))[^2].Text, StringComparison.Ordinal);
    }

    private static async Task<SyncWindowStatus> DropBothAsync(GridCluster cluster, InProcessSiloHandle one, InProcessSiloHandle other, int rounds)
    {
        long before = cluster.Counters.Rounds;
        using (await HeldSyncs.TakeAsync(cluster))
        {
            await Task.WhenAll(cluster.DropReplicaAsync(0, one), cluster.DropReplicaAsync(0, other));
            await cluster.UntilInWindowAsync(shard: 0, replicas: 2);
        }

        await Until.TrueAsync(() => cluster.Counters.Rounds >= before + rounds, () => $"there were {cluster.Counters.Rounds - before} rounds of {rounds}\n{cluster.Counters}");
        await cluster.UntilHealthyAsync(copies: 3);
        ClusterStatus status = await cluster.StatusAsync();
        Assert.DoesNotContain(status.Shards[0].Copies, static copy => copy.State == "Loading");
        Assert.NotEmpty(status.Shards[0].LastWindow);
        return Assert.IsType<SyncWindowStatus>(status.Shards[0].Window);
    }

    private static (long Packed, long Mixed) Rounds(GridCluster cluster) =>
        (cluster.Counters["grid.replication.rounds", "lz4", "every_member_decodes"], cluster.Counters["grid.replication.rounds", "none", "member_cannot_decode"]);

    private static async Task<IReadOnlyList<ClusterEvent>> DecisionsAsync(GridCluster cluster)
    {
        EventPage? page = null;
        await Until.AnswersAsync("all silos tell of their events", async () =>
            (page = await cluster.Client.GetGrain<IGridOperatorGrain>(0).GetEventsAsync(new EventQuery { Shard = 0, Kinds = [EventKind.SyncBegan] })).Silent.Count == 0);
        return page!.Events;
    }

    private static async Task<string> LastDecisionAsync(GridCluster cluster) => (await DecisionsAsync(cluster))[^1].Text;
}
