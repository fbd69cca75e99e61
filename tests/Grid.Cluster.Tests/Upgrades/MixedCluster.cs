using System.Text.RegularExpressions;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Disks;
using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Upgrades;

/// <summary>Three silo processes with three copies and data directories. They start with the previous release, and can change it.</summary>
internal sealed partial class MixedCluster : IAsyncDisposable
{
    public const int Silos = 3;

    private const int Shards = 6;

    private static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(3);

    /// <summary>The number of each silo's latest process.</summary>
    private readonly int[] _processOf = [.. Enumerable.Range(0, Silos)];

    private MixedCluster(GridProcesses processes) => Processes = processes;

    public GridProcesses Processes { get; }

    /// <summary>A connection string with the gateways of all silos.</summary>
    public string Gateways => string.Join(',', Enumerable.Range(0, Silos).Select(silo => $"127.0.0.1:{Processes.GatewayPort(silo)}"));

    /// <summary>Starts the silos from one program, and waits until the cluster is healthy.</summary>
    public static async Task<MixedCluster> StartAsync(TemporaryDirectory home, string binary, params string[] more)
    {
        string[] settings =
        [
            "--Clustering:Provider=Embedded", $"--Grid:BootstrapSilos={Silos}", $"--Grid:ShardCount={Shards}", "--Grid:Replicas=2",
            "--Grid:MinInSync=1", $"--Grid:DataDirectory={home.Sub("data")}", $"--Grid:FlushMs={DiskCluster.FlushMs}",
            "--Grid:RebalanceDelayMs=200", .. more,
        ];
        return new MixedCluster(await GridProcesses.StartAsync(home.Sub("grid"), Silos, settings, UntilHealthyAsync, binary));
    }

    /// <summary>Returns a silo's latest process.</summary>
    public ChildProcess Silo(int silo) => Processes.Silo(_processOf[silo]);

    /// <summary>Requests the status through another silo from now on, and returns the process to disrupt.</summary>
    public async Task<ChildProcess> BypassAsync(int silo)
    {
        await Processes.ConnectAsync((silo + 1) % Silos);
        return Silo(silo);
    }

    /// <summary>Stops a silo gracefully and starts it with the given binary, as one step of a rolling upgrade does.</summary>
    public async Task ReplaceAsync(int silo, string binary)
    {
        ChildProcess process = await BypassAsync(silo);
        process.Terminate();
        await StartAgainAsync(silo, binary);
        await UntilRestoredAsync(silo);
    }

    /// <summary>Waits until a silo's process has exited, and starts the given binary with its ports and data directory.</summary>
    public async Task StartAgainAsync(int silo, string binary)
    {
        await Silo(silo).ExitAsync(WaitLimit);
        Processes.Binary = binary;
        _processOf[silo] = Processes.StartSilo(sameAs: silo);
    }

    /// <summary>
    /// Waits until a restarted silo has read its data directory and the cluster is healthy. The other copies would hide a directory that
    /// the silo can't read.
    /// </summary>
    public async Task UntilRestoredAsync(int silo)
    {
        ChildProcess process = Silo(silo);
        await Until.AnswersAsync(
            $"silo {silo} has restored copies from disk",
            () => Task.FromResult(process.HasExited || RestoredCopies().IsMatch(process.Output)),
            () => process.Output + process.Errors);
        Assert.False(process.HasExited, $"Silo {silo} has exited:\n{process.Output}\n{process.Errors}");
        await UntilHealthyAsync();
        Assert.DoesNotContain("is corrupt", process.Output + process.Errors, StringComparison.Ordinal);
    }

    /// <summary>
    /// Waits until every silo votes, and has a copy of each shard and at least one primary. Each version then replicates to each other one.
    /// </summary>
    public Task<ClusterStatus> UntilHealthyAsync() => UntilHealthyAsync(Processes);

    /// <summary>Asserts that the given version of the command finds all copies equal. No client may be writing.</summary>
    public async Task ExpectEqualCopiesAsync(string binary)
    {
        string[] arguments = ["digest", "--json", "--wait", "60", "--gateway", $"127.0.0.1:{Processes.GatewayPort(0)}", "--timeout", "60"];
        await using ChildProcess digest = ChildProcess.Start(binary, arguments, Path.GetDirectoryName(binary)!, GridBinary.Runtime);
        int exitCode = await digest.ExitAsync(WaitLimit);
        CommandOutcome outcome = new CommandOutcome(exitCode, digest.Output, digest.Errors).Expect(0);
        Assert.True(outcome.Json.GetProperty("equal").GetBoolean(), outcome.Output);
    }

    public ValueTask DisposeAsync() => Processes.DisposeAsync();

    private static Task<ClusterStatus> UntilHealthyAsync(GridProcesses processes) =>
        processes.UntilAsync("three silos vote, and each has primaries and a copy of every shard", WaitLimit, IsHealthy);

    private static bool IsHealthy(ClusterStatus status)
    {
        bool allServe = status.Silos.Count == Silos && status.Silos.All(static silo => silo is { Primaries: > 0, Disk.CopiesMissing: 0 });
        bool allVote = status.Records?.Keepers.Count(static voter => voter.State == VoterStates.Votes) == Silos;
        return allServe && allVote && GridProcesses.IsWhole(status, copies: Silos);
    }

    [GeneratedRegex(@"Restored [1-9]\d* copies with [1-9]\d* entries from disk")]
    private static partial Regex RestoredCopies();
}
