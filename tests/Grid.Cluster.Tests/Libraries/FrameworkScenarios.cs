using System.Net;
using System.Text.Json;
using Grid.Cluster.Tests.Server;
using Hangfire;
using Hangfire.Redis.StackExchange;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.GrainDirectory;
using Orleans.Storage;
using StackExchange.Redis;
using Xunit;

namespace Grid.Cluster.Tests.Libraries;

/// <summary>Scenarios for the Redis providers of ASP.NET Core, Orleans and Hangfire.</summary>
internal static class FrameworkScenarios
{
    public static async Task DistributedCacheAsync(LibraryRun run)
    {
        await using ServiceProvider services = new ServiceCollection()
            .AddStackExchangeRedisCache(options => (options.ConfigurationOptions, options.InstanceName) = (run.Options(), run.Tag))
            .BuildServiceProvider();
        IDistributedCache cache = services.GetRequiredService<IDistributedCache>();
        await cache.SetStringAsync("session", "cart", new DistributedCacheEntryOptions { SlidingExpiration = LibraryRun.Long });

        await run.KillSiloAsync();

        await cache.RefreshAsync("session");
        Assert.Equal("cart", await cache.GetStringAsync("session"));
        await cache.RemoveAsync("session");
        Assert.Null(await cache.GetAsync("session"));
    }

    public static async Task OutputCacheAsync(LibraryRun run)
    {
        await using ServiceProvider services = new ServiceCollection()
            .AddLogging()
            .AddStackExchangeRedisOutputCache(options => (options.ConfigurationOptions, options.InstanceName) = (run.Options(), run.Tag))
            .BuildServiceProvider();
        IOutputCacheStore store = services.GetRequiredService<IOutputCacheStore>();
        await store.SetAsync("prices", [1], ["shop"], LibraryRun.Long, default);
        await store.SetAsync("about", [2], ["static"], LibraryRun.Long, default);

        await run.KillSiloAsync();

        Assert.Equal([1], await store.GetAsync("prices", default));
        await store.EvictByTagAsync("shop", default);
        await Until.AnswersAsync("the tagged page is evicted", async () => await store.GetAsync("prices", default) is null);
        Assert.Equal([2], await store.GetAsync("about", default));
    }

    public static async Task DataProtectionAsync(LibraryRun run)
    {
        await using ConnectionMultiplexer redis = await run.ConnectAsync();
        string secret = await UseAsync(protector => protector.Protect("secret"));

        await run.KillSiloAsync();

        Assert.Equal("secret", await UseAsync(protector => protector.Unprotect(secret)));

        // Each call is another server, which must read the key ring.
        Task<string> UseAsync(Func<IDataProtector, string> use) => LibraryRun.BlockAsync(() =>
        {
            using ServiceProvider services = new ServiceCollection()
                .AddDataProtection().SetApplicationName("shop").PersistKeysToStackExchangeRedis(redis, $"{run.Tag}keys")
                .Services.BuildServiceProvider();
            return use(services.GetDataProtector("test"));
        });
    }

    public static async Task OrleansAsync(LibraryRun run)
    {
        int port = Ports.Free(1)[0];
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.UseOrleans(silo => silo
            .Configure<ClusterOptions>(cluster => cluster.ClusterId = cluster.ServiceId = run.Tag)
            .ConfigureEndpoints(IPAddress.Loopback, port, gatewayPort: 0)
            .UseRedisClustering(options => options.ConfigurationOptions = run.Options())
            .AddRedisGrainStorage("redis", options => options.ConfigurationOptions = run.Options())
            .UseRedisReminderService(options => options.ConfigurationOptions = run.Options())
            .AddRedisGrainDirectory("redis", options => options.ConfigurationOptions = run.Options()));
        using IHost host = builder.Build();
        await host.StartAsync();
        IGrainStorage storage = host.Services.GetRequiredKeyedService<IGrainStorage>("redis");
        IGrainDirectory directory = host.Services.GetRequiredKeyedService<IGrainDirectory>("redis");
        IReminderTable reminders = host.Services.GetRequiredService<IReminderTable>();
        SiloAddress local = host.Services.GetRequiredService<ILocalSiloDetails>().SiloAddress;
        GrainId grain = GrainId.Create("account", "ada");
        GrainState<string> state = new("first");
        await storage.WriteStateAsync("state", grain, state);
        GrainAddress address = new() { GrainId = grain, ActivationId = ActivationId.NewId(), SiloAddress = local };
        await directory.Register(address, null, default);
        string? etag = await reminders.UpsertRow(
            new ReminderEntry { GrainId = grain, ReminderName = "pay", StartAt = DateTime.UtcNow.AddDays(1), Period = LibraryRun.Long });

        await run.KillSiloAsync();

        GrainState<string> read = new();
        await storage.ReadStateAsync("state", grain, read);
        Assert.Equal(("first", state.ETag), (read.State, read.ETag));
        await storage.WriteStateAsync("state", grain, read);
        await Assert.ThrowsAsync<InconsistentStateException>(() => storage.WriteStateAsync("state", grain, state));
        GrainAddress rival = new() { GrainId = grain, ActivationId = ActivationId.NewId(), SiloAddress = local };
        Assert.Equal(address.ActivationId, (await directory.Register(rival, null, default))!.ActivationId);
        await directory.Unregister(address, default);
        Assert.Null(await directory.Lookup(grain, default));
        Assert.True(await reminders.RemoveRow(grain, "pay", etag!));

        // A silo that stops records its new status in a conditional transaction.
        await host.StopAsync();
        await using ConnectionMultiplexer redis = await run.ConnectAsync();
        RedisKey members = await redis.GetServers()[0].KeysAsync(pattern: "*/members/*").SingleAsync();
        using JsonDocument entry = JsonDocument.Parse((await redis.GetDatabase().HashGetAsync(members, local.ToString())).ToString());
        Assert.Equal(SiloStatus.Dead, Enum.Parse<SiloStatus>(entry.RootElement.GetProperty("Status").ToString()));
    }

    public static async Task HangfireAsync(LibraryRun run)
    {
        await using ConnectionMultiplexer redis = await run.ConnectAsync();

        // Without a hash tag, Hangfire's transactions span all shards.
        RedisStorageOptions options = new() { Prefix = "jobs:", FetchTimeout = TimeSpan.FromSeconds(1) };
        RedisStorage storage = await LibraryRun.BlockAsync(() => new RedisStorage(redis, options));
        BackgroundJobClient jobs = new(storage);
        string first = await LibraryRun.BlockAsync(() => jobs.Enqueue(() => Math.Max(1, 2)));

        await run.KillSiloAsync();

        using BackgroundJobServer server = new(new BackgroundJobServerOptions { WorkerCount = 1 }, storage);
        await LibraryRun.BlockAsync(() => jobs.ContinueJobWith(first, () => Math.Max(3, 4)));
        await Until.AnswersAsync("both jobs have succeeded", () => LibraryRun.BlockAsync(() => storage.GetMonitoringApi().GetStatistics().Succeeded == 2));
        server.SendStop();
        await server.WaitForShutdownAsync(default);
    }
}
