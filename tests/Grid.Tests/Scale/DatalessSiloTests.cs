using Grid.Replication.Records;
using Xunit;

namespace Grid.Tests.Scale;

/// <summary>Tests three silos with data among many without, with the product's reports, failure detection and rebalancer.</summary>
public sealed class DatalessSiloTests
{
    private const int Shards = 12;
    private const int DataSilos = 3;
    private const int DatalessSilos = 9;

    /// <summary>Several times as long as a rebalance takes.</summary>
    private const int ObservationMs = 15_000;

    [Fact]
    public void Joining_stopping_freezing_and_crashing_change_no_shard() => Run(replicas: 1, static (cluster, dataless) =>
    {
        ShardRecord[] before = RecordsOf(cluster);

        dataless[0].Leave();
        Assert.InRange(cluster.Until("the silo has left", () => !dataless[0].Silo.Up), 0, 200);
        dataless[1].Silo.Freeze(5000);
        cluster.World.Crash(dataless[2].Silo, restart: false);
        JoinWithoutData(cluster);
        cluster.Until("the silos agree", cluster.AgreeOnMembers);
        cluster.World.RunFor(ObservationMs);

        Assert.Equal(before, RecordsOf(cluster));
        Assert.Equal(0, cluster.Costs.LongestOutageMs);
        Assert.All(cluster.Nodes.Skip(DataSilos), static node => Assert.All(node.Silo.Slots, static slot => Assert.Null(slot.Copy)));
        Assert.Contains(cluster.Nodes, static node => node.Rebalancer.Status is { State: "Settled" });
    });

    [Fact]
    public void A_leaving_silo_gives_them_no_copy_although_the_others_are_too_few() => Run(replicas: 2, static (cluster, dataless) =>
    {
        SimNode leaving = cluster.Nodes.First();

        leaving.Leave();

        cluster.Until("the silo has left", () => !leaving.Silo.Up && cluster.Shards.All(cluster.IsAvailable));
        cluster.World.RunFor(ObservationMs);
        Assert.All(RecordsOf(cluster), static record => Assert.Equal(2, record.InSync.Length));
        Assert.All(dataless, static node => Assert.All(node.Silo.Slots, static slot => Assert.Null(slot.Replica)));
    });

    /// <summary>A primary without replicas holds its lease only while a majority responds.</summary>
    [Fact]
    public void Primaries_keep_their_leases_when_all_of_them_are_cut_off() => Run(replicas: 0, static (cluster, dataless) =>
    {
        cluster.Partition(dataless, cluster.Nodes.Except(dataless));
        cluster.World.RunFor(ObservationMs);

        Assert.Equal(0, cluster.Costs.LongestOutageMs);
        Assert.Equal(dataless.Select(static node => node.Silo.Name).Order(), cluster.Nodes.First().Suspended.Order());
    });

    [Fact]
    public void Two_silos_with_data_outvote_the_third_and_all_of_them() => Run(replicas: 2, static (cluster, dataless) =>
    {
        SimNode[] working = [.. cluster.Nodes.Take(2)];

        cluster.Partition(working, cluster.Nodes.Except(working));

        cluster.World.RunFor(ObservationMs);
        Assert.All(cluster.Shards, shard => Assert.True(cluster.IsAvailable(shard)));
        Assert.All(cluster.Shards, shard => Assert.Contains(working, node => node.Silo == cluster.World.Directory[shard]));
        Assert.Equal(dataless.Length + 1, working[0].Suspended.Count);
    });

    /// <summary>They still reach the metadata store through the other two voters.</summary>
    [Fact]
    public void They_cannot_suspend_a_silo_that_the_silos_with_data_reach() => Run(replicas: 2, static (cluster, dataless) =>
    {
        ShardRecord[] before = RecordsOf(cluster);

        cluster.Partition(dataless, cluster.Nodes.Take(1));
        cluster.World.RunFor(ObservationMs);

        Assert.All(cluster.Nodes, static node => Assert.Empty(node.Suspended));
        Assert.Equal(before, RecordsOf(cluster));
    });

    [Fact]
    public void An_autoscaler_does_not_postpone_the_balancing() => Run(replicas: 1, static (cluster, _) =>
    {
        cluster.Grow(cluster.World.Silos.Count + 1);
        SimNode added = cluster.Nodes.Last();

        for (int waitedMs = 0; waitedMs < ObservationMs; waitedMs += cluster.Options.RebalanceDelayMs / 3)
        {
            SimNode replaced = JoinWithoutData(cluster);
            cluster.World.RunFor(cluster.Options.RebalanceDelayMs / 3);
            replaced.Leave();
        }

        Assert.Equal(Shards / 2, RecordsOf(cluster).Count(record => record.InSync.Any(copy => copy.Silo == added.Silo.Name)));
    });

    private static ShardRecord[] RecordsOf(SimCluster cluster) => [.. cluster.Shards.Select(cluster.World.Store.Current)];

    /// <summary>Starts a silo, and exchanges the reports as its join check does.</summary>
    private static SimNode JoinWithoutData(SimCluster cluster)
    {
        cluster.Join(cluster.World.Silos.Count);
        SimNode joining = cluster.NodeOf(cluster.World.Silos[^1].Name);
        joining.Membership.MarkDataless(joining.Silo.Name);
        foreach (SimNode member in cluster.Nodes.Where(node => node != joining))
        {
            member.Facts.Note(joining.Facts.Report());
            joining.Facts.Note(member.Facts.Report());
        }

        cluster.World.RunFor(100);
        return joining;
    }

    private static void Run(int replicas, Action<SimCluster, SimNode[]> scenario) => SimCluster.Run(
        Shards,
        cluster =>
        {
            cluster.Start(DataSilos);
            cluster.Settle();
            ShardRecord[] before = RecordsOf(cluster);
            SimNode[] dataless = [.. Enumerable.Range(0, DatalessSilos).Select(_ => JoinWithoutData(cluster))];
            cluster.Settle();
            cluster.World.RunFor(cluster.Options.JoinGraceMs);
            Assert.Equal(before, RecordsOf(cluster));
            cluster.BeginPhase();
            scenario(cluster, dataless);
        },
        replicas);
}
