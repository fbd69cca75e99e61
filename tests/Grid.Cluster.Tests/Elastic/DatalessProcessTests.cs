using System.Collections.Concurrent;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Server;
using Grid.Cluster.Tests.Upgrades;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.Elastic;

/// <summary>Adds, stops and kills silo processes without data while an application without data writes.</summary>
[Collection(Processes.Name)]
public sealed class DatalessProcessTests
{
    private const int DataSilos = 3;
    private const string NoData = "--Grid:HoldsData=false";

    [Fact]
    public Task Silos_without_data_come_and_go_without_a_move_or_a_lost_write() => RunAsync(GridBinary.Path, async cluster =>
    {
        ClusterStatus status = await cluster.StatusAsync();
        Assert.All(status.Silos.Where(static silo => silo.State == "NoData"), static silo => Assert.False(silo.Draining));
        Assert.Contains("Active, no data", (await cluster.RunAsync("status")).Output);
        string findings = (await cluster.RunAsync("doctor", "--json")).Output;
        Assert.Contains("\"check\"", findings);
        Assert.All((string[])["disk.some", "Grid:HoldsData", "records."], check => Assert.DoesNotContain(check, findings));

        string target = status.Silos.First(static silo => silo.State == "NoData").Address;
        Assert.Contains("holds no data", (await cluster.Operator.MoveShardAsync(0, target)).ToString());
    });

    /// <summary>The previous release runs the rebalancer and the primaries, and may plan the voters.</summary>
    [Fact]
    [Trait(Suite.Name, Suite.Extended)]
    public async Task Silos_of_the_previous_release_give_them_neither_copies_nor_votes() =>
        await RunAsync((await PreviousRelease.GetAsync()).Server, static _ => Task.CompletedTask);

    private static async Task RunAsync(string dataBinary, Func<GridProcesses, Task> inspect)
    {
        using TemporaryDirectory home = new();

        // The previous release learns that a silo holds no data only after its join, so it needs the default delay.
        int delayMs = dataBinary == GridBinary.Path ? 200 : 5000;
        string[] settings =
        [
            "--Clustering:Provider=Embedded", "--Clustering:Voters=5", $"--Grid:BootstrapSilos={DataSilos}", "--Grid:ShardCount=6",
            "--Grid:Replicas=1", "--Grid:MinInSync=1", $"--Grid:DataDirectory={home.Sub("data")}", $"--Grid:RebalanceDelayMs={delayMs}",
            "--Grid:DemoteSlowSilos=false", "--Grid:ReplicaTimeoutMs=20000", GridProcesses.NoFreezes,
        ];
        await using GridProcesses cluster =
            await GridProcesses.StartAsync(home.Sub("grid"), DataSilos, settings, static _ => Task.CompletedTask, dataBinary);
        ClusterStatus before = await cluster.UntilAsync("the layout has settled", Until.Limit, static status =>
            status is { Rebalance.State: "Settled", Records.Keepers.Count: DataSilos } && GridProcesses.IsWhole(status, copies: 2)
            && status.Silos.All(static silo => silo.Primaries == 2));
        DateTimeOffset began = DateTimeOffset.UtcNow;

        using IHost application = await EmbeddedHost.StartSiloAsync(
            $"ConnectionStrings:grid=127.0.0.1:{cluster.SiloPort(0)}", "Grid:HoldsData=false", "Grid:ShardCount=6", "Grid:Replicas=1",
            "Grid:MinInSync=1");
        UpgradeLoad load = new(EmbeddedHost.GridOf(application), "dataless");
        ConcurrentQueue<long> acknowledged = new();
        ConcurrentQueue<string> failures = new();
        using CancellationTokenSource stop = new();
        Task writing = load.RunAsync(acknowledged.Enqueue, failures.Enqueue, stop.Token);
        try
        {
            cluster.Binary = GridBinary.Path;
            ChildProcess stopped = cluster.Silo(cluster.StartSilo(more: NoData));
            ChildProcess killed = cluster.Silo(cluster.StartSilo(more: NoData));
            await ExpectUnchangedAsync(silos: DataSilos + 3);
            using HttpClient http = new();
            await Until.AnswersAsync("a silo without data is ready", async () =>
                (await http.GetAsync(new Uri($"http://127.0.0.1:{cluster.HttpPort(DataSilos)}/healthz/ready"))).IsSuccessStatusCode);
            stopped.Terminate();
            Assert.Equal(0, await stopped.ExitAsync(Until.Limit));
            await ExpectUnchangedAsync(silos: DataSilos + 2);
            killed.Kill();
            await ExpectUnchangedAsync(silos: DataSilos + 1);
        }
        finally
        {
            await stop.CancelAsync();
            await writing;
        }

        Assert.Empty(failures);
        await inspect(cluster);
        EventKind[] moves = [EventKind.SyncBegan, EventKind.HandOver, EventKind.Failover, EventKind.InSyncChanged, EventKind.Move];
        EventPage events = await cluster.Operator.GetEventsAsync(new EventQuery { After = began, Kinds = moves });

        // A primary also reports its unchanged in-sync set when it records the copies on disk.
        Assert.All(events.Events, static one => Assert.Equal((EventKind.InSyncChanged, EventSeverity.Info), (one.Kind, one.Severity)));

        // The copies of a silo that does hold data go to the other two.
        cluster.Silo(DataSilos - 1).Kill();
        ClusterStatus healed = await cluster.UntilAsync("the lost copies are replaced", Until.Limit, static status =>
            status.Silos.Count == DataSilos && GridProcesses.IsWhole(status, copies: 2));
        Assert.Equal(2, healed.Silos.Count(static silo => silo.Primaries + silo.Replicas > 0));
        await load.VerifyAsync(acknowledged);
        await application.StopAsync(CancellationToken.None);
        Assert.Equal(DataSilos, Directory.GetDirectories(home.Sub("data")).Length);

        async Task ExpectUnchangedAsync(int silos)
        {
            await cluster.UntilAsync($"{silos} silos respond", Until.Limit, status =>
                status.Silos.Count == silos && status.Silos.All(static silo => silo is { State: "Active" or "NoData", Weight: > 0 }));
            int written = acknowledged.Count;
            await Until.TrueAsync("the application writes", () => acknowledged.Count > written + 100 || writing.IsCompleted);
            ClusterStatus now = await cluster.UntilAsync("the layout has settled", Until.Limit, static status =>
                status.Rebalance?.State == "Settled" && status.Silos.All(static silo => silo.Weight > 0));
            Assert.Equal(Describe(before), Describe(now));
            Assert.Equal(DataSilos, now.Silos.Count(static silo => silo.Primaries + silo.Replicas > 0));
            Assert.Empty(now.Warnings.Except(before.Warnings));
        }
    }

    private static string[] Describe(ClusterStatus status) =>
    [
        .. status.Shards.Select(static shard => $"{shard.Epoch} {shard.Primary}: {string.Join(' ', shard.InSync)}"),
        .. status.Records!.Keepers.Select(static voter => voter.Address),
    ];
}
