using System.Collections.Concurrent;
using Grid.Client;
using Grid.Client.Hosting;
using Grid.Consensus;
using Grid.Silo.Contracts;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Xunit;

namespace Grid.Cluster.Tests.Embedding;

/// <summary>Tests silos and clients that reach another cluster with the same cluster ID.</summary>
public sealed class ReusedAddressTests : IAsyncDisposable
{
    private readonly Stack<IHost> _hosts = new();
    private readonly ConcurrentQueue<string> _log = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask DisposeAsync()
    {
        foreach (IHost host in _hosts)
            await EmbeddedHost.StopAsync(host);
    }

    [Fact]
    public async Task Two_clusters_with_data_refuse_each_other_and_both_continue()
    {
        IHost older = await StartClusterAsync("older");
        IHost younger = await StartClusterAsync("younger");
        SiloAddress target = younger.Services.GetRequiredService<ILocalSiloDetails>().SiloAddress;
        VoterPeers peers = older.Services.GetRequiredService<RegisterNode>().Peers;
        await Until.AnswersAsync("the clusters have met", async () =>
            await peers.HandshakeAsync(new HostPort("127.0.0.1", target.Endpoint.Port), Token) is not null);
        Assert.Null(younger.Services.GetRequiredService<RegisterNode>().Rivals.SupersededBy);

        older.Services.GetRequiredService<IGridSiloServiceClient>().At(target).GreetAsync().AsTask().Ignore();
        await UntilLoggedAsync("Refused the silo");
        Assert.Equal("older", await ReadOwnerAsync(older));
        Assert.Equal("younger", await ReadOwnerAsync(younger));
    }

    [Fact]
    public async Task A_client_uses_only_its_installation_and_follows_it_when_it_is_created_again()
    {
        IHost staging = await StartClusterAsync("staging", "Grid:Installation=staging");
        IHost production = await StartClusterAsync("production", "Grid:Installation=production");
        int port = EmbeddedHost.GatewayOf(production).Port;
        using IHost client = EmbeddedHost.Build(
            builder => builder.AddGridClient().Logging.AddProvider(new LineLog(_log)),
            $"ConnectionStrings:grid={EmbeddedHost.GatewayOf(staging)},127.0.0.1:{port};installation=production");
        await client.StartAsync(Token);
        await UntilLoggedAsync("Refused a gateway");
        for (int key = 0; key < 32; key++)
            await OwnersOf(client).SetAsync($"{key}", "client", cancellationToken: Token);
        for (int key = 0; key < 32; key++)
            Assert.Equal("client", (await OwnersOf(production).GetAsync($"{key}", cancellationToken: Token)).Value);

        await EmbeddedHost.StopAsync(_hosts.Pop());
        await StartClusterAsync("restored", "Grid:Installation=production", $"Silo:GatewayPort={port}");
        Assert.Equal("restored", await ReadOwnerAsync(client));
        await UntilLoggedAsync("The client now uses");
        await client.StopAsync(Token);
    }

    [Fact]
    public async Task A_client_switches_at_once_to_a_declared_standby_behind_its_load_balancer_and_back()
    {
        IHost east = await StartClusterAsync("east", "Grid:Installation=east");
        IHost west = await StartClusterAsync("west", "Grid:Installation=west");
        using SwitchedGateway balancer = new(EmbeddedHost.GatewayOf(east));
        balancer.SwitchOn();
        using IHost client = EmbeddedHost.Build(
            builder => builder.AddGridClient().Logging.AddProvider(new LineLog(_log)),
            $"ConnectionStrings:grid={balancer.Address};failover=east, west");
        await client.StartAsync(Token);

        foreach ((IHost cluster, string owner) in (IEnumerable<(IHost, string)>)[(west, "west"), (east, "east")])
        {
            balancer.Target = EmbeddedHost.GatewayOf(cluster);
            balancer.SwitchOff();
            balancer.SwitchOn();
            await Until.AnswersAsync($"the client uses {owner}", async () => await ReadOwnerAsync(client) == owner);
        }

        Assert.Equal(2, _log.Count(static line => line.StartsWith("The client now uses", StringComparison.Ordinal)));
        await client.StopAsync(Token);
    }

    private static IKeyspace<string, string> OwnersOf(IHost host) => EmbeddedHost.GridOf(host).GetKeyspace<string, string>("owners");

    private static async Task<string?> ReadOwnerAsync(IHost host) =>
        (await OwnersOf(host).GetAsync("owner", cancellationToken: Token)).Value;

    private Task UntilLoggedAsync(string start) =>
        Until.TrueAsync($"the log has '{start}'", () => _log.Any(line => line.StartsWith(start, StringComparison.Ordinal)));

    private async Task<IHost> StartClusterAsync(string owner, params string[] settings)
    {
        IHost silo = EmbeddedHost.BuildSilo(_log, ["Silo:SiloPort=0", "Silo:GatewayPort=0", "Grid:ShardCount=4", .. settings]);
        _hosts.Push(silo);
        await silo.StartAsync(Token);
        await OwnersOf(silo).SetAsync("owner", owner, cancellationToken: Token);
        return silo;
    }
}
