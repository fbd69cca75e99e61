using System.Globalization;
using Grid.Tests.Simulation;
using Xunit;

namespace Grid.Tests.Scale;

/// <summary>
/// Takes a simulated cluster through its life and prints the costs. Set <c>GRID_SILOS</c> for another size. All times are virtual.
/// </summary>
public sealed class ClusterSizeTests(ITestOutputHelper output)
{
    private const int ShardsPerSilo = 3;
    private const int IdleMs = 5000;

    /// <summary>Less than a lease, for which a handover must not wait.</summary>
    private const int MaxHandOverMs = 500;

    /// <summary>Longer than the heartbeats to all silos continue after the last move.</summary>
    private const int CalmDownMs = 6000;

    private static readonly int Silos = int.Parse(Environment.GetEnvironmentVariable("GRID_SILOS") ?? "12", CultureInfo.InvariantCulture);

    [Fact]
    public void A_cluster_doubles_is_idle_and_survives_the_loss_of_a_zone() => SimCluster.Run(Silos * ShardsPerSilo, cluster =>
    {
        cluster.Start(Silos / 2);
        cluster.Settle();
        Print("Start, until the layout is balanced", cluster);
        Costs idleBefore = Idle(cluster);

        Costs doubling = cluster.BeginPhase();
        cluster.Grow(Silos);
        cluster.Until("the new silos have joined", cluster.AgreeOnMembers);
        output.WriteLine($"The new silos have joined after {doubling.DurationMs} ms.");
        cluster.Until("the rebalance begins", () => cluster.Nodes.Any(static node => node.Rebalancer.Status is { State: "Moving" }));
        long movesBeganAtMs = cluster.World.NowMs;
        cluster.Settle();
        long movingMs = cluster.World.NowMs - movesBeganAtMs;
        Print($"Doubling, with {movingMs} ms of moves", cluster);
        int[] primaries = [.. cluster.Nodes.Select(static node => node.Silo.Front.Shards.Shards().Length)];
        Costs idle = Idle(cluster);

        Costs failover = cluster.BeginPhase();
        foreach (SimNode lost in cluster.Nodes.Where(static node => node.Zone == 0).ToArray())
            cluster.World.Crash(lost.Silo, restart: false);
        cluster.Until("all shards are available", () => cluster.Shards.All(cluster.IsAvailable));
        Print("Loss of a zone, until all shards are available", cluster);

        Costs repair = cluster.BeginPhase();
        long deadAfterMs = cluster.Until("the lost silos are dead", cluster.AgreeOnMembers);
        output.WriteLine($"The lost silos are dead after another {deadAfterMs} ms.");
        cluster.Settle();
        Print("Loss of a zone, until the copies are replaced and balanced", cluster);

        Assert.InRange(movingMs, 0, 12_000);
        Assert.InRange(doubling.LongestOutageMs, 0, MaxHandOverMs);
        Assert.All(primaries, static count => Assert.InRange(count, ShardsPerSilo - 1, ShardsPerSilo + 1));
        Assert.Equal(0, idle.CallsOf(Causes.Rebalancer));
        Assert.Equal(0, idle.CallsOf(Causes.Routing));
        Assert.Equal(0, idle.LongestOutageMs);
        Assert.InRange(idle.Rate, 0, idleBefore.Rate * 1.05);
        Assert.InRange(failover.LongestOutageMs, 1300, 3000);
        Assert.InRange(deadAfterMs, cluster.Options.MaxPauseMs - 2000, cluster.Options.MaxPauseMs + 30_000);
        Assert.InRange(repair.LongestOutageMs, 0, MaxHandOverMs);
    });

    [Fact]
    public void A_rolling_upgrade_keeps_the_shards_available() => SimCluster.Run(Silos * ShardsPerSilo, cluster =>
    {
        cluster.Start(Silos);
        Print("Start, until all shards have their copies", cluster);
        Idle(cluster, calmDownMs: 0, idleMs: 2000);

        Costs upgrade = cluster.BeginPhase();
        foreach (SimNode[] zone in cluster.Nodes.GroupBy(static node => node.Zone).Select(static zone => zone.ToArray()).ToArray())
            Replace(cluster, zone);
        output.WriteLine($"All silos are upgraded after {upgrade.DurationMs} ms.");
        cluster.Settle();
        Print("Rolling upgrade, one zone at a time, until the layout is balanced", cluster);
        Costs after = Idle(cluster);

        Assert.InRange(upgrade.LongestOutageMs, 0, MaxHandOverMs);
        Assert.InRange(after.Rate, 0, 20);
    });

    private static void Replace(SimCluster cluster, SimNode[] batch)
    {
        foreach (SimNode node in batch)
            node.Leave();
        cluster.Until("the silos have stopped", () => batch.All(static node => !node.Silo.Up));
        foreach (SimSilo stopped in batch.Select(static node => node.Silo))
            cluster.Join(stopped.Index);
        cluster.Until("the silos are back", () => cluster.AgreeOnMembers() && cluster.IsHealthy);
    }

    private Costs Idle(SimCluster cluster, int calmDownMs = CalmDownMs, int idleMs = IdleMs)
    {
        cluster.World.RunFor(calmDownMs);
        cluster.BeginPhase();
        cluster.World.RunFor(idleMs);
        Print("Idle", cluster);
        return cluster.Costs;
    }

    private void Print(string phase, SimCluster cluster) => output.WriteLine($"{phase}: {cluster.Costs}");
}
