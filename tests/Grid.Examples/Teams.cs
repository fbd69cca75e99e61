using Grid.Caching;
using Grid.Client;
using Grid.EntityFrameworkCore;
using Grid.WorkQueues;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.AspNetCore.SignalR;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using StackExchange.Redis;
using Xunit;

namespace Grid.Examples;

/// <summary>The application of a team that shares its cluster, and has only the grants on its own names.</summary>
public sealed class Teams(RunningGrid running) : IReceiptSender
{
    private readonly TaskCompletionSource<string> _sent = new(TaskCreationOptions.RunContinuationsAsynchronously);

    private static IGrid Operator => GuideUsers.GridOf(GuideUsers.Administrator);

    [Fact]
    public async Task One_grant_covers_caches_locks_jobs_and_topics()
    {
        WebApplicationBuilder builder = WebApplication.CreateBuilder([.. running.ClientArguments, "--urls=http://127.0.0.1:0"]);
        builder.Services.Configure<GridClientOptions>(Program.UseLongTimeout).AddSingleton<IReceiptSender>(this);

        #region team-services
        builder.AddGridClient();
        builder.Services.AddGridDistributedCache(cache => cache.Keyspace = "shop.sessions");
        builder.Services.AddGridHybridCache(cache => cache.Keyspace = "shop.cache");
        builder.Services.AddGridOutputCache(cache => cache.Keyspace = "shop.pages");
        builder.Services.AddDataProtection().PersistKeysToGrid("shop.keys");
        builder.Services.AddSignalR().AddGridBackplane(backplane => backplane.TopicPrefix = "shop.signalr:");
        builder.Services.AddGridWorker<Receipt, ReceiptHandler>("shop.receipts");
        #endregion

        builder.Services.Configure<GridHybridCacheOptions>(static cache => cache.OneFactoryPerCluster = true);
        await using WebApplication app = builder.Build();
        await app.StartAsync();
        IServiceProvider services = app.Services;

        await services.GetRequiredService<IDistributedCache>().SetStringAsync("ada", "basket");
        Assert.Equal("basket", await services.GetRequiredService<IDistributedCache>().GetStringAsync("ada"));

        Assert.Equal(7, await services.GetRequiredService<HybridCache>().GetOrCreateAsync("product", static _ => ValueTask.FromResult(7)));
        await UntilStoredAsync("shop.cache");

        IOutputCacheStore pages = services.GetRequiredService<IOutputCacheStore>();
        await pages.SetAsync("prices", [1], ["prices"], TimeSpan.FromHours(1), default);
        Assert.NotNull(await pages.GetAsync("prices", default));
        await pages.EvictByTagAsync("prices", default);

        IDataProtector protector = services.GetDataProtector("cookies");
        Assert.Equal("ada", protector.Unprotect(protector.Protect("ada")));
        await UntilStoredAsync("shop.keys");

        await using ITopicSubscription<byte[]> room = await running.Grid.GetTopic<byte[]>("shop.signalr:*").SubscribePatternAsync();
        await services.GetRequiredService<IHubContext<Hub>>().Clients.Group("room").SendAsync("Say", "hello");
        Assert.EndsWith("group:room", (await room.FirstAsync()).Topic, StringComparison.Ordinal);

        await services.GetRequiredService<WorkQueue<Receipt>>().EnqueueAsync(new Receipt("ada@example.com", 1));
        Assert.Equal("ada@example.com", await _sent.Task.WaitAsync(Program.WaitLimit));
        await app.StopAsync();
    }

    [Fact]
    public async Task A_client_caches_entities_in_its_scope()
    {
        DirectoryInfo folder = Directory.CreateTempSubdirectory("grid-examples-");
        HostApplicationBuilder builder = Host.CreateApplicationBuilder(running.ClientArguments);
        builder.AddGridClient(Program.UseLongTimeout);
        builder.Services.AddDbContext<ShopContext>(options => options.UseSqlite($"Data Source={folder}/shop.db;Pooling=false"));
        builder.Services.AddGridEntityCache<ShopContext>(static cache =>
        {
            cache.Keyspace = "shop.entities";
            cache.IncludedTypes.Add(typeof(Product));
        });
        using IHost host = builder.Build();
        await host.StartAsync();
        await using (AsyncServiceScope scope = host.Services.CreateAsyncScope())
        {
            ShopContext shop = scope.ServiceProvider.GetRequiredService<ShopContext>();
            await shop.Database.EnsureCreatedAsync();
            shop.Add(new Product(1, "Sencha"));
            await shop.SaveChangesAsync();
            shop.ChangeTracker.Clear();
            Assert.Equal(new Product(1, "Sencha"), await shop.Products.FindCachedAsync(1));
        }

        await UntilStoredAsync("shop.entities");
        await host.StopAsync();
        folder.Delete(recursive: true);
    }

