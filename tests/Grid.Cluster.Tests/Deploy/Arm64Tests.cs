using Grid.Client;
using Grid.Cluster.Tests.Server;
using Grid.Server;
using Xunit;

namespace Grid.Cluster.Tests.Deploy;

/// <summary>Reads this machine's data on emulated Arm64, where checksums and compression use other instructions.</summary>
[Collection(FewProcesses.Name)]
public sealed class Arm64Tests : IDisposable
{
    private const string Keyspace = "portable";
    private const int Entries = 321;

    private static readonly TimeSpan EmulationTime = TimeSpan.FromMinutes(8);

    private readonly TemporaryDirectory _home = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose() => _home.Dispose();

    [Fact]
    public async Task A_backup_is_read_completely()
    {
        string[] grid = Arm64Emulator.Prepare(_home.Sub("arm64"));
        await using GridProcesses cluster = await StartWithDataAsync();
        (await cluster.RunAsync("backup", _home.Sub("backups"))).Expect(ExitCode.Done);

        await using ChildProcess check = ChildProcess.Start(grid[0], [.. grid[1..], "restore", "backups", "--check"], _home.Sub("."));

        Assert.True(await check.ExitAsync(EmulationTime) == ExitCode.Done, check.Errors);
        Assert.Contains($"{Entries} entries", check.Output);
    }

    [Fact]
    [Trait(Suite.Name, Suite.Extended)]
    public async Task A_silo_recovers_the_data_directory_after_a_crash()
    {
        string[] grid = Arm64Emulator.Prepare(_home.Sub("arm64"));
        await using GridProcesses cluster = await StartWithDataAsync();
        cluster.Silo(0).Kill();
        await cluster.Silo(0).ExitAsync(Until.Limit);

        cluster.Within = grid[..^1];
        cluster.Binary = grid[^1];
        ChildProcess silo = cluster.Silo(cluster.StartSilo(sameAs: 0));
        await Until.OverAsync("the emulated silo starts", WaitForBannerAsync(silo), EmulationTime);

        await cluster.ConnectAsync(0);
        IKeyspace<int, string> entries = cluster.Grid.GetKeyspace<int, string>(Keyspace);
        try
        {
            for (int key = 0; key < Entries; key++)
                Assert.Equal(ValueOf(key), (await entries.GetAsync(key, cancellationToken: Token)).Value);
        }
        catch (GridException failure)
        {
            Assert.Fail($"{failure}\n{cluster.DescribeSilos()}");
        }
    }

    private Task<GridProcesses> StartWithDataAsync() =>
        GridProcesses.StartAsync(_home.Sub("silo"), 1, ["--Grid:ShardCount=2", "--Grid:Replicas=0", "--Grid:DataDirectory=data"], FillAsync);

    private static string ValueOf(int key) => string.Join(" and ", Enumerable.Range(key, key + 1));

    private static async Task FillAsync(GridProcesses cluster)
    {
        await cluster.UntilAsync("every shard has a primary", Until.Limit, static status => GridProcesses.IsWhole(status, copies: 1));
        KeyspaceOptions options = new() { Durability = Durability.Persisted };
        IKeyspace<int, string> entries = cluster.Grid.GetKeyspace<int, string>(Keyspace, options);
        await Task.WhenAll(Enumerable.Range(0, Entries)
            .Select(async key => await entries.SetAsync(key, ValueOf(key), cancellationToken: Token)));
    }

    private static async Task WaitForBannerAsync(ChildProcess silo)
    {
        while (!silo.Output.Contains(" is up: ", StringComparison.Ordinal))
        {
            Assert.False(silo.HasExited, silo.Output + silo.Errors);
            await Task.Delay(TimeSpan.FromSeconds(1), Token);
        }
    }
}
