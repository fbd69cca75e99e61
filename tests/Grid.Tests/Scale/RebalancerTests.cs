using Grid.Replication.Records;
using Grid.Silo.Rebalancing;
using Xunit;

namespace Grid.Tests.Scale;

/// <summary>Tests what lets the rebalancer rest, and what limits its handovers.</summary>
public sealed class RebalancerTests
{
    [Fact]
    public void A_resting_leader_corrects_a_replica_that_was_moved_to_another_zone() => SimCluster.Run(6, static cluster =>
    {
        cluster.Start(6);
        cluster.Settle();
        cluster.World.RunFor(5000);
        ShardRecord record = cluster.Shards.Select(cluster.World.Store.Current)
            .First(record => cluster.NodeOf(record.Primary!.Value.Silo).Rebalancer.Status is null);
        SimNode primary = cluster.NodeOf(record.Primary!.Value.Silo);
        string sameZone = cluster.Nodes.First(node => node.Zone == primary.Zone && node != primary).Silo.Name;

        primary.Silo.Slot(record.Shard).Primary!.Want([record.Members.First().Silo, sameZone]);
        cluster.Until("the replica has moved", () => Zones() == 2);
        cluster.Until("the copies are in three zones again", () => Zones() == 3);

        int Zones() => cluster.World.Store.Current(record.Shard).InSync.DistinctBy(copy => cluster.NodeOf(copy.Silo).Zone).Count();
    });

    [Fact]
    public void A_handover_waits_only_for_the_handovers_of_its_own_silos()
    {
        HandOverSlots slots = new(slotsPerSilo: 1);
        Assert.True(slots.TakeAsync("a", "b").IsCompleted);
        Task toBusy = slots.TakeAsync("c", "a");
        Task fromBusy = slots.TakeAsync("b", "d");
        Assert.True(slots.TakeAsync("d", "e").IsCompleted);
        Assert.False(toBusy.IsCompleted);

        slots.Release("a", "b");
        Assert.True(toBusy.IsCompleted);
        Assert.False(fromBusy.IsCompleted);
        slots.Release("d", "e");
        Assert.True(fromBusy.IsCompleted);
    }

    [Fact]
    public void A_handover_that_takes_all_slots_runs_alone_on_its_silos()
    {
        HandOverSlots slots = new(slotsPerSilo: 2);
        Assert.True(slots.TakeAsync("a", "b").IsCompleted);
        Task alone = slots.TakeAsync("c", "a", slots: 2);
        Assert.False(alone.IsCompleted);

        slots.Release("a", "b");
        Assert.True(alone.IsCompleted);
        Task later = slots.TakeAsync("b", "c");
        Assert.False(later.IsCompleted);

        slots.Release("c", "a", slots: 2);
        Assert.True(later.IsCompleted);
    }
}
