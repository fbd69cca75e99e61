using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using Grid.Client;
using Grid.Client.Hosting;
using Grid.Client.Security;
using Grid.Cluster.Tests.Embedding;
using Grid.Security;
using Grid.Silo;
using Grid.Silo.Requests;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.Security;

/// <summary>Tests clients that exceed a silo's limits.</summary>
public sealed class ClientLimitTests
{
    private static readonly CallOptions Soon = new() { Timeout = TimeSpan.FromMilliseconds(500) };

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Excess_requests_are_rejected_without_effect()
    {
        ClientAccount account = default;
        IHost silo = EmbeddedHost.Build(
            builder =>
            {
                builder.AddGrid();
                builder.UseOrleans(orleans => orleans.AddIncomingGrainCallFilter(call =>
                {
                    if (CallGate.IsOfClient(call))
                        account = ClientLimits.AccountOf(call);
                    return call.Invoke();
                }));
            },
            "Silo:SiloPort=0", "Silo:GatewayPort=0", "Grid:ShardCount=1", "Grid:ClientRequestsMax=1");
        await silo.StartAsync(Token);

        // The client makes only grain calls, whose account the filter finds.
        using IHost client = EmbeddedHost.Build(
            static builder => builder.UseOrleansClient().AddGridClient(static options => options.BundlesInFlightMax = 0),
            "Orleans:Clustering:ProviderType=Grid",
            $"ConnectionStrings:grid={EmbeddedHost.GatewayOf(silo)}");
        client.Services.GetRequiredService<CarrierOptions>().UsesGrainCalls = true;
        await client.StartAsync(Token);
        IKeyspace<int, int> keyspace = EmbeddedHost.GridOf(client).GetKeyspace<int, int>("orders");

        // A watcher has a request in flight for as long as nothing changes, which must not keep out the others.
        using CancellationTokenSource enough = CancellationTokenSource.CreateLinkedTokenSource(Token);
        Task watching = WatchAsync(keyspace, enough.Token);
        await Until.TrueAsync("the poll waits", () => silo.Services.GetRequiredService<FrontCalls>().Count > 0);
        Assert.Null(silo.Services.GetRequiredService<ClientLimits>().Enter(account, bytes: 1, out _));
        int key = 0;
        GridOverloadedException? refused = null;
        await Until.AnswersAsync("a write is refused alongside another request", async () =>
            (refused = await Record.ExceptionAsync(() => keyspace.SetAsync(++key, 1, options: Soon, cancellationToken: Token).AsTask()) as GridOverloadedException) is not null);
        Assert.Contains("Grid:ClientRequestsMax", refused!.Message, StringComparison.Ordinal);
        Assert.False((await EmbeddedHost.GridOf(silo).GetKeyspace<int, int>("orders").GetAsync(key, cancellationToken: Token)).Found);
        Assert.True(silo.Services.GetRequiredService<ClientLimits>().Refused.Requests > 0);

        // Remove the limit, which needs no restart.
        Assert.Empty(silo.Services.GetRequiredService<GridSettings>().Change(static settings => settings.ClientRequestsMax = 0));
        await keyspace.SetAsync(key, 1, cancellationToken: Token);
        await enough.CancelAsync();
        await watching;
        await client.StopAsync(CancellationToken.None);
        await EmbeddedHost.StopAsync(silo);
    }

    [Fact]
    public async Task A_user_has_as_many_connections_as_are_allowed()
    {
        IHost silo = await EmbeddedHost.StartSiloAsync("Grid:ClientConnectionsMax=1", "Security:Administrator=boss", $"Security:AdministratorPassword={CheapHash.Of("secret")}");
        using IHost client = EmbeddedHost.Build(static builder => builder.AddGridClient(), $"ConnectionStrings:grid={EmbeddedHost.GatewayOf(silo)}", "Security:User=boss", "Security:UserPassword=secret");
        await client.StartAsync(Token);
        (LoginAnswer answer, string why) = await LogInAsync(silo);
        Assert.Equal(LoginAnswer.Later, answer);
        Assert.Contains("Grid:ClientConnectionsMax", why, StringComparison.Ordinal);
        Assert.True(silo.Services.GetRequiredService<ClientLimits>().Refused.Connections > 0);
        await client.StopAsync(CancellationToken.None);
        await EmbeddedHost.StopAsync(silo);
    }

    /// <summary>Silent connections must not crowd out clients that authenticate.</summary>
    [Fact]
    public async Task Unauthenticated_connections_are_closed_to_free_slots()
    {
        IHost silo = await EmbeddedHost.StartSiloAsync("Grid:PendingConnectionsMax=2");
        PendingConnections pending = silo.Services.GetRequiredService<PendingConnections>();
        foreach (IPEndPoint port in new[] { EmbeddedHost.GatewayOf(silo), new IPEndPoint(IPAddress.Loopback, EmbeddedHost.EndpointsOf(silo).SiloPort) })
        {
            long refused = pending.Refused;
            TcpClient[] silent = [await ConnectAsync(port), await ConnectAsync(port), await ConnectAsync(port)];
            await Until.TrueAsync("one of three is refused", () => pending.Refused > refused);
            await Until.TrueAsync("it is closed", () => silent.Any(static connection => connection.Client.Poll(0, SelectMode.SelectRead)));
            Array.ForEach(silent, static connection => connection.Dispose());
        }

        using IHost client = EmbeddedHost.Build(static builder => builder.AddGridClient(), $"ConnectionStrings:grid={EmbeddedHost.GatewayOf(silo)}");
        await client.StartAsync(Token);
        await EmbeddedHost.GridOf(client).GetKeyspace<int, int>("orders").SetAsync(1, 1, cancellationToken: Token);
        await client.StopAsync(CancellationToken.None);
        await EmbeddedHost.StopAsync(silo);
    }

    private static async Task<TcpClient> ConnectAsync(IPEndPoint port)
    {
        TcpClient connection = new();
        await connection.ConnectAsync(port, Token);
        return connection;
    }

    private static async Task WatchAsync(IKeyspace<int, int> keyspace, CancellationToken enough)
    {
        try
        {
            await foreach (GridChange<int, int> change in keyspace.WatchAsync(cancellationToken: enough))
                Assert.True(change.Key >= 0);
        }
        catch (OperationCanceledException) when (enough.IsCancellationRequested)
        {
            // The test has already made its assertions.
        }
    }

    private static async Task<(LoginAnswer Answer, string Text)> LogInAsync(IHost silo)
    {
        using TcpClient connection = new();
        await connection.ConnectAsync(EmbeddedHost.GatewayOf(silo), Token);
        await connection.GetStream().WriteAsync(LoginFrame.Login("boss", "secret"), Token);
        return await LoginFrame.ReadAnswerAsync(PipeReader.Create(connection.GetStream()), Token);
    }
}
