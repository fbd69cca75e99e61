using Grid.Silo;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Cluster.Tests.Embedding;

/// <summary>Tests the share of the heap that an embedded silo takes by default.</summary>
public sealed class MemoryShareTests
{
    private const string Cache = "Grid:Profile=Cache";

    private static readonly string[] Settings = ["Silo:SiloPort=0", "Silo:GatewayPort=0", "Grid:ShardCount=2", "Grid:DrainMs=0"];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Cache, "30%")]
    [InlineData($"{Cache} Grid:MemoryMax=80%", "80%")]
    [InlineData($"{Cache} Grid:MemoryMax=", "")]
    [InlineData("Grid:Profile=Production", "80%")]
    [InlineData("Grid:Profile=None", "")]
    public void Only_a_cache_without_a_limit_gets_the_smaller_share(string settings, string share) =>
        Assert.Equal(share, ShareOf(static builder => builder.AddGrid(), settings.Split(' ')));

    [Fact]
    public void The_share_does_not_depend_on_how_the_profile_is_selected()
    {
        Assert.Equal("30%", ShareOf(static builder => builder.AddGrid(static grid => grid.Profile = GridProfile.Cache)));
        Assert.Equal("30%", ShareOf(static builder => builder.UseOrleans(static silo => silo.AddGrid()), Cache));
        Assert.Equal("30%", ShareOf(BindFirst, Cache));

        static void BindFirst(HostApplicationBuilder builder)
        {
            builder.Services.Configure<GridOptions>(builder.Configuration.GetSection("Grid"));
            builder.AddGrid();
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_running_cache_keeps_its_share_when_the_settings_are_reloaded(bool isSeparate)
    {
        using IHost host = EmbeddedHost.Build(
            builder => _ = isSeparate ? builder.AddSeparateGridSilo() : builder.AddGrid(), [.. Settings, Cache]);
        await host.StartAsync(Token);
        GridSettings settings = host.Services.GetRequiredService<GridSettings>();
        IConfigurationRoot configuration = (IConfigurationRoot)host.Services.GetRequiredService<IConfiguration>();

        configuration["Grid:MovesMax"] = "7";
        configuration.Reload();

        await Until.TrueAsync("the change is applied", () => settings.Current.MovesMax == 7);
        Assert.Equal("30%", settings.Current.MemoryMax);
        await host.StopAsync(Token);
    }

    private static string ShareOf(Action<HostApplicationBuilder> add, params string[] settings)
    {
        using IHost host = EmbeddedHost.Build(add, [.. Settings, .. settings]);
        return host.Services.GetRequiredService<IOptions<GridOptions>>().Value.MemoryMax;
    }
}
