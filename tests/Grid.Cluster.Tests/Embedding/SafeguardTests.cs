using System.Collections.Concurrent;
using Grid.Client;
using Grid.Cluster.Tests.Replication;
using Grid.Cluster.Tests.Server;
using Grid.Server.Configuration;
using Grid.Silo;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Storage;
using Xunit;

namespace Grid.Cluster.Tests.Embedding;

/// <summary>Tests that a silo never runs with less durability or security than its settings ask for.</summary>
public sealed class SafeguardTests
{
    private const string Refusal = "less durability or security";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("Grid:DataDirectroy=data", "Grid:DataDirectory")]
    [InlineData("Grid:DataDir=data", "Grid:DataDirectory")]
    [InlineData("Gird:DataDirectory=data", "Grid:DataDirectory")]
    [InlineData("Silo:DataDirectory=data", "Grid:DataDirectory")]
    [InlineData("Grid:Profle=Production", "Grid:Profile")]
    [InlineData("Grid:Replicas=1 Grid:Replikas=2", "Grid:Replicas")]
    [InlineData("Grid:Profile=Cache Grid:Keyspaces:carts:Evictoin=None", "carts:Eviction")]
    [InlineData("Grid:Security:Certificate=silo.crt", "Security:Certificate")]
    [InlineData("GridSecurty:Certificate=silo.crt", "Security:Certificate")]
    [InlineData("GridSecurity:Certficate=silo.crt", "Security:Certificate")]
    [InlineData("Security:Encryption=Required", "nothing is encrypted")]
    [InlineData("Security:Authority=ca.crt", "nothing is encrypted")]
    public async Task No_host_starts_with_a_safeguard_that_has_no_effect(string settings, string reason)
    {
        await AssertRefusedAsync(BuildManual(settings), reason);
        string[] withPorts = ["Silo:SiloPort=0", "Silo:GatewayPort=0", .. settings.Split(' ')];
        await AssertRefusedAsync(EmbeddedHost.Build(static builder => builder.AddGrid(), withPorts), reason);
        Assert.Contains(reason, Assert.Single(ErrorsOfServer(settings)));
    }

    [Theory]
    [InlineData("Grid_DataDirectory=data", true)]
    [InlineData("Security:Certficate=silo.crt", true)]
    [InlineData("Securty:Certificate=silo.crt", true)]
    [InlineData("Security:Adminstrator=anna", true)]
    [InlineData("DataDirectory=data", true)]
    [InlineData("Security:CertFile=silo.crt", true)]
    [InlineData("Security:Cert=silo.crt Security:AllowInsecure=true", true)]
    [InlineData("Security:Admin=anna Security:AllowInsecure=true", true)]
    [InlineData("Grid:DataDirectory=data Grid:FlushMsec=1", true)]
    [InlineData("Clustering:Silo=127.0.0.1:1", true)]
    [InlineData("Grid:ShardCuont=3 Grid://DataDirectory=data Security:Administrator=anna", false)]
    public void All_keys_of_the_server_are_meant_for_Grid(string settings, bool isRefused) =>
        Assert.Equal(isRefused, ErrorsOfServer(settings).Count > 0);

    [Fact]
    public Task An_application_with_its_own_keys_starts() => AssertServesAsync(BuildManual(
        "Grid:Profiler=true Grid:Zone=north Grid:Replica=eu Grid:Export:DataDirectory=out " +
        "DataDirectory=files Security:Authority=https://login.example Security:Encryption=AES Security:Key=secret " +
        "Security:CertificatePath=web.pfx Security:Administrators=anna Security:AdministratorPassword=secret"));

    [Fact]
    public async Task With_a_GridSecurity_section_every_key_of_Security_belongs_to_the_application()
    {
        ConcurrentQueue<string> log = new();
        string[] own =
            ["Security:Certificate=web.pfx", "Security:Key=signing-secret", "Security:User=anna", "Security:Encryption=Required"];
        IHost host = EmbeddedHost.BuildSilo(
            log, ["Silo:SiloPort=0", "Silo:GatewayPort=0", "Grid:ShardCount=2", "GridSecurity:TokenAudience=shop", .. own]);
        GridSecurityOptions security = host.Services.GetRequiredService<IOptions<GridSecurityOptions>>().Value;

        await AssertServesAsync(host);

        Assert.Equivalent(new GridSecurityOptions { TokenAudience = "shop" }, security);
        Assert.Single(log, static line => line.StartsWith("Grid ignores Security:Certificate", StringComparison.Ordinal));
        Assert.DoesNotContain(log, static line => line.Contains("signing-secret", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_near_miss_outside_the_sections_of_Grid_only_causes_a_warning()
    {
        ConcurrentQueue<string> log = new();
        string[] own =
        [
            "GRID_REPLICAS=3", "Grid_DataDirectory=data", "Security:Encryption:SslMode=Require", "Security:Certificates=/etc/shop",
            "Security:Authority:SigningCertificate=idp.pem", "Securty:Certificate=silo.crt", "Security:Adminstrator=anna",
        ];

        await AssertServesAsync(EmbeddedHost.BuildSilo(log, ["Silo:SiloPort=0", "Silo:GatewayPort=0", "Grid:ShardCount=2", .. own]));

        Assert.All(own, setting =>
            Assert.Single(log, line => line.StartsWith($"Grid ignores {setting.Split('=')[0]}", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task An_application_starts_if_its_code_provides_what_the_keys_ask_for()
    {
        using TemporaryDirectory folder = new();
        await AssertServesAsync(BuildManual(
            "Grid:DataDir=data Grid:Replicas=1 Security:Encryption=Required",
            silo => silo
                .Configure<GridOptions>(grid => grid.DataDirectory = folder.Sub("data"))
                .Configure<SiloConnectionOptions>(static connections => connections.ConfigureSiloInboundConnection(static _ => { }))));
    }

    [Fact]
    public async Task A_reload_with_a_misspelled_safeguard_keeps_the_settings()
    {
        ConcurrentQueue<string> log = new();
        using IHost host = EmbeddedHost.BuildSilo(log, "Silo:SiloPort=0", "Silo:GatewayPort=0", "Grid:ShardCount=2", "Grid:Replicas=2");
        await host.StartAsync(Token);
        IConfigurationRoot configuration = (IConfigurationRoot)host.Services.GetRequiredService<IConfiguration>();

        configuration["Grid:Replicas"] = "1";
        configuration["Grid:Replikas"] = "3";
        configuration.Reload();

        Assert.Equal(2, host.Services.GetRequiredService<GridSettings>().Current.Replicas);
        Assert.Contains(log, static line => line.Contains(Refusal, StringComparison.Ordinal));
        await host.StopAsync(Token);
    }

    private static async Task AssertRefusedAsync(IHost host, string reason)
    {
        using (host)
        {
            string message = (await Assert.ThrowsAsync<OrleansConfigurationException>(() => host.StartAsync(Token))).Message;
            Assert.Contains(Refusal, message);
            Assert.Contains(reason, message);
        }
    }

    private static async Task AssertServesAsync(IHost host)
    {
        await host.StartAsync(Token);
        IKeyspace<string, string> carts = EmbeddedHost.GridOf(host).GetKeyspace<string, string>("carts");
        Assert.True((await carts.SetAsync("a", "tea", cancellationToken: Token)).Applied);
        await EmbeddedHost.StopAsync(host);
    }

    private static IHost BuildManual(string settings, Action<ISiloBuilder>? configure = null) => EmbeddedHost.Build(
        builder => builder.UseOrleans(silo =>
        {
            int[] ports = Ports.Free(2);
            silo.Services.AddKeyedSingleton<IGrainStorage>("durable", new TestRecordStorage());
            silo.UseLocalhostClustering(ports[0], ports[1]).AddGrid(static grid => grid.ShardCount = 2);
            configure?.Invoke(silo);
        }),
        settings.Split(' '));

    private static List<string> ErrorsOfServer(string settings)
    {
        Dictionary<string, string?> keys = settings.Split(' ').Select(static setting => setting.Split('='))
            .ToDictionary(static pair => pair[0], static string? (pair) => pair[1]);
        ServerSettings.TryRead(ServerConfiguration.Load(null, keys), out List<string> errors, out _, startsSilo: true);
        return errors;
    }
}
