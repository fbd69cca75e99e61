using System.Text.Json;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Server;
using Grid.Formats.Mutations;
using Grid.Server.Restores;
using Xunit;

namespace Grid.Cluster.Tests.Backups;

/// <summary>Tests restores of the shared silo's backups into other clusters.</summary>
[Collection(FewProcesses.Name)]
public sealed class NewClusterRestoreTests(OneSilo shared) : IDisposable
{
    private const string Accounts = "restored-accounts";

    private readonly TemporaryDirectory _home = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private string Backups => _home.Sub("backups");

    public void Dispose() => _home.Dispose();

    [Fact]
    public async Task The_first_restore_resumes_with_its_own_data_and_is_never_repeated()
    {
        GridProcesses source = await shared.StartedAsync();
        foreach (string balance in (string[])["100", "200"])
        {
            await AccountsOf(source).SetAsync("balance", balance, cancellationToken: Token);
            (await source.RunAsync("backup", Backups)).Expect(0);
        }

        await using GridProcesses target = await StartAsync("target");
        IInitialRestoreGrain state = target.Grains.GetGrain<IInitialRestoreGrain>(0);
        Assert.Equal(InitialRestoreStates.Pending, await state.GetInitialRestoreAsync());
        await CloseAsync(target, minEpoch: 0);
        await state.StartInitialRestoreAsync(new StartedRestore(Backups, Backup: 1, At: null).ToJson());
        string[] restore = ["restore", Backups, "-k", Accounts, "--overwrite"];
        (await target.RunAsync([.. restore, "--once"])).Expect(0);
        Assert.Equal("100", (await ReadAsync(target)).Value);

        await AccountsOf(target).SetAsync("balance", "250", cancellationToken: Token);
        (await target.RunAsync([.. restore, "--once"])).Expect(0);
        (await target.RunAsync("restore", _home.Sub("vanished"), "--once")).Expect(0);
        GridEntry<string> kept = await ReadAsync(target);
        Assert.Equal("250", kept.Value);

        // Here, the command ended after it had opened the keyspaces.
        await using GridProcesses second = await StartAsync("second");
        await second.Grains.GetGrain<IInitialRestoreGrain>(0).StartInitialRestoreAsync(new StartedRestore(Backups, 1, null).ToJson());
        (await second.RunAsync([.. restore, "--once"])).Expect(0);
        Assert.False((await ReadAsync(second)).Found);

        (await second.RunAsync([.. restore, "--backup", "1"])).Expect(0);
        Assert.True(EntryVersion.Epoch((await ReadAsync(second)).Version) > EntryVersion.Epoch(kept.Version) + 500);
        await ExpectExactVersionsAsync(second);
        await ExpectEpochWarningsAsync(second);
    }

    [Fact]
    public async Task A_small_cache_evicts_and_refuses_the_entries_that_it_cannot_evict_before_it_closes()
    {
        GridProcesses source = await shared.StartedAsync();
        IKeyspace<string, string> pages = source.Grid.GetKeyspace<string, string>("restored-pages");
        string page = new('v', 10_000);
        await Parallel.ForAsync(0, 4000, Token, async (key, token) => await pages.SetAsync($"{key}", page, cancellationToken: token));
        (await source.RunAsync("backup", Backups)).Expect(0);
        await pages.ClearAsync(cancellationToken: Token);
        await using GridProcesses cache = await StartAsync(
            "cache", "--Grid:Profile=Cache", "--Grid:MemoryMax=32MiB", "--Grid:Keyspaces:lasting:Eviction=None");

        CommandOutcome refused = await cache.RunAsync("restore", Backups, "-k", pages.Name, "-m", $"{pages.Name}=lasting");
        Assert.Contains("cannot evict (lasting)", refused.Expect(4).Errors);
        await cache.Grid.GetKeyspace("lasting").SetAsync("key"u8, "value"u8, cancellationToken: Token);

        CommandOutcome restored = await cache.RunAsync("restore", Backups, "-k", pages.Name, "-m", $"{pages.Name}={Accounts}", "--json");
        Assert.InRange(restored.Expect(0).Json.GetProperty("evicted").GetInt32(), 500, 3900);
        await AccountsOf(cache).SetAsync("balance", "1", cancellationToken: Token);
        Assert.Equal(InitialRestoreStates.Done, await cache.Grains.GetGrain<IInitialRestoreGrain>(0).GetInitialRestoreAsync());
    }

