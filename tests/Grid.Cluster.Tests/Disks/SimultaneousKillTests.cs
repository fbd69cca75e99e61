using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Disks;

/// <summary>Kills all silos at once under load, and checks that no acknowledged write is lost and no transaction is torn.</summary>
/// <remarks>Set <c>GRID_KILLS</c> to change the number of kills.</remarks>
[Collection(FewProcesses.Name)]
public sealed class SimultaneousKillTests
{
    private static readonly int Kills = int.TryParse(Environment.GetEnvironmentVariable("GRID_KILLS"), out int kills)
        ? kills
        : Suite.IsFullRun ? 100 : 1;

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task Acknowledged_writes_and_whole_transactions_survive(int silos)
    {
        using TemporaryDirectory home = new();
        int[] respPorts = Ports.Free(silos);
        string[] settings = ["--Grid:ShardCount=8", $"--Grid:BootstrapSilos={silos}", $"--Grid:DataDirectory={home.Sub("data")}"];
        await using GridProcesses cluster = GridProcesses.Prepare(home.Sub("grid"), silos, [.. settings, GridProcesses.NoFreezes]);
        KillLoad load = new(respPorts[0]);
        Random random = new(silos);
        for (int kill = 0; ; kill++)
        {
            ChildProcess[] processes = [.. respPorts.Select((port, silo) => cluster.Silo(cluster.StartSilo(silo, "--resp-port", $"{port}")))];
            await cluster.ConnectAsync(0);
            await cluster.UntilAsync("every shard has a primary", DiskCluster.WaitLimit, status =>
                status.Silos.Count(static silo => silo.State == "Active") == silos && status.Shards.All(static shard => shard.Primary is not null));
            await load.VerifyAsync(cluster.Grid, $"After kill {kill}");
            if (kill == Kills)
                break;

            // The kills also hit replicas that are still joining.
            await load.RunAsync(cluster.Grid, TimeSpan.FromMilliseconds(random.Next(800)), () => Array.ForEach(processes, static silo => silo.Kill()));
            foreach (ChildProcess process in processes)
                await process.ExitAsync(DiskCluster.WaitLimit);
        }

        TestContext.Current.TestOutputHelper?.WriteLine($"{Kills} kills; acknowledged: {load}");
    }
}
