using Grid.Client;
using Grid.Cluster.Tests.LeasedCaches;
using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Upgrades.OldClients;

/// <summary>Runs compiled programs of earlier releases with the current silos and assemblies.</summary>
[Collection(Processes.Name)]
public sealed class OldClientTests
{
    private const int Silos = 3;

    private static readonly TimeSpan RunTime = TimeSpan.FromMinutes(3);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    [Trait(Suite.Name, Suite.Extended)]
    public async Task A_client_of_the_previous_release_works_with_a_new_cluster_and_with_the_latest_features_in_use()
    {
        string program = await Release.Previous.BuildProgramAsync();
        using TemporaryDirectory home = new();
        await using GridProcesses cluster = await StartClusterAsync(home);
        string gateways = string.Join(',', Enumerable.Range(0, Silos).Select(silo => $"127.0.0.1:{cluster.GatewayPort(silo)}"));

        (await RunAsync(program, gateways, "first")).Expect(0);
        await ExpectEntriesAsync(cluster, "first");

        // The current client holds leases on the keys that the old one then writes.
        await cluster.Grid.ConfigureKeyspaceAsync("second", new KeyspaceSettings { LeasedCache = true }, Token);
        IKeyspace<int, string> cached = cluster.Grid.GetKeyspace<int, string>("second");
        for (int key = 0; key < EntryCalls.KeyCount; key++)
            await cached.SetAsync(key, "outdated", cancellationToken: Token);
        for (int key = 0; key < EntryCalls.KeyCount; key++)
            await LeasedCacheTests.UntilCachedAsync(cached, key);

        (await RunAsync(program, gateways, "second")).Expect(0);
        await ExpectEntriesAsync(cluster, "second");
    }

    [Fact]
    [Trait(Suite.Name, Suite.Extended)]
    public async Task A_library_that_was_compiled_against_the_previous_release_runs_with_the_current_assemblies()
    {
        using TemporaryDirectory home = new();
        await using GridProcesses cluster = await StartClusterAsync(home);

        await Release.Previous.RunAsLibraryAsync(cluster.Grid, "library");

        await ExpectEntriesAsync(cluster, "library");
    }

    [Fact]
    [Trait(Suite.Name, Suite.Extended)]
    public async Task A_tool_that_cannot_read_the_current_formats_gets_no_backup()
    {
        string tool = await Release.Outdated.BuildToolAsync();
        using TemporaryDirectory home = new();
        await using GridProcesses cluster = await StartClusterAsync(home);
        string gateway = $"127.0.0.1:{cluster.GatewayPort(0)}";

        CommandOutcome backup = await RunAsync(tool, "backup", home.Sub("backup"), "--gateway", gateway, "--timeout", "60");

        Assert.NotEqual(0, backup.ExitCode);
        Assert.Contains("This grid tool is too old", backup.Errors, StringComparison.Ordinal);
    }

    [Fact]
    [Trait(Suite.Name, Suite.Extended)]
    public async Task The_tool_names_the_version_of_a_silo_that_is_too_old()
    {
        string server = await Release.Outdated.BuildToolAsync();
        using TemporaryDirectory home = new();
        string[] ports = [.. Ports.Free(3).Select(static port => $"{port}")];
        string[] serve = ["serve", "--silo-port", ports[0], "--gateway-port", ports[1], "--http-port", ports[2], "--first", $"127.0.0.1:{ports[0]}"];
        await using ChildProcess silo = ChildProcess.Start(server, serve, home.Sub("grid"), GridBinary.Runtime);

        CommandOutcome status = await RunAsync(GridBinary.Path, "status", "--gateway", $"127.0.0.1:{ports[1]}", "--timeout", "60");

        Assert.Contains($"a silo runs Grid {Release.Outdated.Version}", status.Expect(1).Errors, StringComparison.Ordinal);
    }

    private static Task<GridProcesses> StartClusterAsync(TemporaryDirectory home)
    {
        string[] settings = ["--Grid:ShardCount=6", "--Grid:Replicas=2", $"--Grid:DataDirectory={home.Sub("data")}", GridProcesses.NoFreezes];
        return GridProcesses.StartAsync(
            home.Sub("grid"),
            Silos,
            settings,
            static cluster => cluster.UntilAsync("each silo has every shard", RunTime, static status => GridProcesses.IsWhole(status, Silos)));
    }

    private static async Task ExpectEntriesAsync(GridProcesses cluster, string name)
    {
        IKeyspace<int, string> entries = cluster.Grid.GetKeyspace<int, string>(name);
        for (int key = 0; key < EntryCalls.KeyCount; key++)
            Assert.Equal($"value {key}", (await entries.GetAsync(key, cancellationToken: Token)).Value);
    }

    private static async Task<CommandOutcome> RunAsync(string program, params string[] arguments)
    {
        await using ChildProcess process = ChildProcess.Start(program, arguments, Path.GetDirectoryName(program)!, GridBinary.Runtime);
        return new CommandOutcome(await process.ExitAsync(RunTime), process.Output, process.Errors);
    }
}