    [Fact]
    public async Task An_overwrite_is_refused_before_it_closes_if_its_entries_cannot_fit_beside_the_others()
    {
        await using GridProcesses silo = await StartAsync("full", "--Grid:MemoryMax=32MiB");
        IKeyspace<string, string> pages = silo.Grid.GetKeyspace<string, string>("pages");
        await FillAsync("old");
        (await silo.RunAsync("backup", Backups)).Expect(0);
        (await silo.RunAsync("restore", Backups, "--overwrite")).Expect(0);

        await pages.ClearAsync(cancellationToken: Token);
        await FillAsync("new");
        Assert.Contains("cannot evict (pages)", (await silo.RunAsync("restore", Backups, "--overwrite")).Expect(4).Errors);
        Assert.True(await pages.DeleteAsync("new-0", cancellationToken: Token));

        Task FillAsync(string prefix) => Parallel.ForAsync(0, 1800, Token, async (key, token) =>
            await pages.SetAsync($"{prefix}-{key}", new string('v', 10_000), cancellationToken: token));
    }

    private static IKeyspace<string, string> AccountsOf(GridProcesses cluster) => cluster.Grid.GetKeyspace<string, string>(Accounts);

    private static ValueTask<GridEntry<string>> ReadAsync(GridProcesses cluster) =>
        AccountsOf(cluster).GetEntryAsync("balance", default, Token);

    private static async Task ExpectExactVersionsAsync(GridProcesses cluster)
    {
        JsonElement read = (await cluster.RunAsync("get", "balance", "-k", Accounts, "--json")).Expect(0).Json;
        Assert.True(read.GetProperty("version").GetUInt64() > 1UL << 53);
        string version = read.GetProperty("versionText").GetString()!;
        JsonElement set = (await cluster.RunAsync("set", "balance", "1", "-k", Accounts, "--if-version", version, "--json")).Expect(0).Json;
        Assert.Equal($"{(await ReadAsync(cluster)).Version}", set.GetProperty("versionText").GetString());
    }

    private async Task ExpectEpochWarningsAsync(GridProcesses cluster)
    {
        Assert.DoesNotContain((await cluster.StatusAsync()).ResourceWarnings!, static warning => warning.Check == "epochs.full");
        await CloseAsync(cluster, minEpoch: 850_000);
        Assert.Contains("epochs.full", (await cluster.RunAsync("doctor", "--json")).Output);
        await Until.TrueAsync("the silo warns", () => cluster.Silo(0).Output.Contains("of 1048575 epochs", StringComparison.Ordinal));
        using HttpClient http = new();
        string metrics = await http.GetStringAsync(new Uri($"http://127.0.0.1:{cluster.HttpPort(0)}/metrics"), Token);
        Assert.Matches("""grid_silo_utilization\{.*grid_resource="epochs".*\} 0\.81""", metrics);
    }

    private Task<RestoreRunInfo> CloseAsync(GridProcesses cluster, long minEpoch) => cluster.Grains.GetGrain<IRestoreGrain>(0)
        .BeginRestoreAsync(new RestoreRequest(Backups, [Accounts], RestoreMode.Overwrite, minEpoch, Lineages: [], "the same command"));

    private Task<GridProcesses> StartAsync(string name, params string[] settings) => GridProcesses.StartAsync(
        _home.Sub(name),
        1,
        ["--Grid:ShardCount=2", "--Grid:Replicas=0", .. settings],
        static cluster => cluster.UntilAsync("every shard has a primary", Until.Limit, static status => GridProcesses.IsWhole(status, 1)));
}
