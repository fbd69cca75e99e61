extern alias Shop;

using Grid.Client;
using Grid.Silo;
using Grid.Testing;
using Microsoft.AspNetCore.Mvc.Testing;
using Microsoft.AspNetCore.TestHost;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Examples;

#pragma warning disable IDE0065 // Here the alias takes precedence over the examples' own Program.
using Program = Shop::Program;
#pragma warning restore IDE0065

/// <summary>Testing an application that uses Grid.</summary>
public sealed class ApplicationTests
{
    [Fact]
    public async Task A_session_expires()
    {
        #region in-process-grid
        FakeTimeProvider time = new();
        await using InProcessGrid grid = new(time);
        IKeyspace<string, string> sessions = grid.GetKeyspace<string, string>("sessions");

        await sessions.SetAsync("ada", "signed in", SetOptions.ExpireAfter(TimeSpan.FromMinutes(20)));
        Assert.True(await sessions.ExistsAsync("ada"));
        time.Advance(TimeSpan.FromMinutes(20));
        Assert.False(await sessions.ExistsAsync("ada"));
        #endregion
    }

    [Fact]
    public async Task A_cached_price_expires_in_a_web_application()
    {
        #region in-process-web
        FakeTimeProvider time = new(DateTimeOffset.UtcNow);
        await using WebApplicationFactory<Program> shop = new();
        using HttpClient http = shop.WithWebHostBuilder(web => web.ConfigureTestServices(services =>
        {
            services.AddSingleton<TimeProvider>(time);
            services.AddInProcessGrid();
        })).CreateClient();

        await http.PutAsync("/prices/tea/5", null);                     // The application stores the price in a HybridCache.
        Assert.Equal("5", await http.GetStringAsync("/prices/tea"));
        time.Advance(TimeSpan.FromHours(1));
        Assert.NotEqual("5", await http.GetStringAsync("/prices/tea"));
        #endregion
    }

    [Fact]
    public async Task Two_web_applications_run_separate_silos_at_the_same_time()
    {
        #region web-factories
        await using WebApplicationFactory<Program> first = new(), second = new();
        using HttpClient one = first.CreateClient(), two = second.CreateClient();

        await one.PutAsync("/prices/tea/5", null);
        Assert.Equal("5", await one.GetStringAsync("/prices/tea"));
        Assert.NotEqual("5", await two.GetStringAsync("/prices/tea"));
        #endregion
    }

    [Fact]
    public async Task Web_applications_with_one_data_directory_start_after_each_other_and_leave_nothing()
    {
        DirectoryInfo data = Directory.CreateTempSubdirectory();
        await using WebApplicationFactory<Program> shop = new();
        for (int run = 0; run < 2; run++)
        {
            await using WebApplicationFactory<Program> own =
                shop.WithWebHostBuilder(web => web.UseSetting("Grid:DataDirectory", data.FullName));
            using HttpClient http = own.CreateClient();
            Assert.NotEqual("5", await http.GetStringAsync("/prices/tea"));
            await http.PutAsync("/prices/tea/5", null);
            Assert.NotEmpty(data.GetDirectories("silo-*", SearchOption.AllDirectories));
        }

        Assert.Empty(data.GetFileSystemInfos());
        data.Delete();
    }

    [Fact]
    public async Task The_silos_of_a_test_cluster_share_one_grid()
    {
        #region test-cluster
        InProcessTestClusterBuilder builder = new(initialSilosCount: 2);
        builder.ConfigureSilo((_, silo) => silo.AddGrid(grid => grid.ShardCount = 8));
        #endregion
        builder.Options.ConfigureFileLogging = false;
        builder.ConfigureSilo((_, silo) => silo.AddGrid(grid => grid.ProbeTimeoutMs = 5000).Configure<GridClientOptions>(Running.Program.UseLongTimeout));
        #region test-cluster
        await using InProcessTestCluster cluster = builder.Build();
        await cluster.DeployAsync();

        IGrid[] grids = [.. cluster.Silos.Select(silo => silo.ServiceProvider.GetRequiredService<IGrid>())];
        await grids[0].GetKeyspace<string, int>("stock").SetAsync("tea", 7);
        Assert.Equal(7, (await grids[1].GetKeyspace<string, int>("stock").GetAsync("tea")).Value);
        #endregion
    }
}
