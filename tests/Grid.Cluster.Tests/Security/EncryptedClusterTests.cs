using System.Collections.Concurrent;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using Grid.Client;
using Grid.Client.Security;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Server;
using Grid.Consensus;
using Grid.Node.Pairs;
using Grid.Silo.Membership;
using Grid.Testing;
using Grid.Transport.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Cluster.Tests.Security;

/// <summary>Tests mutual TLS between silos and clients.</summary>
public sealed class EncryptedClusterTests : IDisposable
{
    private readonly TemporaryDirectory _home = new();
    private readonly TestAuthority _authority;
    private readonly ConcurrentQueue<string> _log = new();

    public EncryptedClusterTests() => _authority = new TestAuthority(_home.Sub("authority"));

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose() => _home.Dispose();

    [Fact]
    public async Task Untrusted_peers_are_rejected_and_named_and_certificates_are_renewed_during_writes()
    {
        string[] secure = Secure("silo");
        IHost first = await StartSiloAsync(secure);
        IHost second = await StartSiloAsync([.. secure, Join(first)]);
        using IHost client = Client([first, second], Secure("client", isSilo: false));
        await client.StartAsync(Token);
        using CancellationTokenSource enough = CancellationTokenSource.CreateLinkedTokenSource(Token);
        Task<int> writes = WriteAsync(EmbeddedHost.GridOf(client), enough.Token);
        try
        {
            // Try a client without a certificate, a client with a foreign certificate, and a silo with a client certificate.
            using IHost open = Client([first], []);
            Assert.Contains("accepts only encrypted connections", (await Assert.ThrowsAsync<GridUnavailableException>(() => open.StartAsync(Token))).Message, StringComparison.Ordinal);
            TestAuthority others = new(_home.Sub("others"), "others");
            string[] foreigner = [$"Security:Certificate={others.Issue("client")}", $"Security:Authority={_authority.Root}"];
            await Until.AnswersAsync("the issuer of the rejected certificate is reported", async () =>
            {
                using IHost foreign = Client([first], [.. foreigner, "Security:User=shop", "Security:UserPassword=pw"], TimeSpan.FromSeconds(2));
                GridUnavailableException refusal = await Assert.ThrowsAsync<GridUnavailableException>(() => foreign.StartAsync(Token));
                return refusal.Message.Contains("rejects this client's certificate", StringComparison.Ordinal)
                    && _log.Any(static line => line.StartsWith("Rejected a connection with 127.0.0.1: its certificate 'CN=client' was issued by 'CN=others'", StringComparison.Ordinal));
            });
            using IHost wrong = BuildSilo([.. Secure("client", isSilo: false), Join(first)]);
            Assert.Contains("Other silos would refuse this one", (await Assert.ThrowsAsync<OrleansConfigurationException>(() => wrong.StartAsync(Token))).Message, StringComparison.Ordinal);
            await Until.TrueAsync("the unencrypted connection is logged", () => _log.Any(static line => line.StartsWith("Rejected a connection with 127.0.0.1: it is not encrypted", StringComparison.Ordinal)));

            string serial = await ShownAsync(first);
            _authority.Issue("silo");
            _authority.Issue("client", isSilo: false);
            await Until.AnswersAsync("the new certificate is shown", async () => await ShownAsync(first) != serial);
            IHost third = await StartSiloAsync([.. secure, Join(second)]);
            await EmbeddedHost.StopAsync(first);
            first = third;
        }
        finally
        {
            await enough.CancelAsync();
            Assert.True(await writes > 0);
            await client.StopAsync(CancellationToken.None);
            await Task.WhenAll(EmbeddedHost.StopAsync(first), EmbeddedHost.StopAsync(second));
        }
    }

    /// <summary>Replication and metadata traffic use the silo port. Knowing their preambles must not give a client access.</summary>
    [Theory]
    [InlineData("replica")]
    [InlineData("voter")]
    public async Task A_client_is_rejected_on_the_silo_port(string what)
    {
        IHost silo = await StartSiloAsync(Secure("silo"));
        SiloMembership membership = silo.Services.GetRequiredService<SiloMembership>();
        byte[] opening = what == "voter" ? VoterFrame.Opening.ToArray() : new Handshake(Handshake.CurrentVersion, IsRejected: false, PairFrames.NameSilos(membership.Local, "S127.0.0.1:1:1")).ToBytes();
        ClusterSecurity client = new(Options.Create(new GridSecurityOptions { Certificate = _authority.Issue("shop", isSilo: false), Authority = _authority.Root }), NullLogger<ClusterSecurity>.Instance) { HandshakeTime = Until.Limit };
        using TcpClient connection = new();
        await connection.ConnectAsync(IPAddress.Loopback, EmbeddedHost.EndpointsOf(silo).SiloPort, Token);

        // The client may learn of the rejection only when it reads.
        int received = 0;
        Exception? refused = await Record.ExceptionAsync(async () =>
        {
            await using Stream stream = await client.ConnectAsync(connection.GetStream(), "silo", Token);
            await stream.WriteAsync(opening, Token);
            received = await stream.ReadAsync(new byte[100], Token);
        });
        Assert.Equal((0, true), (received, refused is null or IOException));
        await Until.TrueAsync("the log names it", () => _log.Any(static line => line.StartsWith("Rejected a connection with 127.0.0.1: its certificate 'CN=shop' has the wrong extended key usage", StringComparison.Ordinal)));
        await EmbeddedHost.StopAsync(silo);
    }

