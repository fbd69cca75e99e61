using Grid.Caching;
using Grid.Caching.Hybrid;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Resp;
using Grid.Cluster.Tests.Server;
using Grid.Harness.Chaos.Holders;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.LeasedCaches;

/// <summary>Tests the Redis port of a sidecar, <c>HybridCache</c> and a short tool as the holders of one silo process.</summary>
[Collection(Processes.Name)]
public sealed class HolderKindTests
{
    private const int Rounds = 24;
    private const string Database = "default";
    private const string Hybrid = "hybrid-cache";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_sidecar_and_a_hybrid_cache_are_never_stale_and_a_tool_returns_its_leases()
    {
        using TemporaryDirectory home = new();
        string[] settings =
        [
            "--Grid:ShardCount=2", GridProcesses.NoFreezes, $"--Grid:Keyspaces:{Database}:LeasedCache=true",
            $"--Grid:Keyspaces:{CacheClient.Keyspace}:LeasedCache=true",
        ];
        await using GridProcesses cluster = await GridProcesses.StartAsync(home.Sub("grid"), silos: 1, settings);
        int port = Ports.Free(1)[0];
        ChildProcess sidecar = cluster.Silo(cluster.StartSilo(more: ["--Grid:HoldsData=false", $"--Grid:RespPort={port}"]));
        string connection = $"ConnectionStrings:grid=127.0.0.1:{cluster.GatewayPort(0)}";

        await CheckHybridCacheAsync(cluster, connection);
        await CheckToolAsync(cluster, connection, home.Sub("tool"));
        await CheckSidecarAsync(cluster, sidecar, port);
    }

    private static async Task CheckHybridCacheAsync(GridProcesses cluster, string connection)
    {
        using IHost one = BuildApplication(), two = BuildApplication();
        await Task.WhenAll(one.StartAsync(Token), two.StartAsync(Token));
        HybridCache writer = one.Services.GetRequiredService<HybridCache>(), reader = two.Services.GetRequiredService<HybridCache>();
        int row = 0;

        // The caches begin with the change feed, and then notice the setting.
        await ReadAsync("first");
        await cluster.Grid.ConfigureKeyspaceAsync(Hybrid, new KeyspaceSettings { LeasedCache = true }, Token);
        await Until.TrueAsync("both caches use leases", () => ((GridHybridCache)writer).IsLeased && ((GridHybridCache)reader).IsLeased);
        for (int round = 0; round < Rounds; round++)
        {
            // A key that is written more than once a second isn't cached.
            string key = $"{round}";
            await Until.AnswersAsync($"the entry {key} is a hit", () => IsHitAsync(key));
            row++;
            await ((round % 3) switch
            {
                _ when round == Rounds - 1 => writer.RemoveByTagAsync("*", Token),
                0 => writer.SetAsync(key, row, cancellationToken: Token),
                1 => writer.RemoveAsync(key, Token),
                _ => writer.RemoveByTagAsync(key, Token),
            });
            Assert.Equal(row, await ReadAsync(key));
        }

        // A forced load must not store the row that it has read before a removal.
        HybridCacheEntryOptions forced = new() { Flags = HybridCacheEntryFlags.DisableDistributedCacheRead };
        await reader.GetOrCreateAsync("forced", ReadBeforeChangeAsync, forced, cancellationToken: Token);
        Assert.Equal(row, await ReadAsync("forced"));

        await cluster.Grid.ConfigureKeyspaceAsync(Hybrid, null, Token);
        await Until.TrueAsync("the reader watches again", () => !((GridHybridCache)reader).IsLeased);
        await Until.AnswersAsync("the first level works again", () => IsHitAsync("last"));
        await Task.WhenAll(one.StopAsync(Token), two.StopAsync(Token));

        IHost BuildApplication() => EmbeddedHost.Build(static builder => builder.AddGridClient().Services.AddGridHybridCache(), connection);

        ValueTask<int> ReadAsync(string key) =>
            reader.GetOrCreateAsync(key, _ => new ValueTask<int>(row), tags: [key], cancellationToken: Token);

        async ValueTask<int> ReadBeforeChangeAsync(CancellationToken token)
        {
            int read = row++;
            await writer.RemoveAsync("forced", token);
            return read;
        }

        async Task<bool> IsHitAsync(string key)
        {
            await ReadAsync(key);
            ValueTask<int> read = ReadAsync(key);
            bool isHit = read.IsCompleted;
            await read;
            return isHit;
        }
    }

    /// <summary>Without the final request, the primary would keep the tool's session for nine seconds.</summary>
    private static async Task CheckToolAsync(GridProcesses cluster, string connection, string folder)
    {
        await using ChildProcess tool = ChildProcess.Start(GridBinary.Harness, [CacheClient.Command, "exit", connection], folder);
        Assert.Equal(0, await tool.ExitAsync(Until.Limit));
        await cluster.Grid.GetKeyspace<string, string>(CacheClient.Keyspace).SetAsync("0", "new", cancellationToken: Token);
        LeasedCacheStatus status = await StatusOfAsync(cluster, CacheClient.Keyspace);
        Assert.Empty(status.Holders);
        Assert.Null(status.LastBarred);
    }

    private static async Task CheckSidecarAsync(GridProcesses cluster, ChildProcess sidecar, int port)
    {
        await cluster.UntilAsync("the sidecar has joined", Until.Limit, static status => status.Silos.Count == 2);
        await Until.TrueAsync("the sidecar listens", () => sidecar.Output.Contains("Listening for Redis", StringComparison.Ordinal));
        using RespClient redis = await RespClient.ConnectAsync(port);
        IKeyspace<string, string> writer = cluster.Grid.GetKeyspace<string, string>(Database);
        string[] gets = [.. Enumerable.Range(0, Rounds).Select(static key => $"GET {key}")];
        await Until.AnswersAsync("the port has hits", async () =>
        {
            await redis.CallAsync(gets);
            return (await StatusOfAsync(cluster, Database)).Hits > 2 * Rounds;
        });
        Assert.Equal([$"{Environment.MachineName}:{sidecar.Id}"], (await StatusOfAsync(cluster, Database)).Holders);
        for (int key = 2; key < Rounds; key++)
        {
            await writer.SetAsync($"{key}", "new", cancellationToken: Token);
            Assert.Equal("new", await redis.CallAsync(gets[key]));
        }

        Assert.Equal("nil;OK;own", await redis.CallAsync("GET 1", "SET 1 own", "GET 1"));

        // The get is the first thing that the frozen sidecar finds, possibly before the invalidation.
        sidecar.Freeze();
        await writer.SetAsync("0", "new", cancellationToken: Token);
        await redis.SendAsync("GET 0");
        sidecar.Thaw();
        Assert.Equal("new", await redis.ReadAsync());
    }

    private static async Task<LeasedCacheStatus> StatusOfAsync(GridProcesses cluster, string keyspace) =>
        (await cluster.StatusAsync()).Limited!.Single(limited => limited.Name == keyspace).LeasedCache!;
}
