using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Grid.Client;
using Grid.Client.Security;
using Grid.Server.Configuration;
using Grid.Testing;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Tests.Security;

/// <summary>Certificates of an organization with a root and an intermediate authority for each team.</summary>
public sealed class CertificateChainTests : IDisposable
{
    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("grid-chains-");
    private readonly TestAuthority _root;
    private readonly TestAuthority _grid;

    public CertificateChainTests()
    {
        _root = new TestAuthority(_home.FullName);
        _grid = new TestAuthority(_root, "grid");
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose() => _home.Delete(recursive: true);

    [Theory]
    [InlineData("alone", null)]
    [InlineData("with its chain", null)]
    [InlineData("below the anchor", null)]
    [InlineData("of the root", "does not chain to any authority")]
    [InlineData("of another team", "does not chain to any authority")]
    [InlineData("of another team, with the anchor attached", "does not chain to any authority")]
    [InlineData("of an impostor", "its certificate 'CN=peer'")]
    [InlineData("of an impostor, with its chain", "its certificate 'CN=peer'")]
    [InlineData("for clients", "wrong extended key usage")]
    public async Task A_chain_must_pass_through_an_intermediate_anchor(string certificate, string? refusal)
    {
        TestAuthority other = new(certificate == "below the anchor" ? _grid : _root, certificate.Contains("impostor", StringComparison.Ordinal) ? "grid" : "team");
        string file = certificate switch
        {
            "alone" => _grid.Issue("peer"),
            "with its chain" => Join(_grid.Issue("peer"), _grid.Root, _root.Root),
            "of the root" => Join(_root.Issue("peer"), _root.Root),
            "of another team, with the anchor attached" => Join(other.Issue("peer"), other.Root, _grid.Root, _root.Root),
            "of an impostor" => other.Issue("peer"),
            "for clients" => _grid.Issue("peer", isSilo: false),
            _ => Join(other.Issue("peer"), other.Root, _root.Root),
        };

        // The peer trusts the root, so that it is the silo that decides.
        ClusterSecurity silo = Of(Join(_grid.Issue("silo"), _grid.Root), _grid.Root), peer = Of(file, _root.Root);
        using TcpListener listener = new(IPAddress.Loopback, 0);
        listener.Start();
        using TcpClient outbound = new();
        await outbound.ConnectAsync((IPEndPoint)listener.LocalEndpoint, Token);
        using TcpClient inbound = await listener.AcceptTcpClientAsync(Token);
        Task connecting = peer.ConnectAsync(outbound.GetStream(), "silo", Token);
        Exception? failure = await Record.ExceptionAsync(() => silo.AcceptAsync(inbound.GetStream(), null, isSilo: true));
        await connecting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        Assert.Equal(refusal is null, failure is null);
        Assert.Contains(refusal ?? "", failure?.Message ?? "", StringComparison.Ordinal);
    }

    [Fact]
    public void A_root_next_to_its_intermediate_causes_a_warning()
    {
        Assert.Null(Read(_grid.Issue("silo"), _grid.Root).Anchors.Warning);
        Assert.Contains("remove the issuer", Read(_grid.Issue("silo"), Join(_grid.Root, _root.Root)).Anchors.Warning, StringComparison.Ordinal);
    }

    [Fact]
    public void Expiry_covers_the_whole_chain()
    {
        Assert.Null(Read(Join(_grid.Issue("silo"), _grid.Root), _root.Root).Ending);
        TestAuthority old = new(_root, "old", days: 5), expired = new(_root, "expired", days: -1);
        foreach (string authority in new[] { _root.Root, old.Root })
        {
            ClusterCertificates certificates = Read(Join(old.Issue("silo"), old.Root), authority);
            Assert.Equal(("CN=old", certificates.Until), (certificates.Ending?.Subject, certificates.Ending?.Until));
        }

        OptionsValidationException refusal = Assert.Throws<OptionsValidationException>(() => Read(expired.Issue("silo"), expired.Root));
        Assert.Contains("the authority 'CN=expired', which has expired", refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true, "another name", false)]
    [InlineData(true, "no intermediate", false)]
    [InlineData(true, "for clients", false)]
    [InlineData(true, "the same", true)]
    [InlineData(false, "no intermediate", false)]
    [InlineData(false, "for clients", true)]
    public void A_renewal_that_peers_would_reject_is_not_used(bool isSilo, string change, bool isUsed)
    {
        string file = Join(_grid.Issue("silo"), _grid.Root);
        GridSecurityOptions options = new() { Certificate = file, Authority = _root.Root, Name = "silo" };
        CertificateReloader certificates = new(options, NullLogger.Instance) { PollPeriod = TimeSpan.Zero, IsSilo = isSilo };
        ClusterCertificates first = certificates.Current;
        string next = _grid.Issue(change == "another name" ? "other" : "silo", isSilo: change != "for clients");
        File.Copy(change == "no intermediate" ? next : Join(next, _grid.Root), file, overwrite: true);
        File.SetLastWriteTimeUtc(file, DateTime.UtcNow.AddMinutes(1));
        Assert.Equal(isUsed, certificates.Current != first);
    }

    [Theory]
    [InlineData("encrypted", "", "is encrypted, and Security:Password is not set")]
    [InlineData("encrypted", "wrong", "cannot be decrypted")]
    [InlineData("encrypted", " secret\r\n", null)]
    [InlineData("traditional", " secret", "traditional format")]
    [InlineData("plain", "left over", null)]
    [InlineData("foreign", "", "belongs to another certificate")]
    [InlineData("none", "", "contains no private key")]
    public void A_key_is_used_or_the_error_names_the_cause(string kind, string password, string? error)
    {
        using X509Certificate2 issued = X509Certificate2.CreateFromPemFile(_grid.Issue("silo"));
        using ECDsa key = kind == "foreign" ? ECDsa.Create(ECCurve.NamedCurves.nistP256) : issued.GetECDsaPrivateKey()!;
        string file = Path.Combine(_home.FullName, "tls.crt");

        // The authority comes first, as some tools write it.
        File.WriteAllText(file, $"{File.ReadAllText(_grid.Root)}\n{issued.ExportCertificatePem()}");
        File.WriteAllText(Path.ChangeExtension(file, ".key"), kind switch
        {
            "encrypted" => key.ExportEncryptedPkcs8PrivateKeyPem(" secret", new PbeParameters(PbeEncryptionAlgorithm.Aes256Cbc, HashAlgorithmName.SHA256, 1)),
            "traditional" => key.ExportECPrivateKeyPem().Replace("KEY-----\n", "KEY-----\nProc-Type: 4,ENCRYPTED\n\n", StringComparison.Ordinal),
            "none" => "",
            _ => key.ExportPkcs8PrivateKeyPem(),
        });
        GridSecurityOptions options = new() { Certificate = file, Authority = _root.Root, Password = password };
        if (error is null)
            Assert.Equal(issued.SerialNumber, ClusterCertificates.Read(options).Own.SerialNumber);
        else
            Assert.Contains(error, Assert.Throws<OptionsValidationException>(() => ClusterCertificates.Read(options)).Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false, "rejects this client's certificate 'CN=shop', issued by 'CN=others'")]
    [InlineData(true, "was rejected: its certificate 'CN=silo'")]
    public async Task A_client_finds_out_which_certificate_is_rejected(bool distrustsSilo, string problem)
    {
        TestAuthority others = new(_home.FullName, "others");
        ClusterSecurity silo = Of(_grid.Issue("silo"), _grid.Root), client = Of(others.Issue("shop"), distrustsSilo ? others.Root : _grid.Root);
        using TcpListener listener = new(IPAddress.Loopback, 0);
        listener.Start();
        Task<string?> probe = CertificateProbe.FindProblemAsync(client, [(IPEndPoint)listener.LocalEndpoint], Timeout.InfiniteTimeSpan, Token);
        for (int attempt = 0; attempt < 2; attempt++)
        {
            using TcpClient inbound = await listener.AcceptTcpClientAsync(Token);
            await Assert.ThrowsAnyAsync<IOException>(() => silo.AcceptAsync(inbound.GetStream(), null, isSilo: false));
        }

        Assert.Contains(problem, await probe, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_proxy_without_a_silo_is_no_certificate_problem()
    {
        ClusterSecurity client = Of(_grid.Issue("shop"), _grid.Root);
        using TcpListener proxy = new(IPAddress.Loopback, 0);
        proxy.Start();
        Task<string?> probe = CertificateProbe.FindProblemAsync(client, [(IPEndPoint)proxy.LocalEndpoint], Timeout.InfiniteTimeSpan, Token);
        for (int attempt = 0; attempt < 2; attempt++)
            (await proxy.AcceptTcpClientAsync(Token)).Dispose();

        Assert.Null(await probe);
    }

    [Theory]
    [InlineData(" pass word ")]
    [InlineData(" pass word \n")]
    [InlineData("\uFEFF pass word \r\n")]
    public async Task The_command_and_an_application_send_the_same_password(string given)
    {
        ServerConfiguration configuration = ServerConfiguration.Load(null, new Dictionary<string, string?> { ["Security:User"] = "shop\n", ["Security:UserPassword"] = given });
        GridSecurityOptions command = new SettingsReader(configuration).Read("Security", new GridSecurityOptions());
        foreach (GridSecurityOptions options in new[] { command, new() { User = "shop\n", UserPassword = given } })
        {
            ClusterSecurity security = new(Options.Create(options), NullLogger<ClusterSecurity>.Instance);
            using MemoryStream login = new(await security.MakeLoginAsync(Token));
            Assert.Equal(("shop", " pass word "), await LoginFrame.ReadLoginAsync(PipeReader.Create(login), Token));
        }
    }

    private static ClusterCertificates Read(string certificate, string authority) =>
        ClusterCertificates.Read(new GridSecurityOptions { Certificate = certificate, Authority = authority });

    private static ClusterSecurity Of(string certificate, string authority) =>
        new(Options.Create(new GridSecurityOptions { Certificate = certificate, Authority = authority }), NullLogger<ClusterSecurity>.Instance)
        {
            HandshakeTime = Timeout.InfiniteTimeSpan,
        };

    private string Join(params string[] files)
    {
        string joined = Path.Combine(_home.FullName, $"{Guid.NewGuid():N}.pem");
        File.WriteAllText(joined, string.Join('\n', files.Select(File.ReadAllText)));
        return joined;
    }
}
