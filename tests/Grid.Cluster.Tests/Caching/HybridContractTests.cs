using System.ComponentModel;
using System.Diagnostics;
using System.Net.Sockets;
using Grid.Caching;
using Grid.Client;
using Grid.Cluster.Tests.Embedding;
using Grid.Testing;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Xunit;

namespace Grid.Cluster.Tests.Caching;

/// <summary>
/// Applies the cases of .NET's own <c>HybridCache</c> tests to Grid's implementation: cache levels, concurrent callers, types, and a
/// failing second level.
/// </summary>
public sealed class HybridContractTests(EmbeddedSilo silo) : IClassFixture<EmbeddedSilo>
{
    private static readonly HybridCacheEntryOptions OnlyGrid = new() { Flags = HybridCacheEntryFlags.DisableLocalCache };
    private static readonly HybridCacheEntryOptions Fresh = new() { Flags = HybridCacheEntryFlags.DisableLocalCacheRead | HybridCacheEntryFlags.DisableDistributedCacheRead };

    private int _made;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_value_is_created_once_and_again_after_a_removal_or_on_request()
    {
        using ServiceProvider services = Application("levels");
        HybridCache cache = services.GetRequiredService<HybridCache>();
        Assert.Equal("1", await MakeAsync(cache));
        Assert.Equal("1", await MakeAsync(cache));
        Assert.Equal("1", await MakeAsync(cache, OnlyGrid));
        await cache.RemoveAsync(["other"], Token);
        await cache.RemoveByTagAsync("tag", Token);
        Assert.Equal("1", await MakeAsync(cache));
        await cache.RemoveAsync(["k", "other"], Token);
        Assert.Equal("2", await MakeAsync(cache));
        Assert.Equal("3", await MakeAsync(cache, Fresh));
        Assert.Equal("3", await MakeAsync(cache, OnlyGrid));
        await cache.RemoveByTagAsync("*", Token);
        Assert.Equal("4", await MakeAsync(cache));
        await cache.SetAsync("k", "set", cancellationToken: Token);
        Assert.Equal("set", await MakeAsync(cache));
        Assert.Null(await MakeAsync(cache, new() { Flags = HybridCacheEntryFlags.DisableUnderlyingData }, "never made"));
    }

    [Fact]
    public async Task An_entry_that_expires_locally_first_is_read_from_the_grid_and_then_recreated()
    {
        using ServiceProvider services = Application("lifetimes");
        HybridCache cache = services.GetRequiredService<HybridCache>();
        HybridCacheEntryOptions brief = new() { Expiration = TimeSpan.FromSeconds(2), LocalCacheExpiration = TimeSpan.FromMilliseconds(1) };
        long began = Stopwatch.GetTimestamp();
        Assert.Equal("1", await MakeAsync(cache, brief));
        Assert.True(await MakeAsync(cache, brief) == "1" || Stopwatch.GetElapsedTime(began) >= brief.Expiration);
        await Until.AnswersAsync("its time is over", async () => await MakeAsync(cache, brief) != "1");
    }

    /// <summary>
    /// A canceled caller gets an exception with its own token, and the others get the value. A caller that forces a new value does not join
    /// a pending read.
    /// </summary>
    [Fact]
    public async Task Concurrent_callers_share_one_factory_until_the_last_one_leaves()
    {
        using ServiceProvider services = Application("together");
        HybridCache cache = services.GetRequiredService<HybridCache>();
        TaskCompletionSource go = new();
        CancellationToken ofFactory = default;
        using CancellationTokenSource leaving = new();
        Task<string>[] stay = [.. Enumerable.Range(0, 5).Select(_ => CallAsync(Token))], leave = [.. Enumerable.Range(0, 5).Select(_ => CallAsync(leaving.Token))];
        await Until.TrueAsync("the factory runs", () => Volatile.Read(ref _made) == 1);
        await leaving.CancelAsync();
        foreach (Task<string> left in leave)
            Assert.Equal(leaving.Token, (await Assert.ThrowsAnyAsync<OperationCanceledException>(() => left)).CancellationToken);
        Task<string> fresh = MakeAsync(cache, Fresh).AsTask();
        Assert.Equal("2", await fresh);
        go.SetResult();
        Assert.All(await Task.WhenAll(stay), static value => Assert.Equal("1", value));
        Assert.False(ofFactory.IsCancellationRequested);

        go = new TaskCompletionSource();
        using CancellationTokenSource alone = new();
        Task<string> last = CallAsync(alone.Token, "other");
        await Until.TrueAsync("the factory runs", () => Volatile.Read(ref _made) == 3);
        await alone.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => last);
        await Until.TrueAsync("the factory is canceled", () => ofFactory.IsCancellationRequested);

