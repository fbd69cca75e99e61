using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Threading.RateLimiting;
using Grid.Caching;
using Grid.Client;
using Grid.Client.Keyspaces;
using Grid.Client.Pipelines;
using Grid.Cluster.Tests.Embedding;
using Grid.FusionCache;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Xunit;
using ZiggyCreatures.Caching.Fusion;

namespace Grid.Cluster.Tests.Caching;

/// <summary>Tests an application whose client is <see cref="GridClientOptions.Optional"/>.</summary>
public sealed class OptionalGridTests(EmbeddedSilo silo) : IClassFixture<EmbeddedSilo>, IDisposable
{
    private readonly SwitchedGateway _gateway = new(EmbeddedHost.GatewayOf(silo.Host));
    private readonly ConcurrentQueue<string> _log = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose() => _gateway.Dispose();

    [Fact]
    public async Task Without_the_grid_caches_use_their_factories_and_everything_else_fails_fast()
    {
        using IHost app = await StartAsync();
        IGrid grid = EmbeddedHost.GridOf(app);
        HybridCache hybrid = app.Services.GetRequiredService<HybridCache>();
        IFusionCache fusion = app.Services.GetRequiredService<IFusionCache>();
        IDistributedCache distributed = app.Services.GetRequiredService<IDistributedCache>();
        IOutputCacheStore pages = app.Services.GetRequiredService<IOutputCacheStore>();
        GridRateLimiterOptions limit = GridRateLimiterOptions.FixedWindow(1, TimeSpan.FromHours(1)) with { AllowWhenUnavailable = true };
        await using GridRateLimiter limiter = new(grid.GetKeyspace("limits"), "key", limit);

        Assert.Equal(1, await hybrid.GetOrCreateAsync("key", static _ => ValueTask.FromResult(1), cancellationToken: Token));
        Assert.Equal(2, await fusion.GetOrSetAsync<int>("key", static _ => Task.FromResult(2), token: Token));
        await pages.SetAsync("page", [1], ["tag"], TimeSpan.FromHours(1), Token);
        Assert.Null(await pages.GetAsync("page", Token));
        await distributed.RefreshAsync("session", Token);
        using RateLimitLease lease = await limiter.AcquireAsync(1, Token);
        Assert.True(lease.IsAcquired);
        HealthReport health = await app.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync(Token);
        Assert.Equal(HealthStatus.Degraded, health.Status);
        Assert.Contains("The client is reconnecting", health.Entries["grid-client"].Description, StringComparison.Ordinal);

        Func<Task>[] rejected =
        [
            () => hybrid.SetAsync("key", 1).AsTask(),
            () => hybrid.RemoveAsync("key").AsTask(),
            () => hybrid.RemoveByTagAsync("tag").AsTask(),
            () => pages.EvictByTagAsync("tag", default).AsTask(),
            () => distributed.GetAsync("session"),
            () => distributed.SetAsync("session", [1]),
            () => distributed.RemoveAsync("session"),
            () => grid.GetLock("lock").TryAcquireAsync(TimeSpan.Zero).AsTask(),
            () => grid.GetLock("lock").AcquireAsync().AsTask(),
            () => grid.GetTopic<int>("topic").PublishAsync(1).AsTask(),
            () => grid.GetKeyspaceSettingsAsync("any").AsTask(),
        ];
        foreach (Func<Task> call in rejected)
            Assert.True(OutageTracker.IsRejection(await Assert.ThrowsAsync<GridUnavailableException>(call)));
        Assert.Single(_log, static line => line.StartsWith("The grid is unavailable", StringComparison.Ordinal));
        Assert.DoesNotContain(_log, static line => line.StartsWith("Failed to read or write cache entry", StringComparison.Ordinal));
        await app.StopAsync(Token);
    }

    [Fact]
    public async Task Data_Protection_waits_for_the_stored_key_ring_and_the_caches_recover()
    {
        using IHost earlier = await StartAsync(EmbeddedHost.GatewayOf(silo.Host).ToString(), isOptional: false);
        string cookie = ProtectorOf(earlier).Protect("ada");
        await earlier.Services.GetRequiredService<HybridCache>().SetAsync("shared", "stored", cancellationToken: Token);
        using IHost app = await StartAsync();
        HybridCache hybrid = app.Services.GetRequiredService<HybridCache>();
        Assert.Throws<CryptographicException>(() => ProtectorOf(app).Protect("ada"));
        Assert.Equal("created", await ReadAsync());

        _gateway.SwitchOn();

        await Until.AnswersAsync("the cache reads the grid", async () => await ReadAsync() == "stored");
        await EmbeddedHost.GridOf(app).WaitUntilReadyAsync(Until.Limit, Token);
        Assert.Equal("ada", ProtectorOf(app).Unprotect(cookie));
        Assert.Single(earlier.Services.GetRequiredService<IKeyManager>().GetAllKeys());
        await Task.WhenAll(app.StopAsync(Token), earlier.StopAsync(Token));

        ValueTask<string> ReadAsync() => hybrid.GetOrCreateAsync("shared", static _ => ValueTask.FromResult("created"));
    }

