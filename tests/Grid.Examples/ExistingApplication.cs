using Grid.Client;
using Grid.Silo;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using StackExchange.Redis;
using Xunit;

namespace Grid.Examples;

/// <summary>An Orleans application that adds Grid to its own clustering.</summary>
public sealed class ExistingApplication
{
    [Fact]
    public async Task The_application_keeps_its_clustering_provider()
    {
        Assert.SkipUnless(Redis.IsInstalled, "redis-server is not installed: apt-get install redis-server");
        await using Redis redis = await Redis.StartAsync();
        string[] args = ["--ConnectionStrings:grid=", $"--ConnectionStrings:redis={redis.ConnectionString}"];
        await Program.RunAsync(PrintedProgram, args, static async host =>
        {
            IGrid grid = host.Services.GetRequiredService<IGrid>();
            await grid.GetKeyspace<string, int>("a").SetAsync("a", 1);
            Assert.Equal(1, (await grid.GetKeyspace<string, int>("a").GetAsync("a")).Value);
        });
    }

    private static async Task PrintedProgram(string[] args)
    {
        WebApplicationBuilder builder = WebApplication.CreateBuilder(args);
        ConfigurationOptions redis = ConfigurationOptions.Parse(builder.Configuration.GetConnectionString("redis")!);
        #region existing-application
        builder.UseOrleans(silo => silo
            .UseRedisClustering(options => options.ConfigurationOptions = redis)                // Your provider, as before.
            .AddRedisGrainStorage("grid", options => options.ConfigurationOptions = redis)      // New: stores the shard records.
            .AddGrid());                                                                        // New: after the provider.
        #endregion
        WebApplication app = builder.Build();
        await app.RunAsync();
    }
}
