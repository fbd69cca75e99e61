using Grid.Replication.Layout;
using Grid.Replication.Records;
using Grid.Tests.Simulation;
using Xunit;

namespace Grid.Tests.Scale;

/// <summary>Tests demotion with the product's heartbeats, reports, handovers and rebalancer.</summary>
public sealed class SlowSiloTests
{
    private const int DelayMs = 100;

    /// <summary>Several times as long as a demotion takes.</summary>
    private const int ObservationMs = 15_000;

    [Theory]
    [InlineData(3)]
    [InlineData(12)]
    public void A_silo_that_responds_late_is_demoted_without_a_sync_and_gets_its_share_back(int silos) => Run(silos, static (cluster, slow) =>
    {
        int fullSyncs = cluster.World.Oracles.Sum(static oracle => oracle.FullSyncs);
        slow.Silo.DelayMs = DelayMs;
        Assert.InRange(UntilDemoted(cluster, slow), 3000, ObservationMs);
        Assert.Contains("responses", slow.Facts.Own.Slowness!.DescribeDemotion(), StringComparison.Ordinal);

        cluster.World.RunFor(5000);
        Costs demoted = cluster.BeginPhase();
        cluster.World.RunFor(5000);
        Assert.Equal(0, demoted.CallsOf(Causes.Rebalancer));
        Assert.Equal(0, demoted.LongestOutageMs);

        slow.Silo.DelayMs = 0;
        Assert.InRange(cluster.Until("the silo is back in sync", () => cluster.IsHealthy), cluster.Options.SlowSiloProbationMs, 20_000);
        cluster.Until("it has primaries again", () => slow.Silo.Front.Shards.Shards().Length > 0);
        Assert.Equal(fullSyncs, cluster.World.Oracles.Sum(static oracle => oracle.FullSyncs));
    });

    /// <summary>The pauses of 2 s and more also suspend the silo.</summary>
    [Theory]
    [InlineData(3, 350, 1000)]
    [InlineData(3, 1000, 3000)]
    [InlineData(3, 1000, 7000)]
    [InlineData(3, 2000, 6000)]
    [InlineData(3, 12_000, 15_000)]
    [InlineData(12, 1000, 7000)]
    public void A_silo_that_pauses_stays_demoted_until_the_pauses_end(int silos, int pauseMs, int periodMs) => Run(silos, (cluster, slow) =>
    {
        slow.Silo.Stutter(pauseMs, periodMs, forMs: 15 * periodMs);
        cluster.World.RunFor(10 * periodMs);
        SimNode other = cluster.Nodes.Last();
        Assert.False(cluster.World.RunUntil(cluster.World.NowMs + (5 * periodMs), () =>
            other.Facts.Standings[slow.Silo.Name].Reason == StandingReason.Healthy));
        Assert.DoesNotContain(cluster.Shards, shard => Names(cluster.World.Store.Current(shard), slow.Silo));
        cluster.Until("the silo is back in sync", () => cluster.IsHealthy);
    });

    [Fact]
    public void A_silo_resumes_as_demoted_from_its_third_suspension() => Run(3, static (cluster, slow) =>
    {
        foreach (StandingReason expected in (StandingReason[])[StandingReason.Healthy, StandingReason.Healthy, StandingReason.Slow])
        {
            cluster.World.RunFor(30_000);
            slow.Silo.Freeze(2000);
            cluster.World.RunFor(5000);
            Assert.All(cluster.Nodes, node => Assert.Equal(expected, node.Facts.Standings[slow.Silo.Name].Reason));
        }

        Assert.Contains("suspended", slow.Facts.Own.Slowness!.DescribeDemotion(), StringComparison.Ordinal);
    });

    [Fact]
    public void A_silo_that_loses_packets_is_demoted() => Run(3, static (cluster, slow) =>
    {
        slow.Silo.PacketLoss = 0.3;
        UntilDemoted(cluster, slow);
    });

    [Theory]
    [InlineData(DelayMs)]
    [InlineData(600_000)]
    public void A_silo_whose_disk_delays_persisted_writes_is_demoted(int flushMs) => Run(3, (cluster, slow) =>
    {
        foreach (SimNode node in cluster.Nodes)
            KeepFlushing(node, node == slow ? flushMs : 5);
        UntilDemoted(cluster, slow);
        Assert.Contains("disk", slow.Facts.Own.Slowness!.DescribeDemotion(), StringComparison.Ordinal);
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void The_demotion_ends_when_another_silo_stops(bool isCrash) => Run(3, (cluster, slow) =>
    {
        slow.Silo.DelayMs = DelayMs;
        UntilDemoted(cluster, slow);
        SimNode stopping = cluster.Nodes.Last();
        if (isCrash)
            cluster.World.Crash(stopping.Silo, restart: false);
        else
            stopping.Leave();

        long afterMs = cluster.Until("two silos serve", () => !stopping.Silo.Up && cluster.Shards.All(cluster.IsAvailable));
        Assert.InRange(afterMs, 0, 6000);
        cluster.Until("the demotion has ended", () => slow.Facts.Standings.Slow is null);
    });

    [Fact]
    public void A_demoted_silo_can_be_drained() => Run(4, static (cluster, slow) =>
    {
        slow.Silo.DelayMs = DelayMs;
        UntilDemoted(cluster, slow);
        slow.Leave();
        Assert.InRange(cluster.Until("the silo has stopped", () => !slow.Silo.Up), 0, cluster.Options.DrainMs / 2);
        Assert.True(cluster.IsHealthy);
    });

    [Fact]
    public void The_setting_ends_a_demotion_and_prevents_the_next() => Run(3, static (cluster, slow) =>
    {
        slow.Silo.DelayMs = DelayMs;
        UntilDemoted(cluster, slow);
        cluster.Options.DemoteSlowSilos = false;
        Assert.InRange(cluster.Until("the demotion has ended", () => slow.Facts.Standings.Slow is null), 0, 2000);
        AssertNoDemotion(cluster, slow);
    });

    /// <summary>The silo that the scenario slows down is a voter and, in a small cluster, the leader of the rebalance.</summary>
    private static void Run(int silos, Action<SimCluster, SimNode> scenario) => SimCluster.Run(silos, cluster =>
    {
        cluster.Start(silos);
        cluster.Settle();
        cluster.World.RunFor(2 * cluster.Options.JoinGraceMs);
        scenario(cluster, cluster.Nodes.First());
    });

    private static long UntilDemoted(SimCluster cluster, SimNode slow) => cluster.Until("no commit waits for the silo", () =>
        slow.Facts.Standings.Slow == slow.Silo.Name
        && cluster.Shards.All(shard => cluster.IsAvailable(shard) && !Names(cluster.World.Store.Current(shard), slow.Silo)));

    private static bool Names(ShardRecord record, SimSilo silo) => record.InSync.Any(copy => copy.Silo == silo.Name);

    private static void AssertNoDemotion(SimCluster cluster, SimNode slow) =>
        Assert.False(cluster.World.RunUntil(cluster.World.NowMs + ObservationMs, () => slow.Facts.Standings.Slow is not null));

    private static void KeepFlushing(SimNode node, int flushMs)
    {
        node.Flushes.OnFlushEnded();
        node.Flushes.OnRequested();
        node.Flushes.OnFlushStarted();
        node.Silo.World.After(flushMs * 1000L, node.Silo, () => KeepFlushing(node, flushMs));
    }
}
