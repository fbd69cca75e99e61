using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Server;
using Grid.Server;
using Xunit;

namespace Grid.Cluster.Tests.Deploy;

/// <summary>Runs the commands that reshape or recover a cluster, each test on its own cluster from <c>grid init</c>.</summary>
[Collection(Processes.Name)]
[Trait(Suite.Name, Suite.Extended)]
public sealed class SecureRecoveryTests
{
    private static readonly string[] Settings = ["--Grid:ShardCount=2", GridProcesses.NoFreezes];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_drained_silo_recovers_the_cluster_after_the_loss_of_all_others()
    {
        await using SecureCluster cluster = await SecureCluster.StartAsync(Settings);
        await DefaultOf(cluster).SetAsync("order", "paid", cancellationToken: Token);
        ChildProcess extra = cluster.StartExtraSilo();
        await Until.AnswersAsync("the fourth silo has joined", async () =>
            (await cluster.Admin.Operator.GetStatusAsync()).Silos.Count(static silo => silo is { State: "Active", Weight: > 0 }) == 4);

        (await cluster.RunAsync("drain", SecureCluster.HostOf(0))).Expect(ExitCode.Done);
        ClusterStatus status = await cluster.Admin.Operator.GetStatusAsync();
        string drained = Assert.Single(status.Silos, static silo => silo.Draining).Address;
        Assert.All(status.Shards, shard => Assert.DoesNotContain(drained, shard.InSync));
        Assert.Equal("paid", (await DefaultOf(cluster).GetAsync("order", cancellationToken: Token)).Value);

        extra.Kill();
        await Task.WhenAll(cluster.KillAsync(1), cluster.KillAsync(2));
        foreach (int silo in (int[])[1, 2])
        {
            Directory.Delete(cluster.DataOf(silo), recursive: true);
            cluster.StartSilo(silo);
        }

        await UntilPrintsAsync(cluster, "records renew --yes --config ../silos/127.0.0.1/silo.json", "now stores the cluster metadata");
        await UntilPrintsAsync(cluster, $"drain {SecureCluster.HostOf(0)} --cancel", "accepts shard copies again");
        await UntilPrintsAsync(cluster, "shard accept-loss all --yes", "with a new lineage");

        await cluster.WaitUntilReadyAsync();
        (await cluster.RunAsync("set", "order", "new", "--if-absent")).Expect(ExitCode.Done);
        Assert.Contains("*=all", (await cluster.RunAsync("user", "list")).Expect(ExitCode.Done).Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_cluster_restarts_from_the_store_that_its_metadata_has_moved_to()
    {
        Assert.True(RedisServer.IsInstalled);
        using TemporaryDirectory home = new();
        await using RedisServer redis = await RedisServer.StartAsync(home.Sub("redis"));
        redis.Call("CONFIG", "SET", "appendonly", "yes", "appendfsync", "always");
        string connection = $"127.0.0.1:{redis.Port},connectTimeout=60000,asyncTimeout=60000";
        await using SecureCluster cluster = await SecureCluster.CreateAsync(Settings);
        for (int silo = 0; silo < SecureCluster.SiloCount; silo++)
            cluster.StartSilo(silo, "--Clustering:Next=Redis", $"--Clustering:NextConnectionString={connection}");
        await cluster.WaitUntilReadyAsync();
        await cluster.AddUserAsync("shop", "secret", "default=data");
        await DefaultOf(cluster).SetAsync("order", "paid", cancellationToken: Token);

        await UntilPrintsAsync(cluster, "records move", "records are in Redis");

        for (int silo = 0; silo < SecureCluster.SiloCount; silo++)
        {
            cluster.Silo(silo).Terminate();
            await cluster.Silo(silo).ExitAsync(Until.Limit);
            ChildProcess restarted = cluster.StartSilo(silo, "--Clustering:Provider=Redis", $"--Clustering:ConnectionString={connection}");
            await cluster.WaitUntilReadyAsync();
            Assert.False(restarted.HasExited, cluster.Logs);
        }

        Assert.Equal("paid", (await cluster.RunAsync("get", "order")).Expect(ExitCode.Done).Output.Trim());
        Assert.Contains("default=data", (await cluster.RunAsync("user", "list")).Expect(ExitCode.Done).Output, StringComparison.Ordinal);
    }

    private static IKeyspace<string, string> DefaultOf(SecureCluster cluster) => cluster.Admin.Grid.GetKeyspace<string, string>("default");

    /// <summary>Repeats a command, because it is refused while silos start or are not yet declared dead.</summary>
    private static Task UntilPrintsAsync(SecureCluster cluster, string line, string text)
    {
        CommandOutcome? last = null;
        return Until.AnswersAsync($"'{line}' succeeds", async () =>
        {
            last = await cluster.RunAsync(line.Split(' '));
            return last.ExitCode == ExitCode.Done && last.Output.Contains(text, StringComparison.Ordinal);
        }, () => $"{last}\n{cluster.Logs}");
    }
}
