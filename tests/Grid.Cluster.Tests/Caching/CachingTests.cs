using System.Buffers;
using System.Xml;
using System.Xml.Linq;
using Grid.Caching;
using Grid.Client;
using Grid.Cluster.Tests.Replication;
using Grid.Formats.Operations;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Cluster.Tests.Caching;

/// <summary>Tests the .NET caching contracts in two applications on separate silos. Each must see the other's entries.</summary>
[Collection(SharedSilos.Name)]
public sealed class CachingTests(StableSilos live)
{
    private static readonly DistributedCacheEntryOptions FiveMinutes = new() { AbsoluteExpirationRelativeToNow = TimeSpan.FromMinutes(5) };

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    /// <summary>Runs on a single-threaded scheduler like a grain's, where an await that resumed on the scheduler would deadlock.</summary>
    [Theory]
    [InlineData(0)]
    [InlineData(1024)]
    [InlineData(200_000)]
    public async Task The_synchronous_members_may_block_the_only_thread(int size)
    {
        await using ServiceProvider one = await ApplicationAsync(0, static services => services.AddGridDistributedCache());
        await using ServiceProvider other = await ApplicationAsync(1, static services => services.AddGridDistributedCache());
        Task work = Task.Factory.StartNew(
            () => UseSynchronously((IBufferDistributedCache)one.GetRequiredService<IDistributedCache>(), (IBufferDistributedCache)other.GetRequiredService<IDistributedCache>(), size),
            Token,
            TaskCreationOptions.None,
            new ConcurrentExclusiveSchedulerPair().ExclusiveScheduler);
        await Until.OverAsync("both caches are used", work);
    }

    [Fact]
    public async Task The_grid_is_the_second_level_of_hybrid_caches()
    {
        static void Add(IServiceCollection services) => services.AddGridDistributedCache().AddHybridCache();
        await using ServiceProvider one = await ApplicationAsync(0, Add);
        await using ServiceProvider other = await ApplicationAsync(1, Add);
        HybridCache writer = one.GetRequiredService<HybridCache>(), reader = other.GetRequiredService<HybridCache>();

        await writer.SetAsync("hybrid", "first", cancellationToken: Token);
        Assert.Equal("first", await ReadAsync(null));

        // The reader's local cache may be stale for a while. Without it, the reader sees every change.
        HybridCacheEntryOptions onlyGrid = new() { Flags = HybridCacheEntryFlags.DisableLocalCache };
        await writer.SetAsync("hybrid", "second", cancellationToken: Token);
        Assert.Equal("second", await ReadAsync(onlyGrid));
        await writer.RemoveAsync("hybrid", Token);
        Assert.Equal("made", await ReadAsync(onlyGrid));

        ValueTask<string> ReadAsync(HybridCacheEntryOptions? options) =>
            reader.GetOrCreateAsync("hybrid", static _ => ValueTask.FromResult("made"), options, cancellationToken: Token);
    }

    [Fact]
    public async Task Data_protected_by_one_application_can_be_read_by_the_other()
    {
        static void Add(IServiceCollection services) => services.AddDataProtection().PersistKeysToGrid("caching-tests-keys");
        await using ServiceProvider one = await ApplicationAsync(0, Add);
        await using ServiceProvider other = await ApplicationAsync(1, Add);
        string cookie = one.GetRequiredService<IDataProtectionProvider>().CreateProtector("cookies").Protect("ada");
        Assert.Equal("ada", other.GetRequiredService<IDataProtectionProvider>().CreateProtector("cookies").Unprotect(cookie));

        KeyspaceCounts keys = await one.GetRequiredService<IGrid>().GetKeyspace("caching-tests-keys").GetStatisticsAsync(cancellationToken: Token);
        Assert.Equal((1L, 0L), (keys.Entries, keys.WithExpiry));
    }

    /// <summary>An unreadable element may be a revocation, so reading must be all or nothing.</summary>
    [Fact]
    public async Task A_key_is_refused_where_it_would_go_by_itself_and_what_cannot_be_read_is_not_left_out()
    {
        const string Keyspace = "caching-tests-ring";
        await using ServiceProvider services = await ApplicationAsync(0, static _ => { });
        IGrid grid = services.GetRequiredService<IGrid>();
        GridXmlRepository ring = new(grid, Keyspace);
        await grid.ConfigureKeyspaceAsync(Keyspace, new KeyspaceSettings { IdleTime = TimeSpan.FromHours(1) }, Token);
        Assert.Contains($"'{Keyspace}', which does not retain its entries", Assert.Throws<InvalidOperationException>(() => ring.StoreElement(new XElement("key", "a"), "a")).Message, StringComparison.Ordinal);
        Assert.Empty(ring.GetAllElements());
        await grid.ConfigureKeyspaceAsync(Keyspace, null, Token);

        ring.StoreElement(new XElement("key", "a"), "a");
        ring.StoreElement(new XElement("key", "b"), "a");
        Assert.Equal(["<key>a</key>", "<key>b</key>"], ring.GetAllElements().Select(static element => element.ToString()).Order());
        await grid.GetKeyspace<Guid, string>(Keyspace).SetAsync(Guid.NewGuid(), "<key", cancellationToken: Token);
        Assert.Throws<XmlException>(ring.GetAllElements);
    }

    /// <summary>This must hold regardless of earlier registrations, and with or without logging.</summary>
    [Fact]
    public async Task Each_contract_is_a_singleton_and_replaces_an_earlier_one()
    {
        await using ServiceProvider services = await ApplicationAsync(0, static services =>
        {
            services.AddDistributedMemoryCache().AddHybridCache();
            services.AddOutputCache();
            Assert.Same(services, services.AddGridDistributedCache().AddGridHybridCache().AddGridOutputCache());
        });
        foreach ((Type contract, string name) in ((Type, string)[])[(typeof(IDistributedCache), "GridDistributedCache"), (typeof(HybridCache), "GridHybridCache"), (typeof(IOutputCacheStore), "GridOutputCacheStore")])
        {
            using IServiceScope scope = services.CreateScope();
            Assert.Equal(name, services.GetRequiredService(contract).GetType().Name);
            Assert.Same(services.GetRequiredService(contract), scope.ServiceProvider.GetRequiredService(contract));
        }
    }

    private static void UseSynchronously(IBufferDistributedCache one, IBufferDistributedCache other, int size)
    {
        string key = $"synchronous:{size}";
        byte[] value = new byte[size];
        new Random(size).NextBytes(value);
        ArrayBufferWriter<byte> writer = new();

        Assert.Null(one.Get(key));
        Assert.False(one.TryGet(key, writer));
        one.Set(key, value, FiveMinutes);
        Assert.Equal(value, other.Get(key));
        other.Set(key, new ReadOnlySequence<byte>(value), new DistributedCacheEntryOptions { SlidingExpiration = TimeSpan.FromMinutes(5) });
        one.Refresh(key);
        Assert.True(one.TryGet(key, writer));
        Assert.Equal(value, writer.WrittenSpan.ToArray());
        one.Remove(key);
        Assert.Null(other.Get(key));
        Assert.Throws<ArgumentNullException>(() => one.Set(key, null!, FiveMinutes));
    }

    /// <summary>Builds the services of an application on a silo.</summary>
    private async Task<ServiceProvider> ApplicationAsync(int silo, Action<IServiceCollection> add)
    {
        GridCluster cluster = await live.HealthyAsync();
        ServiceCollection services = new();
        services.AddLogging();
        services.AddSingleton(cluster.ServicesOf(cluster.Silos[silo]).GetRequiredService<IGrid>());
        add(services);
        return services.BuildServiceProvider();
    }
}
