using System.Text;
using Grid.Client;
using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Disks;

/// <summary>Tests operator actions on a stopped silo's data directory: restoring a snapshot, copying it and changing the port.</summary>
public sealed class DataDirectoryTests
{
    private const int ConfigurationError = 2;

    private static CancellationToken Ending => TestContext.Current.CancellationToken;

    [Fact]
    [Trait(Suite.Name, Suite.Extended)]
    public async Task A_changed_port_and_a_copy_are_refused_and_a_restored_snapshot_is_backed_up_in_full()
    {
        using TemporaryDirectory home = new();
        await using GridProcesses cluster = await DiskCluster.StartAsync(home, 1, "--Grid:Replicas=0");
        string folder = Path.Combine(home.Sub("data"), $"silo-{cluster.SiloPort(0)}"), snapshot = home.Sub("snapshot");
        await DiskCluster.UntilHealthyAsync(cluster, 1, copies: 1);
        await WriteAsync(cluster, "monday");
        await StopAsync(cluster, 0);
        Copy(folder, snapshot);

        ChildProcess otherPort = cluster.Silo(cluster.StartSilo(null, "--join", $"127.0.0.1:{cluster.SiloPort(1)}"));
        Assert.Equal(ConfigurationError, await otherPort.ExitAsync(DiskCluster.WaitLimit));
        Assert.Contains(folder, otherPort.Errors);

        int running = await RestartAsync(cluster);
        await WriteAsync(cluster, "spoiled");
        (await cluster.RunAsync("backup", home.Sub("backup"))).Expect(0);
        await StopAsync(cluster, running);
        Copy(snapshot, folder);

        await RestartAsync(cluster);
        await WriteAsync(cluster, "repaired");
        (await cluster.RunAsync("backup", home.Sub("backup"))).Expect(0);
        Assert.Empty(Directory.GetFiles(home.Sub("backup"), "*.mutations"));
        string[] manifests = [.. Directory.GetFiles(home.Sub("backup"), "backup-*.json").Select(File.ReadAllText)];
        Assert.All(manifests, static manifest => Assert.Contains("\"branch\"", manifest));

        // Without the voter's files, only the ids of the copies show that this is a duplicate, as with Redis or PostgreSQL.
        Copy(Path.Combine(snapshot, "copies"), Path.Combine(home.Sub("data"), $"silo-{cluster.SiloPort(1)}", "copies"));
        Directory.Delete(Path.Combine(home.Sub("data"), $"silo-{cluster.SiloPort(1)}", "records"), recursive: true);
        ChildProcess copy = cluster.Silo(cluster.StartSilo(sameAs: 1));
        Assert.Equal(ConfigurationError, await copy.ExitAsync(DiskCluster.WaitLimit));
        Assert.Contains($"127.0.0.1:{cluster.SiloPort(0)}", copy.Errors);
    }

    private static Task<SetResult[]> WriteAsync(GridProcesses cluster, string value) => Task.WhenAll(Enumerable.Range(0, 64).Select(async key =>
        await cluster.Grid.GetKeyspace("default").SetAsync(
            Encoding.UTF8.GetBytes($"account:{key}"),
            Encoding.UTF8.GetBytes(value),
            options: new CallOptions { Durability = Durability.Persisted },
            cancellationToken: Ending)));

    private static async Task StopAsync(GridProcesses cluster, int process)
    {
        cluster.Silo(process).Terminate();
        await cluster.Silo(process).ExitAsync(DiskCluster.WaitLimit);
    }

    private static async Task<int> RestartAsync(GridProcesses cluster)
    {
        int process = cluster.StartSilo(sameAs: 0);
        await cluster.ConnectAsync(0);
        await DiskCluster.UntilHealthyAsync(cluster, 1, copies: 1);
        return process;
    }

    private static void Copy(string from, string to)
    {
        if (Directory.Exists(to))
            Directory.Delete(to, recursive: true);
        foreach (string file in Directory.GetFiles(from, "*", SearchOption.AllDirectories))
        {
            string target = Path.Combine(to, Path.GetRelativePath(from, file));
            Directory.CreateDirectory(Path.GetDirectoryName(target)!);
            File.Copy(file, target);
        }
    }
}