    /// <summary>Each silo has the settings of the next migration step and replaces the previous silo.</summary>
    [Fact]
    public async Task A_cluster_is_changed_to_encryption_while_it_is_used()
    {
        string[] secure = Secure("silo");
        IHost silo = await StartSiloAsync();
        await EmbeddedHost.GridOf(silo).GetKeyspace<string, int>("steps").SetAsync("open", 1, cancellationToken: Token);
        foreach (string step in new[] { "Accepted", "Used", "Required" })
        {
            IHost next = await StartSiloAsync([.. secure, $"Security:Encryption={step}", Join(silo)]);
            using IHost client = Client([next], step == "Accepted" ? [] : secure);
            await client.StartAsync(Token);
            Assert.Equal(1, (await EmbeddedHost.GridOf(client).GetKeyspace<string, int>("steps").GetAsync("open", cancellationToken: Token)).Value);
            await client.StopAsync(Token);
            await EmbeddedHost.StopAsync(silo);
            silo = next;
        }

        Assert.Equal(1, (await EmbeddedHost.GridOf(silo).GetKeyspace<string, int>("steps").GetAsync("open", cancellationToken: Token)).Value);
        await EmbeddedHost.StopAsync(silo);
    }

    private static string Join(IHost silo) => $"ConnectionStrings:grid=127.0.0.1:{EmbeddedHost.EndpointsOf(silo).SiloPort}";

    private static IHost Client(IHost[] silos, string[] settings, TimeSpan? timeout = null) => EmbeddedHost.Build(
        builder => builder.AddGridClient(options => options.ConnectTimeout = timeout ?? options.ConnectTimeout),
        [$"ConnectionStrings:grid={string.Join(',', silos.Select(EmbeddedHost.GatewayOf))}", .. settings]);

    /// <summary>Writes sequentially until canceled. Any failed write fails the test.</summary>
    private static async Task<int> WriteAsync(IGrid grid, CancellationToken enough)
    {
        IKeyspace<int, int> keyspace = grid.GetKeyspace<int, int>("load");
        int count = 0;
        for (; !enough.IsCancellationRequested; count++)
            await keyspace.SetAsync(count % 1000, count, cancellationToken: Token);
        return count;
    }

    /// <summary>Returns the serial number of the certificate that a gateway currently presents.</summary>
    private async Task<string> ShownAsync(IHost silo)
    {
        using TcpClient connection = new();
        await connection.ConnectAsync(EmbeddedHost.GatewayOf(silo), Token);
        string serial = "";
        await using SslStream encrypted = new(connection.GetStream(), leaveInnerStreamOpen: false, (_, certificate, _, _) => (serial = certificate!.GetSerialNumberString()).Length > 0);
        using X509Certificate2 own = X509Certificate2.CreateFromPemFile(_authority.Issue("looker", isSilo: false));
        await encrypted.AuthenticateAsClientAsync(new SslClientAuthenticationOptions { TargetHost = "silo", ClientCertificateContext = SslStreamCertificateContext.Create(own, null, offline: true) }, Token);
        return serial;
    }

    private string[] Secure(string name, bool isSilo = true) => [$"Security:Certificate={_authority.Issue(name, isSilo: isSilo)}", $"Security:Authority={_authority.Root}"];

    private IHost BuildSilo(string[] settings)
    {
        int[] ports = Ports.Free(2);
        return EmbeddedHost.BuildSilo(_log, [$"Silo:SiloPort={ports[0]}", $"Silo:GatewayPort={ports[1]}", "Grid:ShardCount=4", EmbeddedHost.LongTimeout, .. settings]);
    }

    private async Task<IHost> StartSiloAsync(params string[] settings)
    {
        IHost host = BuildSilo(settings);
        await host.StartAsync(Token);
        return host;
    }
}
