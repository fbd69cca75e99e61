using System.Net;
using Grid.Client;
using Grid.Cluster.Tests.Replication;
using Grid.Cluster.Tests.Server;
using Grid.Silo;
using Grid.Silo.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Storage;
using Xunit;

namespace Grid.Cluster.Tests.Embedding;

/// <summary>Tests that <c>builder.AddGrid()</c> and <c>silo.AddGrid()</c> read the settings in the same way.</summary>
public sealed class HostingFormTests
{
    private static readonly Form[] Forms = Enum.GetValues<Form>();

    private enum Form { HostBuilder, SiloBuilder }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Every_key_applies(bool hasOwnClustering) => Assert.All(Forms, form =>
    {
        using IHost host = Build(
            form,
            silo => _ = hasOwnClustering ? silo.UseLocalhostClustering() : silo,
            "Grid:ShardCount=5 Grid:RecordStorage=other Grid:Profile=Cache Silo:ClusterId=shop Silo:ServiceId=carts Silo:SiloPort=5 " +
            "Silo:Zone=north");

        Assert.True(Get<GridOptions>(host) is { ShardCount: 5, RecordStorage: "other", Profile: GridProfile.Cache });
        Assert.True(Get<ClusterOptions>(host) is { ClusterId: "shop", ServiceId: "carts" });
        Assert.Equal((5, "silo-5"), (Get<EndpointOptions>(host).SiloPort, Get<SiloOptions>(host).SiloName));
        Assert.Equal("north", Get<GridZoneOptions>(host).Zone);
        Assert.Equal(HostSettings.DefaultStartWait, host.Services.GetRequiredService<HostSettings>().StartWait);
    });

    [Theory]
    [InlineData("Grid:DrainMs=30s", "Grid:DrainMs is '30s'")]
    [InlineData("Grid:Profile=Wide", "Grid:Profile is 'Wide'")]
    [InlineData("Grid:MinInSync=2", "Grid:MinInSync is 2")]
    [InlineData("Grid:DataDirectory:Path=data", "single value")]
    [InlineData("Grid:Profile=Production", "Grid:DataDirectory")]
    [InlineData("Silo:Lanes=many", "Silo:Lanes is 'many'")]
    [InlineData("ConnectionStrings:grid=cluster=shop;sevrice=carts", "unrecognized setting in part 2")]
    public Task An_invalid_section_fails_the_startup(string setting, string reason) => Assert.AllAsync(Forms, form =>
        AssertRefusedAsync(() => Build(form, static silo => silo.UseLocalhostClustering(), setting), reason));

    [Theory]
    [InlineData("Grid:Replicas=3")]
    [InlineData("Grid:Profile=None")]
    [InlineData("Grid:Keyspaces:carts:EntriesMax=7")]
    [InlineData("Silo:SiloPort=7")]
    [InlineData("Silo:Address=127.0.0.2")]
    [InlineData("Silo:Zone=south")]
    public Task A_key_that_contradicts_earlier_code_fails_the_startup(string setting) => Assert.AllAsync(Forms, form =>
        AssertRefusedAsync(() => Build(form, SetOptions, setting), "differs from the value that the application sets before AddGrid()"));

    [Fact]
    public void Earlier_code_stays_unless_a_key_contradicts_it_and_later_code_wins() => Assert.All(Forms, form =>
    {
        using IHost host = Build(
            form,
            SetOptions,
            "Grid:Replicas=2 Grid:MemoryMax=50% Grid:Keyspaces:pages:EntriesMax=7 Silo:SiloPort=5 Grid:ShardCount=8",
            static grid => grid.ShardCount = 4);

        GridOptions options = Get<GridOptions>(host);
        Assert.True(options is { Replicas: 2, Profile: GridProfile.Cache, MemoryMax: "50%", ShardCount: 4 });
        Assert.Equal((5, 7), (options.Keyspaces["carts"].EntriesMax, options.Keyspaces["pages"].EntriesMax));
        Assert.Equal((5, "north"), (Get<EndpointOptions>(host).SiloPort, Get<GridZoneOptions>(host).Zone));
    });

    [Fact]
    public void With_another_provider_the_connection_string_can_be_that_of_the_storage() => Assert.All(Forms, form =>
    {
        using IHost host = Build(form, UseProvider, "ConnectionStrings:grid=Host=db;Password=secret Orleans:ClusterId=shop");
        Assert.Equal("shop", Get<ClusterOptions>(host).ClusterId);
    });

    [Fact]
    public void Stored_data_keep_the_default_IDs_of_their_form()
    {
        using IHost named = Build(Form.HostBuilder, UseProvider, "");
        using IHost kept = Build(Form.SiloBuilder, UseProvider, "");
        Assert.True(Get<ClusterOptions>(named) is { ClusterId: "grid", ServiceId: "grid" });
        Assert.True(Get<ClusterOptions>(kept) is { ClusterId: "default", ServiceId: "default" });
    }

