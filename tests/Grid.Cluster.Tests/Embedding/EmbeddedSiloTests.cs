using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Client.Hosting;
using Grid.Consensus;
using Grid.Node.Copies;
using Grid.Silo;
using Grid.Silo.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Xunit;

namespace Grid.Cluster.Tests.Embedding;

/// <summary>Tests a silo that is embedded in an application's host.</summary>
public sealed class EmbeddedSiloTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Three_applications_are_one_cluster_by_configuration_alone()
    {
        IHost first = await EmbeddedHost.StartSiloAsync();
        string join = $"ConnectionStrings:grid=127.0.0.1:{EmbeddedHost.EndpointsOf(first).SiloPort};cluster=grid";
        IHost[] others = await Task.WhenAll(EmbeddedHost.StartSiloAsync(join), EmbeddedHost.StartSiloAsync(join, "Silo:Name=third"));
        try
        {
            await EmbeddedHost.GridOf(others[0]).GetKeyspace<string, string>("a").SetAsync("key", "value", cancellationToken: Token);
            Assert.Equal("value", (await EmbeddedHost.GridOf(others[1]).GetKeyspace<string, string>("a").GetAsync("key", cancellationToken: Token)).Value);

            // The silo learns of newly joined silos after a short delay.
            IGridOperatorGrain grid = first.Services.GetRequiredService<IGrainFactory>().GetGrain<IGridOperatorGrain>(0);
            ClusterStatus? status = null;
            await Until.AnswersAsync("the first one knows all three", async () =>
            {
                try
                {
                    return (status = await grid.GetStatusAsync()).Silos.Count == 3;
                }
                catch (Exception noAnswer) when (noAnswer is OrleansException or TimeoutException)
                {
                    // Calls can be lost while a cluster forms, and a stalled machine answers none within ten seconds.
                    return false;
                }
            });
            Assert.Contains(status!.Silos, static silo => silo.Name == "third");
        }
        finally
        {
            await Task.WhenAll(others.Select(EmbeddedHost.StopAsync));
            await EmbeddedHost.StopAsync(first);
        }
    }

    /// <summary>Checks the shards before making any call, because a call would wait for the new cluster to finish starting.</summary>
    [Fact]
    public async Task The_first_calls_after_the_start_find_every_shard_served()
    {
        // Startup waits for the shards, up to this limit.
        IHost host = await EmbeddedHost.StartSiloAsync("Grid:ShardCount=64", "Silo:StartWaitSeconds=120");
        CopyHost copies = host.Services.GetRequiredService<CopyHost>();
        Assert.All(Enumerable.Range(0, 64), shard => Assert.True(copies.Find(shard)?.Primary is { IsDown: false }, $"Shard {shard} is not served."));
        KeyValuePair<int, int>[] entries = [.. Enumerable.Range(0, 1000).Select(static i => KeyValuePair.Create(i, i))];
        await EmbeddedHost.GridOf(host).GetKeyspace<int, int>("a").SetManyAsync(entries, cancellationToken: Token);
        await EmbeddedHost.StopAsync(host);
    }

    /// <summary>
    /// The next user of a temporary port is probably another silo, which would join whatever listens at the remembered addresses.
    /// </summary>
    [Theory]
    [InlineData("0", false)]
    [InlineData("11111", true)]
    public void A_silo_remembers_others_only_by_a_port_that_it_keeps(string port, bool remembers)
    {
        using IHost host = EmbeddedHost.Build(static builder => builder.AddGrid(), $"Silo:SiloPort={port}");
        RememberedSilos remembered = new(host.Services.GetRequiredService<RegisterSettings>(), NullLogger.Instance);
        Assert.Equal(remembers, remembered.Place is not null);
    }

    [Fact]
    public async Task An_application_whose_empty_cluster_yields_stops_with_an_error_and_the_other_keeps_its_data()
    {
        IHost established = await EmbeddedHost.StartSiloAsync();
        IKeyspace<string, string> data = EmbeddedHost.GridOf(established).GetKeyspace<string, string>("a");
        await data.SetAsync("key", "kept", cancellationToken: Token);
        using IHost newcomer = await EmbeddedHost.StartSiloAsync();

        Task running = newcomer.WaitForShutdownAsync(Token);
        RegisterNode node = established.Services.GetRequiredService<RegisterNode>();
        HostPort address = new("127.0.0.1", EmbeddedHost.EndpointsOf(newcomer).SiloPort);
        await Until.AnswersAsync("the clusters have met", async () =>
            await node.Peers.HandshakeAsync(address, Token) is not null || running.IsCompleted);
        GridException reason = await Assert.ThrowsAsync<GridException>(() => running.WaitAsync(Until.Limit, Token));
        Assert.StartsWith("There are two clusters named 'grid'", reason.Message, StringComparison.Ordinal);
        Assert.NotEmpty(newcomer.Services.GetRequiredService<GridHealth>().Obstacles());
        Assert.Equal("kept", (await data.GetAsync("key", cancellationToken: Token)).Value);
        await EmbeddedHost.StopAsync(established);
    }

    [Fact]
    public void A_connection_string_without_silos_is_reported()
    {
        IConfiguration gateways = new ConfigurationBuilder()
            .AddInMemoryCollection([new("ConnectionStrings:grid", "gateways=127.0.0.1:1")]).Build();
        Assert.Contains("lists only gateways", Assert.Single(new EmbeddedSettings(gateways).Read().Warnings), StringComparison.Ordinal);
    }

    /// <summary>None of the silos listens yet, so with this many the operating system would assign some ports twice.</summary>
    [Fact]
    public void Silos_of_one_process_that_are_about_to_start_have_ports_of_their_own()
    {
        IConfiguration any = new ConfigurationBuilder().AddInMemoryCollection([new("Silo:SiloPort", "0"), new("Silo:GatewayPort", "0")]).Build();
        SiloSection[] silos = [.. Enumerable.Range(0, 300).Select(_ => new EmbeddedSettings(any).Read().Silo)];
        Assert.Distinct(silos.SelectMany(static silo => new[] { silo.SiloPort, silo.GatewayPort }));
    }

    [Fact]
    public async Task Everything_that_is_wrong_is_named_at_start()
    {
        using IHost host = EmbeddedHost.Build(
            static builder => builder.AddGrid(),
            "Grid:ShardCount=many", "Grid:Replicas=9", "Silo:SiloPort=70000", "Silo:ClusterId=a", "ConnectionStrings:grid=127.0.0.1:11111;cluster=b", "Silo:Address=no host");
        OptionsValidationException refusal = await Assert.ThrowsAsync<OptionsValidationException>(() => host.StartAsync(Token));
        Assert.Equal(
            [
                "Silo:SiloPort is 70000; it must be 1 to 65535 (or 0).",
                "Grid:ShardCount is 'many'; a whole number is expected.",
                "Grid:Replicas is 9; it must be 0 to 6.",
                "Silo:ClusterId is 'a', but ConnectionStrings:grid specifies cluster=b. Remove one of them.",
                "Silo:Address is 'no host', which is not an IP address or a resolvable host name. Set it to the address at which other silos and clients reach this silo.",
            ],
            refusal.Failures);
    }

    [Fact]
    public async Task A_port_that_is_taken_is_named_with_its_setting()
    {
        using System.Net.Sockets.TcpListener other = new(System.Net.IPAddress.Loopback, 0);
        other.Start();
        int port = ((System.Net.IPEndPoint)other.LocalEndpoint).Port;
        GridException taken = await Assert.ThrowsAsync<GridException>(() => EmbeddedHost.StartSiloAsync($"Silo:GatewayPort={port}"));
        Assert.StartsWith($"Port {port} of 127.0.0.1 (Silo:GatewayPort) is in use by another process", taken.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Clustering_by_code_without_a_storage_that_silos_share_is_refused()
    {
        using IHost host = EmbeddedHost.Build(static builder =>
        {
            builder.UseOrleans(static silo => silo.Services.AddSingleton<IMembershipTable>(static _ => new NoTable()));
            builder.AddGrid();
        });
        OrleansConfigurationException refusal = await Assert.ThrowsAsync<OrleansConfigurationException>(() => host.StartAsync(Token));
        Assert.Contains("no grain storage 'grid'", refusal.Message, StringComparison.Ordinal);
    }

    /// <summary>Configures a client and then sets up a silo manually, as programs did before hosts could embed a grid.</summary>
    [Fact]
    public async Task A_manually_configured_silo_is_accepted_after_the_client_and_code_overrides_configuration()
    {
        using IHost host = EmbeddedHost.Build(
            static builder =>
            {
                builder.AddGridClient(static options => options.Timeout = TimeSpan.FromSeconds(20));
                builder.UseOrleans(static silo => silo.UseLocalhostClustering());
                builder.AddGrid(static options => options.ShardCount = 4);
            },
            "Silo:SiloPort=0", "Silo:GatewayPort=0", "Silo:ClusterId=mine", "Grid:ShardCount=8", "Orleans:ClusterId=theirs");
        await host.StartAsync(Token);
        Assert.Equal(4, host.Services.GetRequiredService<GridSettings>().Current.ShardCount);
        Assert.Equal("mine", host.Services.GetRequiredService<IOptions<ClusterOptions>>().Value.ClusterId);
        Assert.Equal(TimeSpan.FromSeconds(20), host.Services.GetRequiredService<IOptions<GridClientOptions>>().Value.Timeout);
        await EmbeddedHost.GridOf(host).GetKeyspace<string, int>("a").SetAsync("key", 1, options: new CallOptions { Timeout = Until.Limit }, cancellationToken: Token);
        await host.StopAsync(Token);
    }

    [Fact]
    public void Added_again_the_grid_only_changes_options()
    {
        using IHost host = EmbeddedHost.Build(static builder =>
        {
            builder.AddGrid(static options => options.ShardCount = 4);
            AssertOnlyOptions(builder.Services, () => builder.AddGrid(static options => options.Replicas = 2));
            builder.UseOrleans(static silo => AssertOnlyOptions(silo.Services, () => silo.AddGrid(static options => options.MinInSync = 1)));
        });
        GridOptions options = host.Services.GetRequiredService<IOptions<GridOptions>>().Value;
        Assert.Equal((4, 2, 1), (options.ShardCount, options.Replicas, options.MinInSync));

        static void AssertOnlyOptions(IServiceCollection services, Action addAgain)
        {
            ServiceDescriptor[] before = [.. services];
            addAgain();
            Assert.Equal(typeof(IConfigureOptions<GridOptions>), Assert.Single(services.Except(before)).ServiceType);
        }
    }

    [Fact]
    public async Task Settings_follow_the_configuration_while_the_silo_runs_unless_they_are_wrong()
    {
        using IHost host = EmbeddedHost.Build(static builder => builder.AddGrid(static options => options.Replicas = 2), "Silo:SiloPort=0", "Silo:GatewayPort=0", "Grid:ShardCount=4");
        await host.StartAsync(Token);
        IConfigurationRoot configuration = (IConfigurationRoot)host.Services.GetRequiredService<IConfiguration>();
        GridSettings settings = host.Services.GetRequiredService<GridSettings>();

        Change("Grid:MaxCohort", "3");
        Assert.Equal((3, 2), (settings.Current.MaxCohort, settings.Current.Replicas));
        Change("Grid:MaxCohort", "many");
        Change("Grid:ShardCount", "8");
        Assert.Equal((3, 4), (settings.Current.MaxCohort, settings.Current.ShardCount));
        await host.StopAsync(Token);

        void Change(string key, string value)
        {
            configuration[key] = value;
            configuration.Reload();
        }
    }
}
