using System.Net;
using System.Net.Sockets;
using System.Text.Json.Nodes;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Server;
using Grid.Server;
using Grid.Server.Clusters;
using Grid.Testing;
using Xunit;
using SiloStatus = Grid.Client.Contracts.Operator.SiloStatus;

namespace Grid.Cluster.Tests.Deploy;

/// <summary>Runs <c>grid cluster</c> on silo processes, while clients count and read back their counters.</summary>
[Collection(Processes.Name)]
[Trait(Suite.Name, Suite.Extended)]
public sealed class RoutineTaskTests : IAsyncDisposable
{
    private const int Counters = 16;
    private const string Hosts = "127.0.0.1 127.0.0.2 127.0.0.3 127.0.0.4";

    private readonly OperatorMachine _machine = new();
    private readonly int[] _ports = Ports.Row(10);
    private readonly CancellationTokenSource _stop = new();
    private Task<long[]> _load = Task.FromResult<long[]>([]);
    private ClusterConnection? _cluster;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private string BackupArguments => $"$SHARED/backups --backup-port {_ports[4]}";

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAny(_load);
        await (_cluster?.DisposeAsync() ?? ValueTask.CompletedTask);
        await _machine.DisposeAsync();
        _stop.Dispose();
    }

    [Fact]
    public async Task Services_are_reconfigured_upgraded_renewed_added_and_removed_without_a_failed_call()
    {
        await _machine.Hosts.BootAsync(Hosts);
        await StartAsync($"--systemd --zones a,b,c --resp-port {_ports[2]} --backup {BackupArguments}");
        await RunEveryTaskAsync("--zone a");

        Assert.All(await SilosAsync(), silo => Assert.True(File.Exists($"{_machine.Hosts.RootOf(silo.Name)}/opt/grid/new-build")));
        Assert.Equal(["b", "c", "a"], (await SilosAsync()).Select(static silo => silo.Zone));
        Assert.Empty(Directory.GetFiles(_machine.Hosts.RootOf("127.0.0.1"), "*.key", SearchOption.AllDirectories));
        using TcpClient redis = new();
        await redis.ConnectAsync("127.0.0.4", _ports[2], Token);
        await ExpectPrometheusTargetsAsync(4);
        await FinishLoadAsync();
        await ExpectBackupAsync();
    }

    [Fact]
    public async Task Local_processes_pass_the_same_tasks_and_move_to_another_shard_count()
    {
        await StartAsync("");
        await RunAsync($"grid cluster backup {BackupArguments}");
        await RunEveryTaskAsync("");
        long[] counts = await FinishLoadAsync();
        await ExpectBackupAsync();

        Assert.Contains("new cluster", await RunAsync("grid cluster apply --set Grid:ShardCount=12", ExitCode.Usage));
        foreach (string command in ReadRecipe())
            await RunAsync(command);

        await using ClusterConnection next = await _machine.ConnectAsync("grid-cluster-2");
        Assert.Equal(128, (await next.Operator.AskStatusAsync(Token)).Shards.Count);
        await ExpectCountsAsync(next, counts);
        Assert.Contains("backup", await RunAsync("grid user list --config grid-cluster-2/admin/silo.json"));
        await RunAsync("grid-cluster/stop");
        Assert.Equal(3, _machine.Kill());
    }

    [Fact]
    public async Task A_bad_setting_stops_at_one_silo_and_a_lost_host_is_replaced()
    {
        await _machine.Hosts.BootAsync(Hosts);
        await StartAsync("--systemd");
        string[] before = await AddressesAsync();
        Assert.Contains("Grid:Replicas", await RunAsync("grid cluster apply --set Grid:Replicas=99", ExitCode.Failed));
        Assert.Contains("cluster add", await RunAsync("grid cluster remove 127.0.0.1", ExitCode.Usage));
        Assert.Equal(before, await AddressesAsync());

        // No validation can know that this port is taken.
        using TcpListener taken = new(IPAddress.Loopback, _ports[2]);
        taken.Start();
        Assert.Contains("127.0.0.1 has exited", await RunAsync($"grid cluster apply --set Grid:RespPort={_ports[2]}", ExitCode.Failed));
        await RunAsync("grid cluster apply --unset Grid:RespPort --set Grid:NodeLeftDelayMs=5000");
        Assert.Equal(before[1..], (await AddressesAsync())[1..]);

        await _machine.Hosts.PowerOffAsync("127.0.0.1");
        await Until.AnswersAsync("the silo is declared dead", async () => (await AddressesAsync()).Length == 2);
        await RunAsync("grid cluster add 127.0.0.4");
        Assert.Contains("Connection refused", await RunAsync("grid cluster remove 127.0.0.1", ExitCode.Failed));
        await RunAsync("grid cluster remove 127.0.0.1 --lost");

        before = await AddressesAsync();
        await RunAsync("grid cluster restart");
        Assert.Equal(3, (await AddressesAsync()).Except(before).Count());
        await FinishLoadAsync();
    }

    private static async Task ExpectCountsAsync(ClusterConnection cluster, long[] counts)
    {
        foreach ((int key, long count) in counts.Index())
            Assert.Equal(count, (await cluster.Grid.GetKeyspace<int, long>("counters").GetAsync(key, cancellationToken: Token)).Value);
    }

    private static string PortOptions(int[] ports) => $"--silo-port {ports[0]} --gateway-port {ports[1]} --http-port {ports[5]}";

    /// <summary>Returns the manual's commands for changing the shard count.</summary>
    private static IEnumerable<string> ReadRecipe() =>
        File.ReadLines(Path.Combine(ConfigurationPagesTests.Root(), "src/docs/operating/cluster-size.md"))
            .Where(static line => line.StartsWith("    grid", StringComparison.Ordinal))
            .Select(static line => line.Replace("new1 new2 new3", $"127.0.0.5 127.0.0.6 127.0.0.7 {PortOptions(Ports.Row(8))}"));

    private async Task RunEveryTaskAsync(string zone)
    {
        await ExpectRestartsAsync(0, "grid cluster apply --set Grid:RebalanceDelayMs=1000");
        await ExpectSettingAsync("RebalanceDelayMs", "1000");
        await RunAsync("""sed -i 's/"Grid": {/& "MaxPauseMs": 40000,/' grid-cluster/silos/*/silo.json""");
        await ExpectRestartsAsync(3, "grid cluster apply");
        await ExpectSettingAsync("MaxPauseMs", "40000");

        await RunAsync("""cp -R "$PROGRAM" next && touch next/new-build""");
        await ExpectRestartsAsync(3, "next/grid cluster upgrade");

        await ExpectRestartsAsync(0, "grid cluster renew --days 800");
        Assert.All(await SilosAsync(), static silo => Assert.True(silo.CertificateExpiresAt > DateTimeOffset.UtcNow.AddDays(799)));

        await ExpectRestartsAsync(1, $"grid cluster add 127.0.0.4 {zone}");
        Assert.All(await SilosAsync(), static silo => Assert.NotEqual(0, silo.Primaries + silo.Replicas));
        await ExpectRestartsAsync(0, "grid cluster remove 127.0.0.1");
        Assert.Equal(["127.0.0.2", "127.0.0.3", "127.0.0.4"], (await SilosAsync()).Select(static silo => silo.Name));
        Assert.DoesNotContain("will apply", await RunAsync("grid cluster apply --dry-run"));
    }

    /// <summary>Runs a command twice. The first run starts the given number of processes, and the second none.</summary>
    private async Task ExpectRestartsAsync(int count, string command)
    {
        foreach (int expected in (int[])[count, 0])
        {
            string[] before = await AddressesAsync();
            await RunAsync(command);
            Assert.Equal(expected, (await AddressesAsync()).Except(before).Count());
        }
    }

    private async Task ExpectSettingAsync(string name, string value) =>
        Assert.All(await OperatorCalls.ReadAsync(_cluster!.Operator.ExamineAsync, Token), silo => Assert.Equal(value, silo.Settings[name]));

    /// <summary>Checks that the backup service has survived all changes.</summary>
    private async Task ExpectBackupAsync()
    {
        const string Restore = "grid restore $SHARED/backups -k marks --map marks=restored --overwrite --config grid-cluster/admin/silo.json";
        await _cluster!.Grid.GetKeyspace<string, string>("marks").SetAsync("last", "write", cancellationToken: Token);
        await Until.AnswersAsync("the backup has the last write", async () =>
        {
            await _machine.RunAsync($"sleep 5; {Restore}");
            return (await _cluster.Grid.GetKeyspace<string, string>("restored").GetAsync("last", cancellationToken: Token)).TryGet(out _);
        });
    }

    private async Task ExpectPrometheusTargetsAsync(int count)
    {
        string[] arguments = ["--config.file=grid-cluster/prometheus/prometheus.yml", $"--web.listen-address=127.0.0.1:{_ports[3]}"];
        await using ChildProcess prometheus =
            ChildProcess.Start(Tool.Need("prometheus"), [.. arguments, "--storage.tsdb.path=tsdb"], _machine.Folder);
        await Until.TrueAsync(() => prometheus.Errors.Contains("Server is ready"), () => prometheus.Errors);
        using HttpClient http = new() { BaseAddress = new Uri($"http://127.0.0.1:{_ports[3]}/api/v1/") };
        Assert.Contains("GridSiloDown", await http.GetStringAsync("rules", Token));
        await Until.AnswersAsync("Prometheus has scraped all targets", async () =>
            JsonNode.Parse(await http.GetStringAsync("query?query=up==1", Token))!["data"]!["result"]!.AsArray().Count == count);
    }

    private async Task StartAsync(string options)
    {
        await RunAsync($"grid init 127.0.0.1 127.0.0.2 127.0.0.3 --shards 8 {PortOptions(_ports)} {options}; grid-cluster/start");
        _cluster = await _machine.ConnectAsync(timeout: TimeSpan.FromSeconds(20));
        _load = Task.WhenAll(Enumerable.Range(0, Counters).Select(CountAsync));
    }

    /// <summary>Any failed call, and any lost or repeated write, faults the task.</summary>
    private async Task<long> CountAsync(int key)
    {
        IKeyspace<int, long> counters = _cluster!.Grid.GetKeyspace<int, long>("counters");
        long count = 0;
        while (!_stop.IsCancellationRequested)
        {
            await counters.IncrementAsync(key, 1, cancellationToken: Token);
            Assert.Equal(++count, (await counters.GetAsync(key, cancellationToken: Token)).Value);
            await Task.Delay(50, Token);
        }

        return count;
    }

    private async Task<long[]> FinishLoadAsync()
    {
        await _stop.CancelAsync();
        long[] counts = await _load;
        await ExpectCountsAsync(_cluster!, counts);
        TestContext.Current.TestOutputHelper!.WriteLine($"{2 * counts.Sum()} calls succeeded.");
        return counts;
    }

    private Task<string> RunAsync(string command, int code = ExitCode.Done) =>
        _machine.ExpectAsync($"export {string.Join(' ', OperatorMachine.SiloVariables)}; {command}", code);

    private async Task<IEnumerable<SiloStatus>> SilosAsync()
    {
        ClusterStatus status = await _cluster!.Operator.AskStatusAsync(Token);
        return status.Silos.Where(static silo => silo.State == "Active");
    }

    private async Task<string[]> AddressesAsync() => [.. (await SilosAsync()).Select(static silo => silo.Address)];
}