    [Fact]
    public async Task A_removed_tag_invalidates_a_value_that_was_created_during_the_outage()
    {
        using IHost app = await StartAsync(EmbeddedHost.GatewayOf(silo.Host).ToString());
        HybridCache hybrid = app.Services.GetRequiredService<HybridCache>();
        await EmbeddedHost.GridOf(app).WaitUntilReadyAsync(Until.Limit, Token);
        await hybrid.SetAsync("watched", 0, cancellationToken: Token);
        OutageTracker outages = Keyspace.OutagesOf(EmbeddedHost.GridOf(app).GetKeyspace("any"))!;

        // The watch keeps running, so only the tag can invalidate the value. Retry if a probe ends the outage before the read.
        string key = "";
        await Until.AnswersAsync("a value is created without the grid", async () =>
        {
            key = Guid.NewGuid().ToString();
            outages.MarkDown(shard: null, "The test has declared an outage.");
            await ReadAsync("old");
            await EmbeddedHost.GridOf(app).WaitUntilReadyAsync(Until.Limit, Token);
            return await EmbeddedHost.GridOf(silo.Host).GetKeyspace<string, byte[]>("hybrid-cache").GetAsync("k" + key) is { Found: false };
        });
        await hybrid.RemoveByTagAsync("prices", Token);

        Assert.Equal("new", await ReadAsync("new"));
        await app.StopAsync(Token);

        ValueTask<string> ReadAsync(string value) => hybrid.GetOrCreateAsync(key, _ => ValueTask.FromResult(value), tags: ["prices"]);
    }

    [Fact]
    public async Task A_refusal_after_the_start_is_logged_and_retried()
    {
        _gateway.Target = new(_gateway.Target.Address, EmbeddedHost.EndpointsOf(silo.Host).SiloPort);
        using IHost app = await StartAsync();
        _gateway.SwitchOn();
        await Until.TrueAsync("the refusal is logged", () => _log.Any(static line => line.Contains("gateway port", StringComparison.Ordinal)));

        _gateway.Target = EmbeddedHost.GatewayOf(silo.Host);

        await EmbeddedHost.GridOf(app).WaitUntilReadyAsync(Until.Limit, Token);
        await app.StopAsync(Token);
    }

    [Fact]
    public async Task A_refusal_at_the_start_still_fails_it()
    {
        string siloPort = $"{_gateway.Target.Address}:{EmbeddedHost.EndpointsOf(silo.Host).SiloPort}";
        GridException refusal = await Assert.ThrowsAnyAsync<GridException>(() => StartAsync(siloPort));
        Assert.Contains("gateway port", refusal.Message, StringComparison.Ordinal);
    }

    private static IDataProtector ProtectorOf(IHost host) => host.Services.GetDataProtector("cookies");

    /// <summary>The timeouts stay at two minutes, so a call that waits for the grid cannot pass for a rejected one.</summary>
    private async Task<IHost> StartAsync(string? address = null, bool isOptional = true)
    {
        IHost host = EmbeddedHost.Build(
            builder =>
            {
                builder.Logging.AddProvider(new LineLog(_log));
                builder.AddGridClient(client => client.Optional = isOptional);
                builder.Services.AddGridDistributedCache().AddGridOutputCache().AddGridHybridCache();
                builder.Services.AddHealthChecks().AddGridClient();
                builder.Services.AddDataProtection().PersistKeysToGrid().SetApplicationName("shop");
                builder.Services.AddFusionCache().WithSerializer(new FusionCacheTests.JsonForm()).WithRegisteredDistributedCache()
                    .WithGridBackplane().WithGridDistributedLocker();
            },
            $"ConnectionStrings:grid={address ?? _gateway.Address.ToString()};cluster=shop");
        try
        {
            await host.StartAsync();
            return host;
        }
        catch
        {
            host.Dispose();
            throw;
        }
    }
}
