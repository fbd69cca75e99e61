using Grid.Server.Configuration;
using Grid.Server.Serving;
using Grid.Silo;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Xunit;

namespace Grid.Tests.Setup;

/// <summary>Checks that a setting has the same effect in <c>grid serve</c> and in an application. No host is started.</summary>
public sealed class HostParityTests
{
    private static readonly Dictionary<string, string?> Settings = new()
    {
        ["Silo:ClusterId"] = "east",
        ["Silo:ServiceId"] = "shop",
        ["Silo:Address"] = "127.0.0.2",
        ["Silo:SiloPort"] = "26001",
        ["Silo:GatewayPort"] = "26002",
        ["Silo:Zone"] = "rack-1",
        ["Silo:StopGraceSeconds"] = "90",
        ["Silo:CompactHeapWhenIdle"] = "true",
        ["Silo:UseHugePages"] = "false",
        ["Silo:MaxSpinMicroseconds"] = "70",
        ["Silo:Lanes"] = "4",
        ["Grid:DrainMs"] = "7000",
    };

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void The_shared_settings_reach_their_options(bool isServer)
    {
        using IHost host = isServer ? SiloHost.Build(ServerSettings.Read(ServerConfiguration.Load(null, Settings))) : BuildApplication(Settings);

        EndpointOptions endpoints = Get<EndpointOptions>(host);
        GridProcessOptions process = Get<GridProcessOptions>(host);
        Assert.Equal(("east", "shop"), (Get<ClusterOptions>(host).ClusterId, Get<ClusterOptions>(host).ServiceId));
        Assert.Equal(("127.0.0.2", 26001, 26002), (endpoints.AdvertisedIPAddress.ToString(), endpoints.SiloPort, endpoints.GatewayPort));
        Assert.Equal("silo-26001", Get<SiloOptions>(host).SiloName);
        Assert.Equal("rack-1", Get<GridZoneOptions>(host).Zone);
        Assert.Equal(90, Get<GridGraceOptions>(host).StopGraceSeconds);
        Assert.Equal((true, false, 4), (process.CompactHeapWhenIdle, process.UseHugePages, process.Lanes));
        Assert.Equal(TimeSpan.FromMicroseconds(70), process.MaxSpinTime);
        Assert.Equal(7000, Get<GridOptions>(host).DrainMs);
        Assert.Equal(TimeSpan.FromSeconds(37), Get<HostOptions>(host).ShutdownTimeout);
    }

    [Fact]
    public void A_server_neither_spins_nor_compacts_by_default()
    {
        using IHost host = SiloHost.Build(ServerSettings.Read(ServerConfiguration.Load(null, new Dictionary<string, string?>())));

        Assert.Equal(TimeSpan.Zero, Get<GridProcessOptions>(host).MaxSpinTime);
        Assert.False(Get<GridProcessOptions>(host).CompactHeapWhenIdle);
    }

    [Fact]
    public void An_omitted_key_keeps_the_option_that_the_application_set()
    {
        using IHost host = BuildApplication([], lanes: 2);

        Assert.Equal(2, Get<GridProcessOptions>(host).Lanes);
    }

    private static IHost BuildApplication(Dictionary<string, string?> settings, int lanes = 0)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddInMemoryCollection(settings);
        builder.Services.Configure<GridProcessOptions>(process => process.Lanes = lanes);
        builder.AddGrid();
        return builder.Build();
    }

    private static T Get<T>(IHost host)
        where T : class => host.Services.GetRequiredService<IOptions<T>>().Value;
}
