using System.Threading.RateLimiting;
using Grid.Caching;
using Grid.Client;
using Grid.Cluster.Tests.Caching;
using Grid.Cluster.Tests.WorkQueues;
using Grid.FusionCache;
using Grid.WorkQueues;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;
using ZiggyCreatures.Caching.Fusion;

namespace Grid.Cluster.Tests.Deploy;

/// <content>The packages that run in a client. Grid.Examples runs those that need an application's own silo.</content>
public sealed partial class SecureOperationsTests
{
    [Fact]
    public async Task The_client_packages_need_only_data_permissions()
    {
        await Secure.AddUserAsync("application", Password, "*=data");
        using IHost host = await StartClientAsync("application", static services =>
        {
            services.AddGridDistributedCache().AddGridOutputCache().AddGridHybridCache();
            services.AddDataProtection().PersistKeysToGrid();
            services.AddFusionCache()
                .WithSerializer(new FusionCacheTests.JsonForm())
                .WithRegisteredDistributedCache()
                .WithGridBackplane()
                .WithGridDistributedLocker();
        });

        await Get<IDistributedCache>().SetStringAsync("session", "1", Token);
        Assert.Equal("1", await Get<IDistributedCache>().GetStringAsync("session", Token));

        await Get<IOutputCacheStore>().SetAsync("page", [1], ["prices"], TimeSpan.FromHours(1), Token);
        await Get<IOutputCacheStore>().EvictByTagAsync("prices", Token);
        Assert.Null(await Get<IOutputCacheStore>().GetAsync("page", Token));

        await Get<HybridCache>().SetAsync("product", 1, tags: ["products"], cancellationToken: Token);
        await Get<HybridCache>().RemoveByTagAsync("products", Token);
        Assert.Equal(2, await Get<HybridCache>().GetOrCreateAsync("product", static _ => ValueTask.FromResult(2), cancellationToken: Token));

        IDataProtector protector = Get<IDataProtectionProvider>().CreateProtector("cookies");
        Assert.Equal("secret", protector.Unprotect(protector.Protect("secret")));

        FusionCacheEntryOptions strict = new()
        {
            AllowBackgroundBackplaneOperations = false,
            ReThrowBackplaneExceptions = true,
            ReThrowDistributedCacheExceptions = true,
        };
        Assert.Equal(3, await Get<IFusionCache>().GetOrSetAsync("fused", static _ => Task.FromResult(3), strict, Token));

        GridRateLimiterOptions window = GridRateLimiterOptions.SlidingWindow(permitLimit: 1, TimeSpan.FromHours(1), segmentsPerWindow: 6);
        await using RateLimiter limiter = GridRateLimiter.GetPartition(Get<IGrid>().GetKeyspace("limits"), "ada", window).Factory("ada");
        Assert.True((await limiter.AcquireAsync(1, Token)).IsAcquired);
        Assert.False((await limiter.AcquireAsync(1, Token)).IsAcquired);

        await QueueOperationsTests.AddDeadLettersAsync(Get<IGrid>().GetWorkQueue<string>("receipts"), "rejected");

        await host.StopAsync(Token);
        Assert.DoesNotMatch("User 'application' (does not have|.* was rejected)", Secure.Logs);

        T Get<T>()
            where T : notnull => host.Services.GetRequiredService<T>();
    }
}
