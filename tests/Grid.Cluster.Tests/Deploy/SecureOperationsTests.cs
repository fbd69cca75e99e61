using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Grid.Client;
using Grid.Cluster.Tests.Resp;
using Grid.Cluster.Tests.Server;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.Deploy;

/// <summary>Operates the cluster that <c>grid init</c> makes. The tests share it, so each leaves it healthy.</summary>
[Collection(Processes.Name)]
public sealed partial class SecureOperationsTests(SecureOperationsTests.SharedCluster shared) : IClassFixture<SecureOperationsTests.SharedCluster>
{
    private const string Password = "a-password";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private SecureCluster Secure => shared.Cluster;

    private string CertificateFile(string name) => Path.Combine(Secure.Certificates, name);

    /// <summary>Connects to the first silo's Redis port without a client certificate.</summary>
    private Task<RespClient> ConnectRespAsync() => RespClient.ConnectAsync(Secure.RespEndpointOf(0).Port, async open =>
    {
        SslStream encrypted = new(open);
        await encrypted.AuthenticateAsClientAsync(TlsOptions(), Token);
        return encrypted;
    });

    private SslClientAuthenticationOptions TlsOptions() => new()
    {
        TargetHost = "localhost",
        CertificateChainPolicy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
            CustomTrustStore = { X509CertificateLoader.LoadCertificateFromFile(CertificateFile("ca.crt")) },
        },
    };

    private async Task<IHost> StartClientAsync(string user, Action<IServiceCollection>? addServices = null)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddInMemoryCollection(Secure.ClientSettings(user, Password));
        builder.AddGridClient();
        builder.Services.Configure<GridClientOptions>(static client => client.Timeout = client.ConnectTimeout = Until.Limit);
        addServices?.Invoke(builder.Services);
        IHost host = builder.Build();
        await host.StartAsync(Token);
        return host;
    }

    /// <summary>A cluster in which only the first silo accepts Redis clients without a certificate.</summary>
    public sealed class SharedCluster : IAsyncLifetime
    {
        internal SecureCluster Cluster { get; private set; } = null!;

        public async ValueTask InitializeAsync()
        {
            Cluster = await SecureCluster.CreateAsync("--Grid:ShardCount=4", "--Grid:ProbeTimeoutMs=5000", GridProcesses.NoFreezes);
            Cluster.StartSilo(0, "--Grid:RespRequireClientCertificate=false");
            Cluster.StartSilo(1);
            Cluster.StartSilo(2);
            await Cluster.WaitUntilReadyAsync();
        }

        public ValueTask DisposeAsync() => Cluster.DisposeAsync();
    }
}