    [Fact]
    public async Task A_team_changes_its_keyspace_within_the_limits_of_the_operator()
    {
        IGrid grid = running.Grid;
        await Operator.ConfigureKeyspaceAsync("shop.orders", new KeyspaceSettings { EntriesMax = 1000 });

        #region team-keyspace
        KeyspaceSettings settings = await grid.ConfigureKeyspaceAsync("shop.orders", new() { TimeToLive = TimeSpan.FromDays(30) });
        await grid.GetKeyspace<int, Order>("shop.orders").CreateIndexAsync(order => order.Customer);
        #endregion

        Assert.Equal((1000, TimeSpan.FromDays(30)), (settings.EntriesMax, settings.TimeToLive));
        foreach (KeyspaceSettings excess in (KeyspaceSettings[])[settings with { EntriesMax = 1001 }, settings with { SingleShard = true }])
        {
            GridAccessDeniedException denial =
                await Assert.ThrowsAsync<GridAccessDeniedException>(async () => await grid.ConfigureKeyspaceAsync("shop.orders", excess));
            Assert.Contains("'*=administer'", denial.Message, StringComparison.Ordinal);
        }

        Assert.Equal(10, (await grid.ConfigureKeyspaceAsync("shop.orders", new() { EntriesMax = 10 })).EntriesMax);
        settings = await grid.ConfigureKeyspaceAsync("shop.orders", settings: null);
        Assert.Equal((1000, null), (settings.EntriesMax, settings.TimeToLive));
    }

    [Fact]
    public async Task An_Orleans_client_has_the_same_limits()
    {
        await Operator.ConfigureKeyspaceAsync("shop.carts", new KeyspaceSettings { EntriesMax = 1000 });
        HostApplicationBuilder builder = Host.CreateApplicationBuilder(InitFiles.ClientArguments);
        builder.UseOrleansClient(orleans => OrleansClient.Connect(orleans, running.Gateways).AddGridClient());
        using IHost host = builder.Build();
        await host.StartAsync();
        IGrid grid = host.Services.GetRequiredService<IClusterClient>().GetGrid();

        Assert.Equal(1000, (await grid.ConfigureKeyspaceAsync("shop.carts", new() { LeasedCache = true })).EntriesMax);
        await Assert.ThrowsAsync<GridAccessDeniedException>(
            async () => await grid.ConfigureKeyspaceAsync("shop.carts", new() { EntriesMax = 1001 }));
        await host.StopAsync();
    }

    /// <summary>The operator has a grant on the keyspace of all locks, and the team one on their names.</summary>
    [Fact]
    public async Task A_lock_is_the_same_under_any_grant()
    {
        HeldLock first = await Operator.GetLock("shop.closing").AcquireAsync();
        Task<HeldLock> waiting = running.Grid.GetLock("shop.closing").AcquireAsync().AsTask();

        // The waiter joins the lock's queue, which is another key.
        using CancellationTokenSource limit = new(Program.WaitLimit);
        while (!waiting.IsCompleted && !await Operator.GetKeyspace("grid-locks").ScanAsync().AnyAsync(IsQueue))
            await Task.Delay(10, limit.Token);
        Assert.False(waiting.IsCompleted);
        await first.DisposeAsync();

        await using HeldLock second = await waiting;
        Assert.True(second.Token > first.Token);
        Assert.Null(await Operator.GetLock("shop.closing").TryAcquireAsync(TimeSpan.Zero));

        static bool IsQueue(ScanEntry<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>> entry) =>
            entry.Key.Span is [0xFF, .. var rest] && rest.EndsWith("shop.closing"u8);
    }

    [Fact]
    public async Task A_Redis_client_with_only_a_connection_string_gets_the_keyspace_of_its_user()
    {
        Environment.SetEnvironmentVariable("SERedis_ClientCertPemPath", Path.Combine(GuideUsers.Certificates, "admin.crt"));
        Environment.SetEnvironmentVariable("SERedis_ClientCertPasswordPath", Path.Combine(GuideUsers.Certificates, "admin.key"));
        Environment.SetEnvironmentVariable("SERedis_IssuerCertPath", Path.Combine(GuideUsers.Certificates, "ca.crt"));
        await using ConnectionMultiplexer redis = await ConnectionMultiplexer.ConnectAsync(
            $"127.0.0.1:{GuideUsers.RedisPort},ssl=true,checkCertificateRevocation=false,user=teams,password={GuideUsers.Password}," +
            "connectTimeout=120000,syncTimeout=120000,asyncTimeout=120000");
        ChannelMessageQueue events = await redis.GetSubscriber().SubscribeAsync(RedisChannel.Literal("__keyspace@0__:tea"));

        await redis.GetDatabase().StringSetAsync("tea", "green");

        using CancellationTokenSource limit = new(Program.WaitLimit);
        Assert.Equal("set", (await events.ReadAsync(limit.Token)).Message.ToString());
        Assert.Equal("green", (await running.Grid.GetKeyspace<string, string>("shop.redis").GetAsync("tea")).Value);
    }

    Task IReceiptSender.SendAsync(Receipt receipt, Guid idempotencyKey, CancellationToken cancellationToken)
    {
        _sent.TrySetResult(receipt.Address);
        return Task.CompletedTask;
    }

    /// <summary>A cache also returns the right result if it cannot use the grid.</summary>
    private async Task UntilStoredAsync(string keyspace)
    {
        using CancellationTokenSource limit = new(Program.WaitLimit);
        while ((await running.Grid.GetKeyspace(keyspace).GetStatisticsAsync()).Entries == 0)
            await Task.Delay(10, limit.Token);
    }

    private sealed record Product(int Id, string Name);

    private sealed class ShopContext(DbContextOptions<ShopContext> options) : DbContext(options)
    {
        public DbSet<Product> Products => Set<Product>();
    }
}
