using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Grid.Client;
using Grid.Client.Hosting;
using Grid.Consensus;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging.Abstractions;
using Orleans.Configuration;
using Xunit;

namespace Grid.Cluster.Tests.Embedding;

/// <summary>Tests the startup of a client's host.</summary>
public sealed class ClientStartTests(EmbeddedSilo silo) : IClassFixture<EmbeddedSilo>
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_connection_string_is_enough(bool isBalanced)
    {
        using Balancer balancer = new(EmbeddedHost.GatewayOf(silo.Host));
        EndPoint address = isBalanced ? balancer.Address : EmbeddedHost.GatewayOf(silo.Host);
        using IHost client = EmbeddedHost.Build(static builder => builder.AddGridClient(), $"ConnectionStrings:grid={address};cluster=shop");
        await client.StartAsync(Token);
        await EmbeddedHost.GridOf(client).GetKeyspace<string, int>("a").SetAsync("key", 1, cancellationToken: Token);
        Assert.Equal(1, (await EmbeddedHost.GridOf(silo.Host).GetKeyspace<string, int>("a").GetAsync("key", cancellationToken: Token)).Value);
        await client.StopAsync(Token);
    }

    [Fact]
    public async Task A_program_without_a_host_connects_at_its_first_call()
    {
        ServiceCollection services = new();
        services.AddLogging();
        services.AddGridClient(options => (options.ConnectionString, options.Timeout, options.ConnectTimeout) = ($"{EmbeddedHost.GatewayOf(silo.Host)};cluster=shop", Until.Limit, Until.Limit));
        await using ServiceProvider provider = services.BuildServiceProvider();
        await provider.GetRequiredService<IGrid>().GetKeyspace<string, int>("b").SetAsync("key", 1, cancellationToken: Token);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_silo_of_another_cluster_is_named_at_once(bool ownOrleansClient)
    {
        IPEndPoint gateway = EmbeddedHost.GatewayOf(silo.Host);
        using IHost client = EmbeddedHost.Build(
            builder =>
            {
                if (ownOrleansClient)
                    builder.UseOrleansClient(orleans => orleans.UseStaticClustering(gateway).Configure<ClusterOptions>(static cluster => cluster.ClusterId = "grid").AddGridClient());
                else
                    builder.AddGridClient();
            },
            $"ConnectionStrings:grid={gateway}");
        long began = Stopwatch.GetTimestamp();
        GridException refusal = await Assert.ThrowsAsync<GridException>(() => client.StartAsync(Token));
        Assert.Contains("belongs to cluster 'shop', but this client expects cluster 'grid'", refusal.Message, StringComparison.Ordinal);

        // The search for a silo may last two minutes. A gateway that does not identify its cluster within 2 s is asked again when Orleans
        // retries after 10 s.
        Assert.InRange(Stopwatch.GetElapsedTime(began), TimeSpan.Zero, TimeSpan.FromMinutes(1));

        // The silo logs the rejection after it has notified the client.
        await Until.TrueAsync("the silo's log names its cluster", () => silo.Log.Any(static line => line.EndsWith("was refused: this is cluster 'shop'. Check the client's cluster ID and silo addresses", StringComparison.Ordinal)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_client_that_is_given_a_silo_port_names_the_gateway_port(bool logsIn)
    {
        EndpointOptions ports = EmbeddedHost.EndpointsOf(silo.Host);
        string[] login = logsIn ? ["Security:User=anna", "Security:UserPassword=unused", "Security:AllowInsecure=true"] : [];
        using IHost client = EmbeddedHost.Build(
            static builder => builder.AddGridClient(), [$"ConnectionStrings:grid=127.0.0.1:{ports.SiloPort};cluster=shop", .. login]);
        GridException refusal = await Assert.ThrowsAnyAsync<GridException>(() => client.StartAsync(Token));
        Assert.Contains($"clients must use this silo's gateway port, {ports.GatewayPort}", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_silo_that_is_given_a_gateway_port_names_the_silo_port()
    {
        EndpointOptions ports = EmbeddedHost.EndpointsOf(silo.Host);
        RegisterSettings settings = silo.Host.Services.GetRequiredService<RegisterSettings>() with
        {
            Address = new IPEndPoint(IPAddress.Loopback, 1),
            GatewayPort = 0,
            Silos = [new HostPort("127.0.0.1", ports.GatewayPort)],
        };
        await using RegisterNode joiner = new(settings, new VoterHost(null, NullLogger<VoterHost>.Instance), NullLogger<RegisterNode>.Instance);
        OrleansConfigurationException refusal = await Assert.ThrowsAsync<OrleansConfigurationException>(() => joiner.JoinAsync(Token));
        Assert.Contains($"is the gateway port of the silo whose silo port is {ports.SiloPort}.", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task If_no_silo_listens_the_start_fails_with_the_address()
    {
        using Socket refused = EmbeddedHost.BindRefused();
        int port = ((IPEndPoint)refused.LocalEndPoint!).Port;
        using IHost client = EmbeddedHost.Build(static builder => builder.AddGridClient(static options => options.ConnectTimeout = TimeSpan.FromMilliseconds(700)), $"ConnectionStrings:grid=localhost:{port}");
        GridUnavailableException silence = await Assert.ThrowsAsync<GridUnavailableException>(() => client.StartAsync(Token));
        Assert.StartsWith($"No silo of cluster 'grid' responded at localhost:{port} within 0.7 s: ", silence.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("will retry", silence.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_orleans_client_that_the_application_sets_up_later_is_taken_as_it_is()
    {
        using IHost client = EmbeddedHost.Build(
            builder =>
            {
                builder.AddGridClient();
                builder.UseOrleansClient(orleans => orleans.UseStaticClustering(EmbeddedHost.GatewayOf(silo.Host)).Configure<ClusterOptions>(static cluster => cluster.ClusterId = "shop"));
            },
            "ConnectionStrings:grid=127.0.0.1:1");
        await client.StartAsync(Token);
        await EmbeddedHost.GridOf(client).GetKeyspace<string, int>("c").SetAsync("key", 1, cancellationToken: Token);
        await client.StopAsync(Token);
    }

    [Fact]
    public void A_connection_string_for_something_else_is_refused_with_its_name()
    {
        using IHost client = EmbeddedHost.Build(static builder => builder.AddGridClient(), "ConnectionStrings:grid=Host=db;Password=hush");
        string message = Assert.Throws<Microsoft.Extensions.Options.OptionsValidationException>(() => EmbeddedHost.GridOf(client)).Message;
        Assert.StartsWith("ConnectionStrings:grid has an unrecognized setting in part 1", message, StringComparison.Ordinal);
    }
}
