using System.Globalization;
using System.Text;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Disks;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Server;
using Grid.Server;
using Xunit;

namespace Grid.Cluster.Tests.Stores;

/// <summary>Kills silo processes that keep the membership and shard records in their own memory.</summary>
[Collection(Processes.Name)]
public sealed class EmbeddedClusteringTests
{
    private const int Shards = 4;
    private const int Keys = 100;
    private static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(3);

    private static readonly string[] Settings =
        ["--Clustering:Provider=Embedded", $"--Grid:ShardCount={Shards}", "--Grid:Replicas=2", "--Grid:BootstrapSilos=3", "--Grid:MinInSync=1", "--Grid:ReplicaTimeoutMs=1000", $"--{EmbeddedHost.LongTimeout}"];

    /// <summary>Uses one cluster for all voter failures: one voter dies, then another, and finally the quorum is lost.</summary>
    [Fact]
    public async Task The_cluster_survives_single_failures_and_keeps_its_data_through_a_renewal_after_two_voters_are_lost()
    {
        using TemporaryDirectory home = new();
        await using GridProcesses cluster = await GridProcesses.StartAsync(home.Sub("grid"), 3, Settings);
        ClusterStatus status = await UntilHealthyAsync(cluster);
        Assert.Equal((3, 2), (status.Records!.Keepers.Count, status.Records.Majority));
        await VotersAsync(cluster, silos: 3, changes: 1);
        await cluster.ConnectAsync(1);
        IKeyspace keyspace = cluster.Grid.GetKeyspace("default");
        for (int i = 0; i < Keys; i++)
            await keyspace.SetAsync(Bytes($"key:{i}"), Bytes($"value {i}"), cancellationToken: TestContext.Current.CancellationToken);

        cluster.Silo(0).Kill();
        await cluster.UntilAsync("the first silo's shards are served by the others, and all entries are there", WaitLimit, static status =>
            status.Silos.Count == 2 && GridProcesses.IsWhole(status, copies: 2) && status.Shards.Sum(static shard => shard.Copies.Where(static copy => copy.IsPrimary).Sum(static copy => copy.Entries)) == Keys);
        await keyspace.SetAsync(Bytes("while it is away"), Bytes("written"), cancellationToken: TestContext.Current.CancellationToken);

        // This silo is again started without seeds. It must find the existing cluster, not bootstrap a second one.
        cluster.StartSilo(sameAs: 0);
        await UntilHealthyAsync(cluster);
        await ExpectAllAsync(cluster);

        // The silo lost its vote with its memory and now has a new one, so another silo may die.
        await VotersAsync(cluster, silos: 4, changes: 2);
        await cluster.ConnectAsync(0);
        cluster.Silo(2).Kill();
        await cluster.UntilAsync("two silos serve all shards", WaitLimit, status => status.Silos.Count == 2 && GridProcesses.IsWhole(status, copies: 2));
        await ExpectAllAsync(cluster);
        await LoseTheMajorityAsync(cluster);
        await ExpectAllAsync(cluster);
    }

    [Fact]
    [Trait(Suite.Name, Suite.Extended)]
    public async Task A_voter_whose_disk_is_full_stays_ready()
    {
        using TemporaryDirectory home = new();
        using SmallDisk disk = new(Directory.CreateDirectory(home.Sub("small")).FullName, megabytes: 192);
        await using GridProcesses cluster = await GridProcesses.StartAsync(
            home.Sub("grid"), 2, "--Clustering:Provider=Embedded", "--Grid:ShardCount=32", "--Grid:Replicas=2", "--Grid:DataDirectory=data");
        int full = cluster.StartSilo(sameAs: null, $"--Grid:DataDirectory={disk.Folder}");
        await cluster.UntilAsync("three voters have all copies", WaitLimit, static status =>
            GridProcesses.IsWhole(status, copies: 3) && status.Records is { Keepers.Count: 3 });
        IKeyspace keyspace = cluster.Grid.GetKeyspace("default");
        CancellationToken token = TestContext.Current.CancellationToken;

        await Until.AnswersAsync("the silo reports its voter's disk", async () =>
        {
            disk.Fill();
            await keyspace.SetAsync(Bytes($"{Guid.NewGuid()}"), new byte[1 << 20], cancellationToken: token);
            return (await cluster.StatusAsync()).Records!.Keepers.Any(static voter => voter.State == VoterStates.Failing)
                && (await HealthAsync(cluster, full)).Contains("metadata", StringComparison.OrdinalIgnoreCase);
        });

        await Until.AnswersAsync("it is ready", async () =>
            (await HealthAsync(cluster, full)).Contains("\"ok\":true", StringComparison.Ordinal));
    }

