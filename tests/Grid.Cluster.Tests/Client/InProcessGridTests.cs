using Grid.Caching;
using Grid.Client;
using Grid.Cluster.Tests.Embedding;
using Grid.Silo;
using Grid.Testing;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Cluster.Tests.Client;

/// <summary>What <see cref="InProcessGrid"/> adds to the contract: the application's clock, isolation and replacing a registration.</summary>
public sealed class InProcessGridTests : IDisposable
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);
    private static readonly TimeSpan Millisecond = TimeSpan.FromMilliseconds(1);

    private readonly FakeTimeProvider _time = new();
    private readonly ServiceProvider _services;

    public InProcessGridTests() => _services = new ServiceCollection()
        .AddSingleton<TimeProvider>(_time)
        .Configure<GridClientOptions>(static client => client.Timeout = Until.Limit)
        .AddGridDistributedCache()
        .AddGridHybridCache()
        .AddGridOutputCache()
        .AddInProcessGrid()
        .BuildServiceProvider();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private IGrid Grid => _services.GetRequiredService<IGrid>();

    private IKeyspace<string, string> Keys => Grid.GetKeyspace<string, string>("keys");

    public void Dispose() => _services.Dispose();

    [Fact]
    public async Task A_small_limit_evicts_in_order_of_use_while_the_clock_is_stopped()
    {
        await Grid.ConfigureKeyspaceAsync("keys", new() { EntriesMax = 3, Eviction = KeyspaceEviction.LeastRecentlyUsed }, Token);
        await Keys.SetAsync("used", "v", cancellationToken: Token);
        for (int i = 0; i < 50; i++)
        {
            await Keys.SetAsync($"{i}", "v", cancellationToken: Token);
            Assert.True((await Keys.GetAsync("used", cancellationToken: Token)).Found);
        }

        Assert.Equal(3, (await Keys.GetStatisticsAsync(cancellationToken: Token)).Entries);
        Assert.True(await Keys.ExistsAsync("48", cancellationToken: Token));
    }

    [Fact]
    public async Task Entries_that_expire_in_any_shard_free_capacity_at_once()
    {
        await Grid.ConfigureKeyspaceAsync("keys", new() { EntriesMax = 1, TimeToLive = Hour }, Token);
        for (int i = 0; i < 10; i++)
        {
            await Keys.SetAsync($"{i}", "v", cancellationToken: Token);
            await Assert.ThrowsAsync<GridOverloadedException>(() => Keys.SetAsync("more", "v", cancellationToken: Token).AsTask());
            _time.Advance(Hour);
        }
    }

    [Fact]
    public async Task Entries_expire_at_the_exact_time_of_the_applications_clock()
    {
        await Keys.SetManyAsync([.. Enumerable.Range(0, 1000).Select(static n => KeyValuePair.Create($"{n}", "v"))], Hour, cancellationToken: Token);
        _time.Advance(Hour - Millisecond);
        Assert.Equal(new GridExpiry(true, _time.Start + Hour, Millisecond), await Keys.GetExpiryAsync("7", cancellationToken: Token));
        _time.Advance(Millisecond);
        Assert.Equal(0, (await Keys.GetStatisticsAsync(cancellationToken: Token)).Entries);
        Assert.False(await Keys.ExistsAsync("7", cancellationToken: Token));
    }

    [Fact]
    public async Task A_watch_reports_an_expiry_without_another_call()
    {
        WatchOptions options = new() { Position = await Keys.GetPositionAsync(cancellationToken: Token) };
        await Keys.SetAsync("k", "v", SetOptions.ExpireAfter(Hour), cancellationToken: Token);
        await using IAsyncEnumerator<GridChange<string, string>> changes = Keys.WatchKeyAsync("k", options, Token).GetAsyncEnumerator(Token);
        Assert.True(await changes.MoveNextAsync());
        Task<bool> next = changes.MoveNextAsync().AsTask();
        _time.Advance(Hour);
        Assert.True(await next.WaitAsync(Until.Limit, Token));
        Assert.Equal(GridChangeKind.Expired, changes.Current.Kind);
    }

    [Fact]
    public async Task Idle_entries_are_removed_by_the_applications_clock()
    {
        await Grid.ConfigureKeyspaceAsync("keys", new KeyspaceSettings { IdleTime = Hour }, Token);
        await Keys.SetManyAsync([new("used", "v"), new("idle", "v")], cancellationToken: Token);
        _time.Advance(Hour * 0.75);
        await Keys.GetAsync("used", cancellationToken: Token);
        _time.Advance(Hour * 0.75);
        Assert.Equal([true, false], (await Keys.GetManyAsync(["used", "idle"], cancellationToken: Token)).Select(static value => value.Found));
    }

    [Fact]
    public async Task Waiting_for_a_lock_times_out_by_the_applications_clock()
    {
        await using HeldLock held = await Grid.GetLock("lock", Hour).AcquireAsync(Token);
        Task<HeldLock?> waiter = Grid.GetLock("lock", Hour).TryAcquireAsync(TimeSpan.FromMinutes(10), Token).AsTask();
        await Until.TrueAsync("the waiter times out", () =>
        {
            _time.Advance(TimeSpan.FromSeconds(30));
            return waiter.IsCompleted;
        });
        Assert.Null(await waiter);
    }

    [Fact]
    public async Task The_distributed_cache_slides_and_expires()
    {
        IDistributedCache cache = _services.GetRequiredService<IDistributedCache>();
        await cache.SetStringAsync("k", "v", new DistributedCacheEntryOptions { SlidingExpiration = Hour }, Token);
        for (int i = 0; i < 3; i++)
        {
            _time.Advance(Hour * 0.75);
            Assert.Equal("v", await cache.GetStringAsync("k", Token));
        }

        _time.Advance(Hour * 1.5);
        Assert.Null(await cache.GetStringAsync("k", Token));
    }

    [Fact]
    public async Task The_hybrid_cache_and_the_output_cache_expire()
    {
        HybridCache hybrid = _services.GetRequiredService<HybridCache>();
        IOutputCacheStore pages = _services.GetRequiredService<IOutputCacheStore>();
        await hybrid.SetAsync("k", "old", new HybridCacheEntryOptions { Expiration = Hour }, cancellationToken: Token);
        await pages.SetAsync("k", [1], ["tag"], Hour, Token);
        _time.Advance(Hour - Millisecond);
        Assert.Equal("old", await hybrid.GetOrCreateAsync("k", static _ => ValueTask.FromResult("new"), cancellationToken: Token));
        Assert.NotNull(await pages.GetAsync("k", Token));
        _time.Advance(Millisecond);
        Assert.Equal("new", await hybrid.GetOrCreateAsync("k", static _ => ValueTask.FromResult("new"), cancellationToken: Token));
        Assert.Null(await pages.GetAsync("k", Token));
    }

    [Fact]
    public async Task Instances_share_nothing_accept_persisted_writes_and_reject_calls_after_disposal()
    {
        await Keys.SetAsync("k", "v", options: new CallOptions { Durability = Durability.Persisted }, cancellationToken: Token);
        IKeyspace<string, string> keys;
        await using (InProcessGrid other = new(configureClient: static client => client.Timeout = Until.Limit))
        {
            keys = other.GetKeyspace<string, string>("keys");
            Assert.False(await keys.ExistsAsync("k", cancellationToken: Token));
        }

        await Assert.ThrowsAsync<ObjectDisposedException>(async () => await keys.GetAsync("k", cancellationToken: Token));
        Assert.True(await Keys.ExistsAsync("k", cancellationToken: Token));
    }

    [Fact]
    public void Invalid_options_are_rejected() =>
        Assert.Throws<OptionsValidationException>(static () => new InProcessGrid(configure: static grid => grid.ShardCount = 0));

    /// <summary>A silo or a client would fail to start with this connection string.</summary>
    [Theory]
    [InlineData("silo")]
    [InlineData("client")]
    public async Task It_replaces_the_applications_registration_and_keeps_its_options(string role)
    {
        using IHost host = EmbeddedHost.Build(
            builder =>
            {
                if (role == "silo")
                    builder.AddGrid().Services.AddHealthChecks().AddGrid();
                else
                    builder.AddGridClient().Services.AddHealthChecks().AddGridClient();
                builder.Services.AddInProcessGrid();
            },
            "ConnectionStrings:grid=not;valid", "Grid:Keyspaces:keys:EntriesMax=1000");
        await host.StartAsync(Token);
        IGrid grid = Assert.IsType<InProcessGrid>(EmbeddedHost.GridOf(host));
        Assert.Equal(role == "silo" ? 1000 : null, (await grid.GetKeyspaceSettingsAsync("keys", Token)).EntriesMax);
        Assert.Equal(HealthStatus.Healthy, (await host.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync(Token)).Status);
        await host.StopAsync(Token);
    }
}
