using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Elastic;

/// <summary>Stops several silos with one signal each, as a StatefulSet with parallel pod management does.</summary>
[Collection(Processes.Name)]
[Trait(Suite.Name, Suite.Extended)]
public sealed class ScaleInTests
{
    private static readonly int[] Removed = [0, 1, 2];
    private static readonly int[] Remaining = [3, 4, 5];

    /// <summary>Rebalancing is off, so the first three silos keep every copy and every vote until they stop. No drain times out.</summary>
    [Fact]
    public async Task The_silos_with_all_copies_and_votes_stop_together_and_return_on_their_old_disks_without_a_failed_call()
    {
        using TemporaryDirectory home = new();
        await using GridProcesses cluster = await GridProcesses.StartAsync(
            home.Sub("grid"), Removed.Length, "--Grid:ShardCount=4", "--Grid:Replicas=2", "--Grid:MinInSync=1", "--Grid:BootstrapSilos=3",
            "--Grid:Rebalance=false", "--Grid:DrainMs=3600000", "--Grid:NodeLeftDelayMs=500", $"--Grid:DataDirectory={home.Sub("data")}",
            GridProcesses.NoFreezes);
        await UntilAsync(cluster, silos: 3, holders: Removed);
        foreach (int _ in Remaining)
            cluster.StartSilo();
        await UntilAsync(cluster, silos: 6, holders: Removed);
        await cluster.ConnectAsync(Remaining[0]);

        await using SteadyLoad load = new(cluster.Grid);
        await load.GoesOnAsync();
        await StopAsync(cluster, Removed);
        await UntilAsync(cluster, silos: 3, holders: Remaining);

        // The old disks have a quorum of the former voters, and outdated copies of every shard.
        int[] returned = [.. Removed.Select(silo => cluster.StartSilo(silo, "--join", $"127.0.0.1:{cluster.SiloPort(Remaining[0])}"))];
        await UntilAsync(cluster, silos: 6, holders: Remaining);
        await load.GoesOnAsync();
        await load.StopAndFindAllAsync();

        await StopAsync(cluster, [.. Remaining, .. returned]);
    }

    /// <summary>Without replicas and rebalancing, the shard can start to move only after the drain's time is up.</summary>
    [Fact]
    public async Task A_stopping_silo_outlasts_its_drain_time_to_move_the_last_copy()
    {
        using TemporaryDirectory home = new();
        await using GridProcesses cluster = await GridProcesses.StartAsync(
            home.Sub("grid"), 1, "--Grid:ShardCount=1", "--Grid:Replicas=0", "--Grid:Rebalance=false", "--Grid:DrainMs=1",
            GridProcesses.NoFreezes);
        (await cluster.RunAsync("set", "order", "kept")).Expect(0);
        cluster.StartSilo();
        await cluster.UntilAsync("two silos run", Until.Limit, static status => status.Silos.Count(static silo => silo.State == "Active") == 2);
        await cluster.ConnectAsync(1);

        await StopAsync(cluster, [0]);
        Assert.Contains("still receiving the last copy", cluster.Silo(0).Output);
        Assert.Contains("kept", (await cluster.RunAsync("get", "order")).Expect(0).Output);
    }

    private static async Task StopAsync(GridProcesses cluster, int[] processes)
    {
        foreach (int process in processes)
            cluster.Silo(process).Terminate();
        foreach (int process in processes)
            Assert.Equal(0, await cluster.Silo(process).ExitAsync(Until.Limit));
    }

    /// <summary>Waits until the given silos are the voters and have all in-sync copies.</summary>
    private static Task<ClusterStatus> UntilAsync(GridProcesses cluster, int silos, int[] holders)
    {
        string[] addresses = [.. holders.Select(silo => $"127.0.0.1:{cluster.SiloPort(silo)}")];
        bool IsHolder(string silo) => addresses.Any(address => silo == address || silo.StartsWith($"{address}@", StringComparison.Ordinal));
        return cluster.UntilAsync($"{silos} silos run, and {string.Join(", ", addresses)} have all copies and votes", Until.Limit, status =>
            status.Silos.Count(static silo => silo.State == "Active") == silos
            && GridProcesses.IsWhole(status, copies: 3)
            && status.Shards.Count > 0
            && status.Shards.All(shard => shard.InSync.All(IsHolder))
            && status.Records?.Keepers.Count(voter => voter.State == VoterStates.Votes && IsHolder(voter.Address)) == holders.Length);
    }
}
