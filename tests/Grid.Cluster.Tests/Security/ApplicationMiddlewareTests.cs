using System.Net;
using System.Net.Sockets;
using Grid.Client;
using Grid.Client.Security;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Server;
using Grid.Consensus;
using Grid.Silo;
using Grid.Silo.Membership;
using Grid.Testing;
using Grid.Transport.Connections;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Xunit;

namespace Grid.Cluster.Tests.Security;

/// <summary>An application that secures Orleans' connections with its own middleware, as <c>UseTls</c> does.</summary>
public sealed class ApplicationMiddlewareTests : IDisposable
{
    private static readonly byte[] Heartbeat = [.. VoterFrame.Opening, .. HeartbeatFrame()];

    private readonly TemporaryDirectory _home = new();
    private readonly ClusterSecurity _tls;

    public ApplicationMiddlewareTests()
    {
        TestAuthority authority = new(_home.Sub("authority"));
        GridSecurityOptions options = new() { Certificate = authority.Issue("application"), Authority = authority.Root };
        _tls = new ClusterSecurity(Options.Create(options), NullLogger<ClusterSecurity>.Instance) { HandshakeTime = Until.Limit };
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose() => _home.Dispose();

    [Fact]
    public async Task Every_connection_passes_the_middleware_in_either_registration_order()
    {
        string[] users = ["Security:Administrator=boss", $"Security:AdministratorPassword={CheapHash.Of("secret")}"];
        IHost first = await StartSiloAsync(isGridFirst: true, users);
        IHost second = await StartSiloAsync(isGridFirst: false, [.. users, Join(first)]);
        using IHost client = EmbeddedHost.Build(
            builder =>
            {
                builder.UseOrleansClient().AddGridClient();
                builder.Services.PostConfigure<ClientConnectionOptions>(options => options.ConfigureConnection(Connect));
            },
            "Orleans:Clustering:ProviderType=Grid",
            $"ConnectionStrings:grid={EmbeddedHost.GatewayOf(first)},{EmbeddedHost.GatewayOf(second)}",
            "Security:User=boss",
            "Security:UserPassword=secret");
        await client.StartAsync(Token);
        await EmbeddedHost.GridOf(client).GetKeyspace<int, int>("orders").SetAsync(1, 2, cancellationToken: Token);
        Assert.Equal(2, (await EmbeddedHost.GridOf(second).GetKeyspace<int, int>("orders").GetAsync(1, cancellationToken: Token)).Value);

        foreach (IHost silo in new[] { first, second })
        {
            string name = silo.Services.GetRequiredService<SiloMembership>().Local;
            EndpointOptions ports = EmbeddedHost.EndpointsOf(silo);
            byte[] bundles = new Handshake(Handshake.CurrentVersion, IsRejected: false, name).ToBytes();
            (int Port, byte[] Request)[] protocols =
            [
                (ports.GatewayPort, bundles),
                (ports.GatewayPort, LoginFrame.Login("boss", "secret")),
                (ports.SiloPort, new Handshake(Handshake.CurrentVersion, IsRejected: false, "a b").ToBytes()),
                (ports.SiloPort, Heartbeat),
            ];
            foreach ((int port, byte[] request) in protocols)
            {
                Assert.True(await IsAnsweredAsync(port, request, isEncrypted: true));
                Assert.False(await IsAnsweredAsync(port, request, isEncrypted: false));
            }
        }

        await client.StopAsync(CancellationToken.None);
        await Task.WhenAll(EmbeddedHost.StopAsync(first), EmbeddedHost.StopAsync(second));
    }

    [Fact]
    public async Task A_client_without_Orleans_refuses_to_skip_the_middleware()
    {
        using IHost client = EmbeddedHost.Build(builder =>
            builder.AddGridClient().Services.Configure<ClientConnectionOptions>(options => options.ConfigureConnection(Connect)));
        InvalidOperationException refusal = await Assert.ThrowsAsync<InvalidOperationException>(() => client.StartAsync(Token));
        Assert.Contains("UseOrleansClient()", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Voters_pass_the_middleware_even_if_Grid_accepts_plaintext()
    {
        IHost silo = await StartSiloAsync(isGridFirst: true, ["Security:Encryption=Accepted"]);
        int port = EmbeddedHost.EndpointsOf(silo).SiloPort;
        Assert.False(await IsAnsweredAsync(port, Heartbeat, isEncrypted: false));
        Assert.True(await IsAnsweredAsync(port, Heartbeat, isEncrypted: true));
        await EmbeddedHost.StopAsync(silo);
    }

    private static string Join(IHost silo) => $"ConnectionStrings:grid=127.0.0.1:{EmbeddedHost.EndpointsOf(silo).SiloPort}";

    private static byte[] HeartbeatFrame()
    {
        Formats.Buffers.PooledBuffer frame = VoterFrame.Begin(1, VoterFrameKind.Heartbeat);
        VoterFrame.End(frame);
        byte[] bytes = frame.Span.ToArray();
        frame.Release();
        return bytes;
    }

    private async Task<bool> IsAnsweredAsync(int port, byte[] request, bool isEncrypted)
    {
        using TcpClient connection = new();
        await connection.ConnectAsync(IPAddress.Loopback, port, Token);
        await using Stream stream = isEncrypted ? await _tls.ConnectAsync(connection.GetStream(), "silo", Token) : connection.GetStream();
        await stream.WriteAsync(request, Token);
        byte[] answer = new byte[64];
        try
        {
            return await stream.ReadAsync(answer, Token) > 0 && !EncryptedTransport.IsAlert(answer);
        }
        catch (IOException)
        {
            return false;
        }
    }

    private void Connect(IConnectionBuilder connections) => connections.Use(next => EncryptedTransport.Around(next, _tls));

    private void Accept(IConnectionBuilder connections) => connections.Use(next => context =>
        EncryptedTransport.RunAsync(context, next, open => _tls.AcceptAsync(open, context.RemoteEndPoint, isSilo: false)));

    private async Task<IHost> StartSiloAsync(bool isGridFirst, string[] settings)
    {
        int[] ports = Ports.Free(2);
        IHost silo = EmbeddedHost.Build(
            builder =>
            {
                if (isGridFirst)
                    builder.AddGrid();
                builder.Services.Configure<SiloConnectionOptions>(options =>
                {
                    options.ConfigureGatewayInboundConnection(Accept);
                    options.ConfigureSiloInboundConnection(Accept);
                    options.ConfigureSiloOutboundConnection(Connect);
                });
                if (!isGridFirst)
                    builder.AddGrid();
            },
            [$"Silo:SiloPort={ports[0]}", $"Silo:GatewayPort={ports[1]}", "Grid:ShardCount=2", EmbeddedHost.LongTimeout, .. settings]);
        await silo.StartAsync(Token);
        return silo;
    }
}
