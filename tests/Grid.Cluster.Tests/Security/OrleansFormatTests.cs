using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.IO.Pipelines;
using System.Net.Sockets;
using System.Text;
using Grid.Client;
using Grid.Client.Security;
using Grid.Cluster.Tests.Embedding;
using Grid.Security;
using Grid.Security.OrleansInternals;
using Grid.Silo;
using Grid.Silo.Resources;
using Grid.Silo.Security.Users;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Serialization;
using Xunit;

namespace Grid.Cluster.Tests.Security;

/// <summary>What Grid assumes about Orleans, tested against a real silo.</summary>
public sealed class OrleansFormatTests(EmbeddedSilo silo) : IClassFixture<EmbeddedSilo>
{
    private IServiceProvider Services => silo.Host.Services;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public void Every_assumption_holds_for_this_version_of_Orleans() => Assert.All(
        Services.GetRequiredService<OrleansCheck>().Assumptions, static assumption => Assert.True(assumption.Holds, $"{assumption}"));

    [Fact]
    public async Task With_another_format_a_silo_serves_clients_but_adds_no_user()
    {
        ConcurrentQueue<string> log = new();
        using IHost host = await StartWithAnotherFormatAsync(log);
        Assert.Equal(2, log.Count(static line => line.StartsWith("Grid does not recognize", StringComparison.Ordinal)));
        string gateway = $"ConnectionStrings:grid={EmbeddedHost.GatewayOf(host)}";
        using IHost client = EmbeddedHost.Build(static builder => builder.AddGridClient(), gateway);
        await client.StartAsync(Token);
        await EmbeddedHost.GridOf(client).GetKeyspace<int, int>("orders").SetAsync(1, 2, cancellationToken: Token);
        await client.StopAsync(Token);

        Assert.Empty(host.Services.GetRequiredService<SiloResources>().GetPortObstacles());
        AssertNamesFormat((await host.Services.GetRequiredService<ClusterUsers>().ChangeAsync(static _ => ([], null))).Problem);
        await host.StopAsync(Token);
    }

    [Fact]
    public async Task With_another_format_and_users_a_silo_refuses_clients_and_is_not_ready()
    {
        string[] users = ["Security:Administrator=boss", $"Security:AdministratorPassword={CheapHash.Of("secret")}"];
        using IHost host = await StartWithAnotherFormatAsync(new(), users);

        // A client whose certificate names its user sends no login.
        foreach (byte[] opening in new[] { LoginFrame.Login("boss", "secret"), new byte[64] })
        {
            using TcpClient client = new();
            await client.ConnectAsync(EmbeddedHost.GatewayOf(host), Token);
            await client.GetStream().WriteAsync(opening, Token);
            byte[] answer = new byte[1024];
            AssertNamesFormat(Encoding.UTF8.GetString(answer, 0, await client.GetStream().ReadAsync(answer, Token)));
        }

        AssertNamesFormat(Assert.Single(host.Services.GetRequiredService<SiloResources>().GetPortObstacles()));
        await host.StopAsync(Token);
    }

    /// <summary>Byte 10 of a message holds the direction, and byte 8 the flag for directory updates.</summary>
    [Theory]
    [InlineData(10, 0x03)]
    [InlineData(8, 0x80)]
    public void Another_message_format_is_detected(int position, byte bits)
    {
        OrleansLayout layout = new(Services, Services.GetRequiredService<TargetRules>())
        {
            Tamper = bytes => bytes[position] ^= bytes.AsSpan().IndexOf("body"u8) < 0 ? (byte)0 : bits,
        };
        Assert.Equal("message format", Assert.Single(layout.Check(), static format => !format.Holds).Subject);
    }

    [Theory]
    [InlineData("sys.client", "0123456789abcdef0123456789abcdef", true)]
    [InlineData("sys.client", "0123456789abcdef0123456789abcdef+x", false)]
    [InlineData("sys.client", "hosted-S127.0.0.1:11111:1", false)]
    [InlineData("sys.client", "bundles-0123456789abcdef", false)]
    [InlineData("sys.client2", "0123456789abcdef0123456789abcdef", false)]
    public async Task A_client_id_that_orleans_would_read_as_another_id_is_refused(string type, string id, bool isValid)
    {
        Serializer<ClientPreamble> serializer = Services.GetRequiredService<Serializer<ClientPreamble>>();
        byte[] handshake = [0, 0, 0, 0, .. serializer.SerializeToArray(new ClientPreamble { Client = GrainId.Create(type, id) })];
        BinaryPrimitives.WriteInt32LittleEndian(handshake, handshake.Length - sizeof(int));
        PipeReader input = PipeReader.Create(new ReadOnlySequence<byte>(handshake));
        Assert.Equal(isValid ? id : "", (await ClientPreamble.PeekAsync(input, serializer, TestContext.Current.CancellationToken)).Client);
    }

    [Theory]
    [InlineData("management", false)]
    [InlineData("grid-shard", false)]
    [InlineData(Orleans.Samples.SampleGrain.Type, true)]
    public void An_application_grain_may_be_called_in_any_namespace(string type, bool isAllowed)
    {
        Assert.Contains(GrainType.Create(type), Services.GetRequiredService<IClusterManifestProvider>().LocalGrainManifest.Grains.Keys);
        Assert.Equal(isAllowed, Services.GetRequiredService<TargetRules>().MaySend(Encoding.UTF8.GetBytes(type), isAnswer: false));
    }

    private static void AssertNamesFormat(string? message) => Assert.Contains("unknown wire format", message, StringComparison.Ordinal);

    private static async Task<IHost> StartWithAnotherFormatAsync(ConcurrentQueue<string> log, params string[] settings)
    {
        IHost host = EmbeddedHost.Build(
            builder =>
            {
                builder.AddGrid();
                builder.Logging.AddProvider(new LineLog(log));
                builder.Services.AddSingleton(static services =>
                    new OrleansLayout(services, services.GetRequiredService<TargetRules>()) { Tamper = Array.Clear });
            },
            ["Silo:SiloPort=0", "Silo:GatewayPort=0", "Grid:ShardCount=2", EmbeddedHost.LongTimeout, .. settings]);
        await host.StartAsync(Token);
        return host;
    }
}