    [Theory]
    [InlineData("Silo:ServiceId=carts", "Silo:ServiceId would change the application's ServiceId from 'default' to 'carts'")]
    [InlineData("Silo:ClusterId=shop Orleans:ClusterId=blue", "Silo:ClusterId would change the application's ClusterId from 'blue'")]
    [InlineData("ConnectionStrings:grid=cluster=shop", "ConnectionStrings:grid would change the application's ClusterId")]
    public Task Adding_Grid_to_an_Orleans_cluster_does_not_rename_it(string settings, string reason) =>
        AssertRefusedAsync(() => Build(Form.SiloBuilder, UseProvider, settings), reason);

    [Fact]
    public Task No_form_replaces_an_ID_that_the_code_has_set() => Assert.AllAsync(Forms, static form => AssertRefusedAsync(
        () => Build(form, static silo => silo.Configure<ClusterOptions>(static ids => ids.ServiceId = "shop"), "Silo:ServiceId=carts"),
        "would change the application's ServiceId from 'shop' to 'carts'"));

    [Fact]
    public async Task A_setting_that_would_hide_stored_data_fails_the_startup()
    {
        using TemporaryDirectory folder = new();
        TestRecordStorage records = new();
        int[] ports = Ports.Free(2);
        string data = folder.Sub("data");
        await RunAsync("", static carts => carts.SetAsync("a", "tea", cancellationToken: Token).AsTask());

        await AssertRefusedAsync(() => BuildWith("Grid:ShardCount=3"), "this cluster was created with 2 shards");
        await AssertRefusedAsync(() => BuildWith("Grid:ShardCount=3", new TestRecordStorage()), "this cluster was created with 2 shards");
        await AssertRefusedAsync(() => BuildWith("Grid:RecordStorage=other"), "the storage 'grid' has this cluster's metadata");
        await RunAsync("", static async carts => Assert.Equal("tea", (await carts.GetAsync("a", cancellationToken: Token)).Value));

        // The folder is now that of a silo which has ignored its Silo:SiloPort.
        Directory.Move(Path.Combine(data, $"silo-{ports[0]}"), Path.Combine(data, $"silo-{EndpointOptions.DEFAULT_SILO_PORT}"));
        await AssertRefusedAsync(() => BuildWith(""), "set Silo:SiloPort back to 11111");

        async Task RunAsync(string setting, Func<IKeyspace<string, string>, Task> use)
        {
            using IHost host = BuildWith(setting);
            await host.StartAsync(Token);
            await use(EmbeddedHost.GridOf(host).GetKeyspace<string, string>("carts"));
            await host.StopAsync(Token);
        }

        IHost BuildWith(string setting, TestRecordStorage? emptied = null) => Build(
            Form.SiloBuilder,
            silo =>
            {
                silo.UseLocalhostClustering(ports[0], ports[1], new IPEndPoint(IPAddress.Loopback, ports[0]));
                silo.Services.AddKeyedSingleton<IGrainStorage>(GridConstants.RecordStorage, emptied ?? records);
                silo.Services.AddKeyedSingleton<IGrainStorage>("other", new TestRecordStorage());
            },
            $"{EmbeddedHost.LongTimeout} Grid:ShardCount=2 Silo:SiloPort={ports[0]} {setting}",
            grid => grid.DataDirectory = data);
    }

    private static void SetOptions(ISiloBuilder silo) => silo
        .UseLocalhostClustering(siloPort: 5)
        .Configure<GridZoneOptions>(static zone => zone.Zone = "north")
        .Configure<GridOptions>(static grid =>
        {
            grid.Profile = GridProfile.Cache;
            grid.Replicas = 2;
            grid.Keyspaces["carts"] = new KeyspaceLimits { EntriesMax = 5 };
        });

    private static void UseProvider(ISiloBuilder silo) => silo.Services.AddSingleton<IMembershipTable>(static _ => new NoTable());

    /// <summary>The host reads some options while it is built.</summary>
    private static async Task AssertRefusedAsync(Func<IHost> build, string reason)
    {
        Exception refusal = await Assert.ThrowsAnyAsync<Exception>(async () =>
        {
            using IHost host = build();
            await host.StartAsync(Token);
        });
        Assert.Contains(reason, refusal.Message);
    }

    private static T Get<T>(IHost host)
        where T : class => host.Services.GetRequiredService<IOptions<T>>().Value;

    private static IHost Build(Form form, Action<ISiloBuilder> earlier, string settings, Action<GridOptions>? configure = null) =>
        EmbeddedHost.Build(
            builder =>
            {
                builder.UseOrleans(earlier);
                if (form == Form.HostBuilder)
                    builder.AddGrid(configure);
                else
                    builder.UseOrleans(silo => silo.AddGrid(configure));
            },
            settings.Split(' ', StringSplitOptions.RemoveEmptyEntries));
}
