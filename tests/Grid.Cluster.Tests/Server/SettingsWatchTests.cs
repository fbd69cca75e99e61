using System.Collections.Concurrent;
using System.Globalization;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Embedding;
using Grid.Server.Configuration;
using Grid.Server.Serving;
using Grid.Silo;
using Grid.Testing;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Cluster.Tests.Server;

/// <summary>Tests editing the configuration file while the binary runs.</summary>
[Collection(FewProcesses.Name)]
public sealed class SettingsWatchTests
{
    private static readonly TimeSpan WaitLimit = Until.Limit;

    [Fact]
    public async Task A_valid_change_applies_at_once_and_an_invalid_one_is_reported_and_changes_nothing()
    {
        using TemporaryDirectory home = new();
        string directory = home.Sub("grid"), file = Path.Combine(directory, "silo.json");
        Edit(file, """{ "Grid": { "Compression": "Lz4", "SyncWindowMs": 50 } }""");
        await using GridProcesses cluster = await GridProcesses.StartAsync(directory, 2, "--Grid:ShardCount=2", "--Grid:BootstrapSilos=2", "--Grid:Rebalance=false", GridProcesses.NoFreezes);
        await UntilLinksAreAsync(cluster, "lz4");

        Edit(file, """{ "Grid": { "Compression": "None", "SyncWindowMs": 60 } }""");
        await UntilLinksAreAsync(cluster, "plain");
        await UntilLoggedAsync(cluster, "changed: applied the Grid section", times: 1);

        Edit(file, """{ "Grid": { "Compression": "Zip", "SyncWindowMs": 70 } }""");
        await UntilLoggedAsync(cluster, "changed, but was not applied: Grid:Compression is 'Zip'", times: 1);
        await UntilLinksAreAsync(cluster, "plain");

        Edit(file, """{ "Grid": { "Compression": "Lz4", "SyncWindowMs": 80 } }""");
        await UntilLinksAreAsync(cluster, "lz4");
        await UntilLoggedAsync(cluster, "changed: applied the Grid section", times: 2);
    }

    /// <summary>Runs without a silo, on a clock that polls the file a hundred times a second.</summary>
    [Fact]
    public async Task File_errors_are_reported_and_the_settings_are_kept()
    {
        using TemporaryDirectory home = new();
        string file = Path.Combine(home.Sub("grid"), "silo.json");
        Edit(file, """{ "Grid": { "Compression": "None", "SyncWindowMs": 60 } }""");
        ServerSettings settings = ServerSettings.Read(ServerConfiguration.Load(file, new Dictionary<string, string?> { ["Grid:BootstrapSilos"] = "2" }));
        GridSettings grid = new(Options.Create(settings.Grid));
        ConcurrentQueue<string> log = new();
        using ILoggerFactory loggers = LoggerFactory.Create(logging => logging.AddProvider(new LineLog(log)));
        AdjustedTime time = new(TimeProvider.System) { MapDelay = static delay => delay / 100 };
        using SettingsWatch watch = new(settings, grid, time, loggers.CreateLogger<SettingsWatch>());
        await watch.StartAsync(TestContext.Current.CancellationToken);
        await Until.OverAsync("the file is looked at", time.FirstTimer);

        await ExpectAsync("""{ "Grid": { "Compression": "Lz4", """, $"changed, but was not applied: {file} cannot be read: ");
        await ExpectAsync("""{ "Grid": { "Compression": "Zip", "SyncWindowMs": 70 } }""", "changed, but was not applied: Grid:Compression is 'Zip'");
        await ExpectAsync("""{ "Grid": { "Compression": "Lz4", "SyncWindowMs": 70000 } }""", "changed, but was not applied: Grid:SyncWindowMs is 70000");
        await ExpectAsync("""{ "Grid": { "Compression": "Lz4", "BootstrapSilos": 2, "LeaseMs": 900, "RecordStorage": "other" } }""", "changed, but was not applied: Grid:RecordStorage cannot be changed");
        await ExpectAsync(null, "changed, but was not applied: the file no longer exists. The silo keeps its current settings");
        await ExpectAsync("null", "it contains null instead of an object with sections");
        await watch.StopAsync(TestContext.Current.CancellationToken);

        async Task ExpectAsync(string? content, string printed)
        {
            GridOptions before = grid.Current;
            if (content is null)
                File.Delete(file);
            else
                Edit(file, content);
            await Until.TrueAsync(() => log.Any(line => line.Contains(printed, StringComparison.Ordinal)), () => $"'{printed}' is not said, but {string.Join('\n', log)}");
            Assert.Same(before, grid.Current);
        }
    }

    /// <summary>Replaces the file atomically, as editors and mounted ConfigMaps do.</summary>
    private static void Edit(string file, string content)
    {
        string sibling = $"{file}.{content.Length.ToString(CultureInfo.InvariantCulture)}.new";
        File.WriteAllText(sibling, content);
        File.Move(sibling, file, overwrite: true);
    }

    private static string[] Codecs(ClusterStatus status) => [.. status.Shards.SelectMany(shard => shard.Links.Where(link => link.Phase == "Online").Select(link => link.Codec))];

    private static Task<ClusterStatus> UntilLinksAreAsync(GridProcesses cluster, string codec) =>
        cluster.UntilAsync($"both links are {codec}", WaitLimit, status => GridProcesses.IsWhole(status, copies: 2) && Codecs(status).SequenceEqual([codec, codec]));

    private static async Task UntilLoggedAsync(GridProcesses cluster, string text, int times)
    {
        for (int silo = 0; silo < 2; silo++)
        {
            ChildProcess process = cluster.Silo(silo);
            await Until.TrueAsync(() => (process.Output + process.Errors).Split(text).Length > times, () => $"silo {silo} has not said '{text}' {times} time(s):\n{process.Output}{process.Errors}");
        }
    }
}
