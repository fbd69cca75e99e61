using Grid.Replication.Demotion;
using Grid.Replication.Layout;
using Grid.Silo.Contracts;
using Xunit;

namespace Grid.Tests.Scale;

/// <summary>Tests that the trouble of one silo does not suspend the rules for the others, with the product's control plane.</summary>
public sealed class CombinedFaultTests
{
    private const int Shards = 12;

    /// <summary>Several times as long as a demotion or a rebalance takes.</summary>
    private const int ObservationMs = 20_000;

    private static readonly SlownessFacts Shortage = SlownessFacts.From(default(SlownessReport) with { Cause = DemotionCause.Memory });

    [Theory]
    [InlineData("leak")]
    [InlineData("drain")]
    [InlineData("delay")]
    [InlineData("disk")]
    public void A_failed_disk_stays_out_of_the_commits_whatever_another_silo_has(string trouble) => Run(silos: 6, cluster =>
    {
        SimNode other = cluster.Nodes.First();
        SimNode failed = cluster.Nodes.Last();
        FailDisk(cluster, failed);

        Begin(trouble, other);

        Assert.False(cluster.World.RunUntil(cluster.World.NowMs + ObservationMs, () => !failed.Role.Slowness.IsDemoted));
        int unavoidable = cluster.Shards.Count(shard => trouble == "disk" && Holds(failed, shard) && Holds(other, shard));
        Assert.InRange(InSyncOn(cluster, failed) + InSyncOn(cluster, other), 0, trouble == "delay" ? Shards / 2 : unavoidable);
        Assert.InRange(InSyncOn(cluster, failed), 0, unavoidable);
        Assert.All(cluster.Shards, shard => Assert.True(cluster.IsAvailable(shard)));
    });

    [Theory]
    [InlineData("leak", 2)]
    [InlineData("disk", 2)]
    [InlineData("disk", 1)]
    [InlineData("trial", 2)]
    public void New_silos_get_their_share_while_another_silo_has_trouble(string trouble, int replicas) => Run(silos: 4, cluster =>
    {
        SimNode troubled = cluster.Nodes.Last();
        Begin(trouble, troubled);
        cluster.World.RunFor(ObservationMs);

        cluster.Grow(7);

        SimNode[] healthy = [.. cluster.Nodes.Where(node => node != troubled)];
        cluster.Until("the new silos have copies and primaries", () =>
            healthy.All(node => InSyncOn(cluster, node) >= 2 && node.Silo.Front.Shards.Shards().Length > 0)
            && cluster.Nodes.Any(static node => node.Rebalancer.Status is { Left: 0 }));
        cluster.World.RunFor(ObservationMs);
        Assert.All(cluster.Shards, shard => Assert.Equal(replicas + 1, cluster.Nodes.Count(node => Holds(node, shard))));
    }, replicas);

    [Fact]
    public void A_silo_stops_promptly_while_another_is_demoted() => Run(silos: 4, static cluster =>
    {
        SimNode failed = cluster.Nodes.Last();
        SimNode leaving = cluster.Nodes.First();
        FailDisk(cluster, failed);

        leaving.Leave();

        Assert.InRange(cluster.Until("the silo has stopped", () => !leaving.Silo.Up), 0, cluster.Options.DrainMs / 2);
        cluster.Until("two working disks have each shard", () => InSyncOn(cluster, failed) == 0 && cluster.Shards.All(cluster.IsAvailable));
    });

    private static void Run(int silos, Action<SimCluster> scenario, int replicas = 2) => SimCluster.Run(Shards, cluster =>
    {
        cluster.Start(silos);
        cluster.Settle();
        cluster.World.RunFor(2 * cluster.Options.JoinGraceMs);
        scenario(cluster);
    }, replicas);

    private static void Begin(string trouble, SimNode node)
    {
        node.Role.HeapShortage = trouble == "leak" ? Shortage : null;
        node.Role.DrainsByHand = trouble == "drain";
        node.Role.Tenure = trouble == "trial" ? SiloTenure.OnTrial : SiloTenure.Proven;
        node.Silo.DelayMs = trouble == "delay" ? 100 : 0;
        if (trouble == "disk")
            node.Disk.Failed("No space left on device");
    }

    private static void FailDisk(SimCluster cluster, SimNode node)
    {
        Begin("disk", node);
        cluster.Until("no commit waits for the failed disk", () => InSyncOn(cluster, node) == 0);
    }

    private static bool Holds(SimNode node, int shard) => node.Silo.Slot(shard) is { Primary: not null } or { Replica: not null };

    private static int InSyncOn(SimCluster cluster, SimNode node) =>
        cluster.Shards.Count(shard => cluster.World.Store.Current(shard).InSync.Any(copy => copy.Silo == node.Silo.Name));
}
