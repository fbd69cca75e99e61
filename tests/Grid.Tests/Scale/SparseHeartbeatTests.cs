using Grid.Replication.Records;
using Grid.Replication.Suspension;
using Xunit;

namespace Grid.Tests.Scale;

/// <summary>Checks failure detection in a simulated cluster in which a silo's neighbors are neither a quorum nor a majority.</summary>
public sealed class SparseHeartbeatTests
{
    private const int Silos = 21;

    [Fact]
    public void A_paused_silo_is_suspended_as_early_as_in_a_small_cluster_and_resumes() => RunIdle(static cluster =>
    {
        SimNode paused = cluster.Nodes.Last();
        paused.Silo.Freeze(1000);
        cluster.World.RunFor(12_000);
        Assert.All(cluster.Nodes, static node => Assert.Equal(0, node.Membership.Current.Suspensions.Version));

        // The silence begins with the next heartbeat, up to 250 ms after the pause.
        paused.Silo.Freeze(5000);
        long suspendedAfterMs = cluster.Until("the silo is suspended", () => cluster.Nodes.First().Suspended.Contains(paused.Silo.Name));
        Assert.InRange(suspendedAfterMs, 1300, 1700);
        cluster.Until("the silo has resumed", cluster.AgreeOnMembers);
        Assert.True(paused.Silo.Up);
        cluster.Settle();
    });

    [Fact]
    public void Requests_and_replicas_avoid_a_partition_between_two_silos_that_are_not_neighbors() => RunIdle(static cluster =>
    {
        (int shard, SimNode primary, SimNode replica) = cluster.Shards
            .Select(shard => (Shard: shard, Record: cluster.World.Store.Current(shard)))
            .Select(one => (one.Shard, cluster.NodeOf(one.Record.Primary!.Value.Silo), cluster.NodeOf(one.Record.Members.First().Silo)))
            .First(static pair => !IsNeighbor(pair.Item2, pair.Item3) && !IsNeighbor(pair.Item3, pair.Item2));
        cluster.Partition([primary], [replica]);

        long detourAfterMs = cluster.Until("there is a detour", () => replica.Map.NextHopOf(shard) is { } next && next != primary.Silo.Name);
        Assert.InRange(detourAfterMs, 0, 2100);
        Assert.Equal(primary.Silo.Name, replica.Map.SiloOf(shard));
        cluster.Until("the replica has left the in-sync set", () => cluster.IsAvailable(shard));
        Assert.InRange(cluster.Costs.LongestOutageMs, 3000, 4500);
        Assert.All(cluster.Nodes, static node => Assert.Equal(0, node.Membership.Current.Suspensions.Version));

        cluster.World.Repair();
        cluster.Until("the detour has ended", () => replica.Map.NextHopOf(shard) == cluster.World.Directory[shard]!.Name);
    });

    [Fact]
    public void A_lone_primary_loses_its_lease_in_a_minority_even_if_all_its_neighbors_respond() => RunIdle(
        static cluster =>
        {
            Assert.All(cluster.Shards, shard => Assert.True(cluster.IsAvailable(shard)));
            (SimNode primary, SimNode[] minority) = FindMinority(cluster);
            int shard = primary.Silo.Front.Shards.Shards()[0];
            cluster.Partition(minority, cluster.Nodes.Except(minority));
            cluster.World.RunFor(cluster.Options.ReplicaTimeoutMs);
            Assert.False(cluster.IsAvailable(shard));
        },
        replicas: 0);

    [Fact]
    public void A_primary_in_a_minority_removes_no_replica_even_if_all_its_neighbors_respond() => RunIdle(static cluster =>
    {
        (_, SimNode[] minority) = FindMinority(cluster);
        HashSet<string> names = [.. minority.Select(static node => node.Silo.Name)];
        ShardRecord[] before = [.. cluster.Shards.Select(cluster.World.Store.Current)];
        cluster.Partition(minority, cluster.Nodes.Except(minority));
        cluster.World.RunFor(3 * cluster.Options.ReplicaTimeoutMs);

        // The simulated store of shard records is reachable from both sides.
        Assert.Contains(before, record => names.Contains(record.Primary!.Value.Silo) && !record.Members.All(copy => names.Contains(copy.Silo)));
        foreach (ShardRecord record in before.Where(record => names.Contains(record.Primary!.Value.Silo)))
        {
            ShardRecord after = cluster.World.Store.Current(record.Shard);
            Assert.All(record.Members.Where(copy => !names.Contains(copy.Silo)), copy => Assert.Contains(copy, after.InSync));
        }

        Assert.Equal(names, [.. cluster.Nodes.First().Suspended]);
    });

    private static void RunIdle(Action<SimCluster> scenario, int replicas = 2) => SimCluster.Run(
        Silos,
        cluster =>
        {
            cluster.Start(Silos);
            cluster.Settle();
            cluster.World.RunFor(cluster.Options.JoinGraceMs);
            cluster.BeginPhase();
            scenario(cluster);
        },
        replicas);

    private static string[] NeighborsOf(SimNode node) => HeartbeatPlan.NeighborsOf(node.Silo.Name, node.Membership.Current.Active);

    private static bool IsNeighbor(SimNode node, SimNode other) => NeighborsOf(node).Contains(other.Silo.Name);

    /// <summary>Returns a silo with a primary, together with its neighbors. None of them is a metadata voter.</summary>
    private static (SimNode Primary, SimNode[] Minority) FindMinority(SimCluster cluster) => cluster.Nodes
        .Where(static node => node.Silo.Front.Shards.Shards().Length > 0)
        .Select(node => (Primary: node, Minority: (SimNode[])[node, .. NeighborsOf(node).Select(cluster.NodeOf)]))
        .First(static side => side.Minority.All(static node => node.Silo.Index >= SimCluster.Zones));
}
