using System.Collections.Concurrent;
using Grid.Caching;
using Grid.Client;
using Grid.Silo;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Xunit;

namespace Grid.Cluster.Tests.Embedding;

/// <summary>Tests the log of an application whose cache keeps watching a grid that has gone.</summary>
public sealed class QuietCacheTests
{
    private readonly ConcurrentQueue<string> _log = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_silo_starts_and_stops_without_a_message_of_Orleans_about_its_collector_or_the_watch()
    {
        using IHost host = Build(static builder => builder.AddGrid(), "Silo:SiloPort=0", "Silo:GatewayPort=0", "Grid:ShardCount=16");
        host.Services.GetRequiredService<ISiloLifecycle>()
            .Subscribe("call", ServiceLifecycleStage.ApplicationServices, static _ => Task.CompletedTask, _ => CallAsync());
        await host.StartAsync(Token);
        await UseCacheAsync(host, "tea");

        await host.StopAsync(Token);
        await CallAsync();

        // Orleans forwards a call that was already in flight when its grain was deactivated, and can log that one.
        Assert.All(_log.Where(static line => !line.Contains("ForwardCount")), static line =>
            Assert.False(line.Contains("Failed to address message") || line.Contains("ServerGC"), line));

        Task CallAsync() => Assert.ThrowsAnyAsync<GridException>(() => EmbeddedHost.GridOf(host).GetKeyspace<string, string>("carts")
            .GetAsync("a", new CallOptions { Timeout = TimeSpan.FromMilliseconds(500) }, Token).AsTask());
    }

    [Fact]
    public async Task An_outage_logs_each_kind_of_failure_once()
    {
        using IHost silo = await EmbeddedHost.StartSiloAsync("Grid:ShardCount=16");
        using SwitchedGateway gateway = new(EmbeddedHost.GatewayOf(silo));
        gateway.SwitchOn();
        using IHost client = Build(
            static builder => builder.AddGridClient().Services.Configure<GridHybridCacheOptions>(static cache =>
                cache.KeyspaceOptions = new KeyspaceOptions { Timeout = TimeSpan.FromSeconds(1) }),
            $"ConnectionStrings:grid={gateway.Address};discovery=false");
        await client.StartAsync(Token);
        await UseCacheAsync(client, "tea");

        gateway.Dispose();
        await Task.WhenAll(Enumerable.Range(0, 10).Select(key => UseCacheAsync(client, $"{key}")));

        Assert.Single(_log, static line => line.Contains("cache entry") || line.Contains("cache's keyspace"));
        Assert.Equal(_log.Distinct(), _log);
        await silo.StopAsync(Token);
    }

    private static async Task UseCacheAsync(IHost host, string key) => Assert.Equal(
        5,
        await host.Services.GetRequiredService<HybridCache>()
            .GetOrCreateAsync(key, static _ => new ValueTask<int>(5), cancellationToken: Token));

    private IHost Build(Action<HostApplicationBuilder> addGrid, params string[] settings) => EmbeddedHost.Build(
        builder =>
        {
            addGrid(builder);
            builder.Services.AddGridHybridCache();
            builder.Logging.AddProvider(new LineLog(_log)).SetMinimumLevel(LogLevel.Warning);
        },
        settings);
}