    /// <summary>Kills a second silo before the third is back, so that both restart without their state.</summary>
    private static async Task LoseTheMajorityAsync(GridProcesses cluster)
    {
        string silo = string.Create(CultureInfo.InvariantCulture, $"127.0.0.1:{cluster.SiloPort(1)}");
        Assert.Contains("nothing is lost", (await cluster.RunHereAsync("records", "renew", "--silo", silo, "--yes")).Expect(ExitCode.Failed).Errors);
        cluster.Silo(1).Kill();
        await cluster.Silo(1).ExitAsync(WaitLimit);
        ChildProcess waiting = cluster.Silo(cluster.StartSilo(sameAs: 1));
        cluster.StartSilo(sameAs: 2);
        ClusterStatus status = await cluster.UntilAsync("two came back without their memory", WaitLimit, static status => status.Records?.Keepers.Count(static voter => voter.State == VoterStates.Forgot) == 2);
        await Until.TrueAsync("the silo that waits names the command", () => (waiting.Output + waiting.Errors).Contains($"grid records renew --silo {silo}", StringComparison.Ordinal));
        Assert.Contains(status.Warnings, static warning => warning.Contains("reads and writes continue", StringComparison.Ordinal));

        Assert.Contains("no quorum of these voters is reachable", await HealthAsync(cluster, 1));
        Assert.Contains("reads and writes continue", await HealthAsync(cluster, 0));

        // The request goes through a silo without state, and has no effect while the other silo is slow to respond.
        CommandOutcome? reported = null;
        await Until.AnswersAsync("an operator is asked", async () => (reported = await cluster.RunHereAsync("records", "renew", "--silo", silo)).ExitCode == ExitCode.Usage, () => $"{reported?.Output}{reported?.Errors}");
        Assert.Contains("1 of the 3 metadata voters can vote", reported!.Output);
        await Until.AnswersAsync("the metadata is renewed", async () => (reported = await cluster.RunHereAsync("records", "renew", "--silo", silo, "--yes")).ExitCode == ExitCode.Done, () => $"{reported?.Output}{reported?.Errors}");
        await UntilHealthyAsync(cluster);
    }

    private static async Task ExpectAllAsync(GridProcesses cluster)
    {
        IKeyspace keyspace = cluster.Grid.GetKeyspace("default");
        for (int i = 0; i < Keys; i++)
            Assert.Equal(Bytes($"value {i}"), await keyspace.GetAsync(Bytes($"key:{i}"), cancellationToken: TestContext.Current.CancellationToken));
        Assert.Equal(Bytes("written"), await keyspace.GetAsync(Bytes("while it is away"), cancellationToken: TestContext.Current.CancellationToken));
    }

    /// <summary>Waits until each silo has a copy of every shard and is a voter.</summary>
    private static Task<ClusterStatus> UntilHealthyAsync(GridProcesses cluster) => cluster.UntilAsync("three silos have all shards, and keep the records", WaitLimit, static status =>
        status.Silos.Count == 3 && GridProcesses.IsWhole(status, copies: 3) && status.Records?.Keepers.Count(static voter => voter.State == VoterStates.Votes) == 3);

    /// <summary>Waits until the silos have logged the given number of voter changes.</summary>
    private static Task VotersAsync(GridProcesses cluster, int silos, int changes)
    {
        return Until.TrueAsync(() => Configured() >= changes, () => $"who keeps the records was said {Configured()} times");

        int Configured() => Enumerable.Range(0, silos).Sum(silo => cluster.Silo(silo).Output.Split("The metadata voters are now").Length - 1);
    }

    private static async Task<string> HealthAsync(GridProcesses cluster, int silo)
    {
        using HttpClient client = new();
        using HttpResponseMessage answer = await client.GetAsync(new Uri($"http://127.0.0.1:{cluster.HttpPort(silo)}/healthz/ready"), TestContext.Current.CancellationToken);
        return await answer.Content.ReadAsStringAsync(TestContext.Current.CancellationToken);
    }

    private static byte[] Bytes(string text) => Encoding.UTF8.GetBytes(text);
}