        Task<string> CallAsync(CancellationToken token, string key = "k") => cache.GetOrCreateAsync(
            key,
            async abandoned =>
            {
                ofFactory = abandoned;
                string made = $"{Interlocked.Increment(ref _made)}";
                await go.Task.WaitAsync(abandoned);
                return made;
            },
            cancellationToken: token).AsTask();
    }

    [Fact]
    public async Task Only_immutable_values_are_shared_between_callers()
    {
        using ServiceProvider services = Application("types");
        HybridCache cache = services.GetRequiredService<HybridCache>();

        // A load is discarded if a change arrives for another key whose hash shares its marker. The next load is then kept.
        await Until.AnswersAsync("callers share a text", async () => ReferenceEquals(await GetAsync("text"), await GetAsync("text")));
        await Until.AnswersAsync("callers share a value that is declared to be immutable", async () => ReferenceEquals(await GetAsync(new Fixed("a")), await GetAsync(new Fixed("a"))));
        Assert.NotSame(await GetAsync(new Open { Value = "a" }), await GetAsync(new Open { Value = "a" }));
        Assert.NotSame(await GetAsync(new byte[] { 1 }), await GetAsync(new byte[] { 1 }));
        Assert.Equal(7, await GetAsync<int?>(7));
        Assert.Null(await GetAsync<Guid?>(null));

        ValueTask<T> GetAsync<T>(T value) => cache.GetOrCreateAsync(typeof(T).ToString(), _ => ValueTask.FromResult(value), cancellationToken: Token);
    }

    [Fact]
    public async Task A_value_that_cannot_be_cached_is_created_each_time_and_a_factory_failure_reaches_its_caller()
    {
        using ServiceProvider services = Application("impossible");
        HybridCache cache = services.GetRequiredService<HybridCache>();
        foreach (string? key in (string?[])[null, "", new string('k', 70_000), "\ud800", "  ", "a\0b"])
        {
            if (key is not null)
            {
                await cache.RemoveAsync(key, Token);
                await cache.SetAsync(key, "set", cancellationToken: Token);
            }

            int before = _made;
            Assert.Equal($"{before + 1}", await MakeAsync(cache, key: key!));
            Assert.Equal($"{before + 2}", await MakeAsync(cache, key: key!));
        }

        byte[] large = new byte[GridLimits.ValueBytesMax];
        Assert.Equal(large.Length, (await cache.GetOrCreateAsync("large", _ => ValueTask.FromResult(large), cancellationToken: Token)).Length);
        await Assert.ThrowsAsync<TimeZoneNotFoundException>(() => cache.GetOrCreateAsync<string>("k", static _ => throw new TimeZoneNotFoundException(), cancellationToken: Token).AsTask());
        await Assert.ThrowsAsync<ArgumentException>(() => MakeAsync(cache, tags: [""]).AsTask());
        Assert.Equal($"{_made + 1}", await MakeAsync(cache));
    }

    /// <summary>No silo listens at the address. Factories still produce values, but changes that other nodes must see fail.</summary>
    [Fact]
    public async Task Without_the_grid_values_are_made_and_changes_fail()
    {
        using Socket refused = EmbeddedHost.BindRefused();
        await using ServiceProvider services = new ServiceCollection()
            .AddSingleton<IConfiguration>(new ConfigurationBuilder().AddInMemoryCollection([new("ConnectionStrings:grid", $"{refused.LocalEndPoint}")]).Build())
            .AddGridHybridCache()
            .AddGridClient(static options => options.Timeout = options.ConnectTimeout = TimeSpan.FromMilliseconds(500))
            .BuildServiceProvider();
        HybridCache cache = services.GetRequiredService<HybridCache>();
        long began = Stopwatch.GetTimestamp();
        Assert.Equal("1", await MakeAsync(cache));

        // The value is kept for five seconds, which may have passed if the machine stalled.
        Assert.True(await MakeAsync(cache) == "1" || Stopwatch.GetElapsedTime(began) > TimeSpan.FromSeconds(5));
        await Assert.ThrowsAnyAsync<GridException>(() => cache.SetAsync("k", "set", cancellationToken: Token).AsTask());
        await Assert.ThrowsAnyAsync<GridException>(() => cache.RemoveAsync("k", Token).AsTask());
    }

    /// <summary>
    /// One node runs the factory, and the others get the value as soon as it is in the grid. If that node fails, another takes over.
    /// </summary>
    [Fact]
    public async Task One_factory_runs_in_the_whole_cluster_when_that_is_configured()
    {
        ServiceProvider[] nodes = [.. Enumerable.Range(0, 4).Select(_ => Application("turns", static options => options.OneFactoryPerCluster = true))];
        TaskCompletionSource began = new(), go = new();
        int fails = 1;
        Task<string>[] calls = [.. nodes.Select(node => node.GetRequiredService<HybridCache>().GetOrCreateAsync(
            "k",
            async _ =>
            {
                began.TrySetResult();
                await go.Task;
                return Interlocked.Exchange(ref fails, 0) == 1 ? throw new TimeZoneNotFoundException() : $"{Interlocked.Increment(ref _made)}";
            },
            cancellationToken: Token).AsTask())];
        await Until.OverAsync("a node makes the value", began.Task);
        go.SetResult();
        await Until.HasOutcomeAsync("the calls", Task.WhenAll(calls));
        Assert.Equal(1, calls.Count(static call => call.IsFaulted));
        foreach (Task<string> call in calls.Where(static call => !call.IsFaulted))
            Assert.Equal("1", await call);
        foreach (ServiceProvider node in nodes)
            await node.DisposeAsync();
    }

    [Fact]
    public async Task The_first_calls_are_cached_locally_and_share_one_factory()
    {
        using ServiceProvider services = Application("first-local"), other = Application("first-load");
        HybridCacheEntryOptions localOnly = new() { Flags = HybridCacheEntryFlags.DisableDistributedCache };
        HybridCache cache = services.GetRequiredService<HybridCache>();
        await cache.SetAsync("k", "set", localOnly, cancellationToken: Token);
        Assert.Equal("set", await MakeAsync(cache, localOnly));

        TaskCompletionSource<string> result = new();
        cache = other.GetRequiredService<HybridCache>();
        ValueTask<string> first = cache.GetOrCreateAsync("k", _ => new ValueTask<string>(result.Task), cancellationToken: Token);

        // A local entry proves that the watch has started.
        await Until.AnswersAsync("the node caches locally", async () => await MakeAsync(cache, localOnly, "a") == await MakeAsync(cache, localOnly, "a"));
        ValueTask<string> second = MakeAsync(cache);
        result.SetResult("shared");
        Assert.Equal(("shared", "shared"), (await first, await second));
    }

    [Theory]
    [InlineData(0, false)]
    [InlineData(-TimeSpan.TicksPerSecond, false)]
    [InlineData(TimeSpan.TicksPerDay * 365 * 200, true)]
    [InlineData(long.MaxValue, true)]
    public async Task Any_lifetime_is_accepted(long ticks, bool isCached)
    {
        using ServiceProvider services = Application($"lifetime{ticks}");
        HybridCache cache = services.GetRequiredService<HybridCache>();
        HybridCacheEntryOptions options = new() { Expiration = TimeSpan.FromTicks(ticks) };
        Assert.Equal("1", await MakeAsync(cache, options));
        Assert.Equal(isCached ? "1" : "2", await MakeAsync(cache, options));
        await cache.SetAsync("k", "old", cancellationToken: Token);
        await cache.SetAsync("k", "new", options, cancellationToken: Token);
        Assert.Equal(isCached ? "new" : "3", await MakeAsync(cache));
    }

    [Theory]
    [InlineData(null, 60)]
    [InlineData(5, 5)]
    public async Task Entries_expire_by_the_default_entry_options_and_the_applications_clock(int? gridMinutes, int expectedMinutes)
    {
        AdjustedTime time = CreateClock();
        ServiceCollection registrations = new();
        registrations.AddSingleton<TimeProvider>(time).AddHybridCache(static options => options.DefaultEntryOptions = new() { Expiration = TimeSpan.FromHours(1) });
        if (gridMinutes is { } minutes)
            registrations.Configure<GridHybridCacheOptions>(options => options.Expiration = TimeSpan.FromMinutes(minutes));
        using ServiceProvider services = Application($"defaults{gridMinutes}", services: registrations);
        HybridCache cache = services.GetRequiredService<HybridCache>();
        Assert.Equal("1", await MakeAsync(cache));
        time.WallOffset = TimeSpan.FromMinutes(expectedMinutes - 3);
        Assert.Equal("1", await MakeAsync(cache));
        time.WallOffset = TimeSpan.FromMinutes(expectedMinutes + 1);
        Assert.Equal("2", await MakeAsync(cache));
    }

    [Fact]
    public async Task The_default_flags_apply_to_calls_without_flags()
    {
        ServiceCollection registrations = new();
        registrations.AddHybridCache(static options => options.DefaultEntryOptions = Fresh);
        using ServiceProvider services = Application("default-flags", services: registrations);
        HybridCache cache = services.GetRequiredService<HybridCache>();
        Assert.Equal(("1", "2"), (await MakeAsync(cache), await MakeAsync(cache)));
        Assert.Equal("2", await MakeAsync(cache, new() { Flags = HybridCacheEntryFlags.None }));
    }

    /// <summary>Its timers are slow, so that a starved machine does not run into the timeout for the start of the watch.</summary>
    private static AdjustedTime CreateClock() =>
        new(TimeProvider.System) { MapDelay = static delay => delay >= TimeSpan.FromSeconds(5) ? Until.Limit : delay };

    private ValueTask<string> MakeAsync(HybridCache cache, HybridCacheEntryOptions? options = null, string key = "k", string[]? tags = null) =>
        cache.GetOrCreateAsync(key, _ => ValueTask.FromResult($"{Interlocked.Increment(ref _made)}"), options, tags, Token);

    private ServiceProvider Application(string keyspace, Action<GridHybridCacheOptions>? configure = null, ServiceCollection? services = null)
    {
        services ??= [];
        services.TryAddSingleton<TimeProvider>(CreateClock());
        services.AddSingleton(EmbeddedHost.GridOf(silo.Host));
        services.AddGridHybridCache(options =>
        {
            options.Keyspace = $"hybrid-{keyspace}";
            configure?.Invoke(options);
        });
        return services.BuildServiceProvider();
    }

    [ImmutableObject(true)]
    private sealed record Fixed(string Value);

    private sealed class Open
    {
        public string Value { get; set; } = "";
    }
}
