using System.Text;
using Grid.Client.Routing;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Buffers;
using Grid.Node.Primaries;
using Grid.Tests.Silo;
using Xunit;

namespace Grid.Tests.Scale;

/// <summary>Tests how the rebalancer reacts to the traffic on the Redis ports.</summary>
public sealed class AffinityTests
{
    private const int Shards = 12;
    private const int StepMs = 250;

    /// <summary>Less than a lease, for which a handover must not wait.</summary>
    private const int MaxHandOverMs = 500;

    [Fact]
    public void The_primaries_move_to_the_only_busy_port_stay_while_it_is_idle_and_spread_with_the_traffic() => RunOnThree(static cluster =>
    {
        SimNode[] nodes = [.. cluster.Nodes];
        Costs moving = cluster.BeginPhase();
        Load(cluster, seconds: 20, nodes[2]);
        Assert.Equal([0, 0, Shards], CountPrimaries(cluster));
        Assert.Equal(nodes[2].Silo.Name, nodes[0].Rebalancer.Status!.Affinity);
        Assert.InRange(moving.LongestOutageMs, 0, MaxHandOverMs);

        cluster.World.RunFor(10_000);
        Costs idle = cluster.BeginPhase();
        cluster.World.RunFor(20_000);
        Assert.Equal([0, 0, Shards], CountPrimaries(cluster));
        Assert.Equal(0, idle.CallsOf(Causes.Rebalancer));

        Load(cluster, seconds: 20, nodes);
        Assert.Equal([4, 4, 4], CountPrimaries(cluster));
        Assert.Null(nodes[0].Rebalancer.Status!.Affinity);
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void The_other_silos_share_the_primaries_when_the_selected_one_stops(bool isCrash) => RunOnThree(cluster =>
    {
        SimNode selected = cluster.Nodes.Last();
        Load(cluster, seconds: 20, selected);
        Assert.Equal([0, 0, Shards], CountPrimaries(cluster));

        if (isCrash)
            cluster.World.Crash(selected.Silo, restart: false);
        else
            selected.Leave();

        cluster.Until("two silos share the primaries", () => !selected.Silo.Up && CountPrimaries(cluster) is [6, 6]);
        cluster.Until("the silo is released", () => cluster.Nodes.First().Rebalancer.Status is { Affinity: null });
    });

    [Fact]
    public void An_empty_shard_moves_only_when_it_gets_data() => RunOnThree(
        static cluster =>
        {
            SimNode[] nodes = [.. cluster.Nodes];
            Load(cluster, seconds: 20, nodes[2]);
            Assert.Equal(nodes[2].Silo.Name, nodes[0].Rebalancer.Status!.Affinity);
            Assert.Equal([4, 4, 4], CountPrimaries(cluster));

            Write(cluster, nodes[1].Silo.Front.Shards.Shards()[0]);
            Load(cluster, seconds: 10, nodes[2]);
            Assert.Equal([4, 3, 5], CountPrimaries(cluster));
        },
        hasData: false);

    [Fact]
    public void The_setting_turns_it_off() => RunOnThree(static cluster =>
    {
        cluster.Options.PrimaryAffinity = false;
        Costs costs = cluster.BeginPhase();

        Load(cluster, seconds: 20, cluster.Nodes.First());

        Assert.Equal([4, 4, 4], CountPrimaries(cluster));
        Assert.Equal(0, costs.CallsOf(Causes.Rebalancer));
    });

    private static void RunOnThree(Action<SimCluster> scenario, bool hasData = true) => SimCluster.Run(Shards, cluster =>
    {
        cluster.Start(3);
        cluster.Settle();
        foreach (int shard in cluster.Shards.Take(hasData ? Shards : 0))
            Write(cluster, shard);
        cluster.World.RunFor(5000);
        scenario(cluster);
    });

    private static void Write(SimCluster cluster, int shard)
    {
        string key = Enumerable.Range(0, 1000)
            .Select(static number => $"key{number}")
            .First(key => ShardHash.Shard(Encoding.UTF8.GetBytes(key), Shards) == shard);
        ShardHost host = cluster.Nodes.Select(node => node.Silo.Front.Shards.Find(shard)).OfType<ShardHost>().Single();
        PooledBuffer request = Requests.Build(
            [Op.Set(key, "value")], number: 1, epoch: host.Primary.Epoch, acknowledgedBelow: 1, shard: shard, firstOperation: 1, settledBelow: 1);
        host.Submit(new HostCall(), request.HandOver());
    }

    /// <summary>Counts operations from some ports for all shards.</summary>
    private static void Load(SimCluster cluster, int seconds, params SimNode[] ports)
    {
        const int PerShard = 20;
        for (int step = 0; step < seconds * 1000 / StepMs; step++)
        {
            foreach (SimNode port in ports)
                port.Received += PerShard * Shards;
            foreach (SimNode node in cluster.Nodes)
                node.Executed += PerShard * ports.Length * node.Silo.Front.Shards.Shards().Length;
            cluster.World.RunFor(StepMs);
        }
    }

    private static int[] CountPrimaries(SimCluster cluster) => [.. cluster.Nodes.Select(static node => node.Silo.Front.Shards.Shards().Length)];
}
