using System.Globalization;
using System.Text;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Elastic;

/// <summary>A silo's process is stopped with SIGSTOP and continued, as by a breakpoint or a migrating virtual machine.</summary>
[Collection(Processes.Name)]
public sealed class PauseTests
{
    private const int Keys = 64;
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(2);

    /// <summary>The silo that is paused votes in the embedded metadata store, and owns a part of Orleans' grain directory.</summary>
    private static readonly string[] Settings =
    [
        "--Clustering:Provider=Embedded", "--Grid:ShardCount=12", "--Grid:BootstrapSilos=3", "--Grid:Rebalance=false",
        "--Grid:JoinGraceMs=0", "--Grid:StallGraceMs=0", "--Grid:DemoteSlowSilos=false",
    ];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_paused_silo_loses_its_primaries_but_keeps_its_process_and_its_copies()
    {
        using TemporaryDirectory home = new();
        await using GridProcesses cluster = await GridProcesses.StartAsync(home.Sub("grid"), 3, Settings);
        await cluster.UntilAsync("all silos vote and all copies are in sync", Timeout, status =>
            IsHealthy(status) && status.Records?.Keepers.Count == 3);
        await WriteAllAsync(cluster, "before");

        // A primary may have asked both other silos for its one replica, and one of them then drops its copy.
        ClusterStatus before = await cluster.UntilAsync("all copies are in sync, and none is surplus", Timeout, static status =>
            IsHealthy(status) && status.Shards.All(static shard => shard.Copies.Count == 2));

        // Placement depends on the random addresses. The client uses the first silo, so one of the others is paused.
        int paused = before.Shards.Any(shard => shard.Primary == AddressOf(1, before)) ? 1 : 2;
        string address = AddressOf(paused, before);
        Assert.Contains(before.Shards, shard => shard.Primary == address);

        // The first attempts wait in the paused silo's sockets, and it reads them when it continues.
        cluster.Silo(paused).Freeze();
        await WriteAllAsync(cluster, "stale");
        await WriteAllAsync(cluster, "during");
        ClusterStatus during = await cluster.StatusAsync();
        Assert.Equal("Suspended", during.Silos.Single(silo => silo.Address == address).State);
        Assert.All(during.Shards, shard => Assert.DoesNotContain(address, shard.InSync));

        cluster.Silo(paused).Thaw();
        ClusterStatus after = await cluster.UntilAsync("the silo has caught up", Timeout, IsHealthy);
        Assert.False(cluster.Silo(paused).HasExited);

        // A full sync gives a copy a new ID. It is needed if a primary has applied a write but not sent it, so none was in flight.
        Assert.Equal(CopiesOn(address, before), CopiesOn(address, after));

        // The query omits a silo that responds slowly, and only the paused silo has the event of its resumption.
        EventQuery query = new() { Kinds = [EventKind.SiloSuspended, EventKind.SiloResumed] };
        EventKind[] kinds = [];
        await Until.AnswersAsync(
            "the silo is reported as suspended and then as resumed",
            async () =>
            {
                EventPage events = await cluster.Operator.GetEventsAsync(query);
                kinds = [.. events.Events.Where(e => e.About == address).Select(static e => e.Kind)];
                return kinds is [.., EventKind.SiloSuspended, EventKind.SiloResumed];
            },
            () => string.Join(", ", kinds));

        // The copies that caught up are good enough to take over.
        cluster.Silo(3 - paused).Kill();
        for (int key = 0; key < Keys; key++)
            Assert.Equal("during", await ReadAsync(cluster, key));
    }

    private static bool IsHealthy(ClusterStatus status) =>
        status.Silos.Count(static silo => silo.State == "Active") == 3 && GridProcesses.IsWhole(status, copies: 2);

    private static string AddressOf(int silo, ClusterStatus status) => status.Silos.Single(each => each.Name == $"silo-{silo}").Address;

    private static string[] CopiesOn(string silo, ClusterStatus status) =>
        [.. status.Shards.SelectMany(static shard => shard.Copies).Where(copy => copy.Silo == silo).Select(static copy => copy.CopyId)];

    private static Task<SetResult[]> WriteAllAsync(GridProcesses cluster, string value) => Task.WhenAll(Enumerable.Range(0, Keys).Select(async key =>
        await cluster.Grid.GetKeyspace("pause").SetAsync(KeyOf(key), Encoding.UTF8.GetBytes(value), cancellationToken: Token)));

    private static async Task<string?> ReadAsync(GridProcesses cluster, int key) =>
        await cluster.Grid.GetKeyspace("pause").GetAsync(KeyOf(key), cancellationToken: Token) is { } value
            ? Encoding.UTF8.GetString(value)
            : null;

    private static byte[] KeyOf(int key) => Encoding.UTF8.GetBytes(key.ToString(CultureInfo.InvariantCulture));
}
