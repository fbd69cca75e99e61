using Grid.Replication.Demotion;
using Grid.Replication.Layout;
using Grid.Silo.Contracts;
using Xunit;

namespace Grid.Tests.Scale;

/// <summary>Tests unproven silos and exhausted heaps with the product's reports, primaries and rebalancer.</summary>
public sealed class ApplicationTroubleTests
{
    private const int Shards = 24;

    /// <summary>Several times as long as a rebalance takes.</summary>
    private const int ObservationMs = 20_000;

    private static readonly SlownessFacts Shortage = SlownessFacts.From(default(SlownessReport) with { Cause = DemotionCause.Memory });

    [Fact]
    public void A_silo_takes_no_copy_until_it_is_proven_even_after_a_crash() => Run(silos: 4, static cluster =>
    {
        SimNode joined = JoinOnTrial(cluster);
        cluster.World.RunFor(ObservationMs);
        Assert.Contains(cluster.Nodes, static node =>
            node.Rebalancer.Status is { State: "Waiting", Reason: { } reason } && reason.Contains("on trial", StringComparison.Ordinal));
        cluster.World.Crash(cluster.Nodes.First().Silo, restart: false);
        cluster.Until("the lost copies are replaced", () => cluster.AgreeOnMembers() && cluster.IsHealthy);
        cluster.World.RunFor(ObservationMs);
        Assert.Equal(0, CopiesOn(cluster, joined));

        joined.Role.Tenure = SiloTenure.Proven;

        cluster.Until("it has its share", () => CopiesOn(cluster, joined) >= Shards / 2);
    });

    [Fact]
    public void A_silo_on_trial_takes_the_copies_of_a_leaving_one() => Run(silos: 6, static cluster =>
    {
        SimNode joined = JoinOnTrial(cluster);
        SimNode leaving = cluster.Nodes.First();

        leaving.Leave();

        cluster.Until("the silo has left", () => !leaving.Silo.Up && cluster.IsHealthy);
        Assert.NotEqual(0, CopiesOn(cluster, joined));
    });

    [Theory]
    [InlineData(3)]
    [InlineData(4)]
    public void A_silo_without_heap_loses_its_copies_and_gets_them_back(int silos) => Run(silos, static cluster =>
    {
        SimNode leaking = cluster.Nodes.Last();

        leaking.Role.HeapShortage = Shortage;

        cluster.Until("its copies are deleted", () => CopiesOn(cluster, leaking) == 0 && leaking.Silo.Slots.All(static slot => slot.Replica is null));
        cluster.World.RunFor(ObservationMs);
        Assert.All(cluster.Shards, shard => Assert.True(cluster.IsAvailable(shard)));
        Assert.Equal(cluster.Nodes.Count() > 3, cluster.IsHealthy);
        Assert.Equal(StandingReason.NoHeap, cluster.Nodes.First().Facts.Standings[leaking.Silo.Name].Reason);

        leaking.Role.HeapShortage = null;

        cluster.Until("it has copies again", () => CopiesOn(cluster, leaking) >= Shards / 2 && cluster.IsHealthy);
    });

    [Fact]
    public void A_silo_without_heap_keeps_the_copies_that_writes_need() => Run(silos: 3, static cluster =>
    {
        foreach (SimNode leaking in cluster.Nodes.Skip(1))
            leaking.Role.HeapShortage = Shortage;

        cluster.World.RunFor(ObservationMs);

        Assert.All(cluster.Shards, shard => Assert.True(cluster.IsAvailable(shard)));
    });

    private static void Run(int silos, Action<SimCluster> scenario) => SimCluster.Run(Shards, cluster =>
    {
        cluster.Start(silos);
        cluster.Settle();
        foreach (SimNode node in cluster.Nodes)
            node.Role.HasTrial = true;
        scenario(cluster);
    });

    private static SimNode JoinOnTrial(SimCluster cluster)
    {
        cluster.Join(cluster.World.Silos.Count);
        SimNode joined = cluster.NodeOf(cluster.World.Silos[^1].Name);
        joined.Role.Tenure = SiloTenure.OnTrial;
        cluster.Until("it has joined", cluster.AgreeOnMembers);
        return joined;
    }

    private static int CopiesOn(SimCluster cluster, SimNode node) =>
        cluster.Shards.Count(shard => cluster.World.Store.Current(shard).InSync.Any(copy => copy.Silo == node.Silo.Name));
}
