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

/// <summary>Tests every supported certificate file format, and renewal at run time.</summary>
public sealed class RenewalTests : IDisposable
{
    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("grid-certificates-");
    private readonly TestAuthority _authority;
    private int _changes;

    public RenewalTests() => _authority = new TestAuthority(_home.FullName);

    public void Dispose() => _home.Delete(recursive: true);

    [Fact]
    public void A_certificate_that_was_renewed_is_taken_and_one_that_cannot_be_used_is_not()
    {
        string file = _authority.Issue("silo");
        CertificateReloader certificates = new(new GridSecurityOptions { Certificate = file, Authority = _authority.Root }, NullLogger.Instance) { PollPeriod = TimeSpan.Zero };
        ClusterCertificates first = certificates.Current;
        Assert.Same(first, certificates.Current);

        Change(file, () => File.WriteAllText(file, "-----BEGIN CERTIFICATE-----\nhalf"));
        Assert.Same(first, certificates.Current);
        Change(file, () => _authority.Issue("silo", days: -1));
        Assert.Same(first, certificates.Current);
        Change(file, () => File.Delete(file));
        Assert.Same(first, certificates.Current);

        Change(file, () => _authority.Issue("silo"));
        Assert.NotEqual(first.Own.SerialNumber, certificates.Current.Own.SerialNumber);
    }

    /// <summary>Uses the layout that cert-manager writes, and updates it as Kubernetes updates a mounted secret.</summary>
    [Fact]
    public void A_mounted_secret_needs_one_setting_and_is_taken_when_its_links_lead_elsewhere()
    {
        string first = Secret("first"), data = Path.Combine(_home.FullName, "..data");
        Directory.CreateSymbolicLink(data, first);
        foreach (string name in new[] { "tls.crt", "tls.key", "ca.crt" })
            File.CreateSymbolicLink(Path.Combine(_home.FullName, name), Path.Combine("..data", name));
        CertificateReloader certificates = new(new GridSecurityOptions { Certificate = Path.Combine(_home.FullName, "tls.crt") }, NullLogger.Instance) { PollPeriod = TimeSpan.Zero };
        string serial = certificates.Current.Own.SerialNumber;

        File.Delete(data);
        Directory.CreateSymbolicLink(data, Secret("second"));
        Assert.NotEqual(serial, certificates.Current.Own.SerialNumber);
    }

    [Theory]
    [InlineData("")]
    [InlineData("secret")]
    public void Keys_may_have_a_password_and_a_file_of_their_own_or_come_as_PFX(string password)
    {
        using X509Certificate2 issued = X509Certificate2.CreateFromPemFile(_authority.Issue("silo"));
        string pfx = Path.Combine(_home.FullName, "silo.pfx"), alone = Path.Combine(_home.FullName, "alone.crt"), key = Path.Combine(_home.FullName, "other-key.pem");
        File.WriteAllBytes(pfx, issued.Export(X509ContentType.Pkcs12, password));
        File.WriteAllText(alone, issued.ExportCertificatePem());
        using ECDsa own = issued.GetECDsaPrivateKey()!;
        File.WriteAllText(key, password.Length == 0 ? own.ExportPkcs8PrivateKeyPem() : own.ExportEncryptedPkcs8PrivateKeyPem(password, new PbeParameters(PbeEncryptionAlgorithm.Aes256Cbc, HashAlgorithmName.SHA256, 1000)));
        GridSecurityOptions options = new() { Authority = _authority.Root, Password = password };
        Assert.Equal(issued.SerialNumber, Read(pfx, "").Own.SerialNumber);
        Assert.Equal(issued.SerialNumber, Read(alone, key).Own.SerialNumber);

        ClusterCertificates Read(string certificate, string keyFile)
        {
            (options.Certificate, options.Key) = (certificate, keyFile);
            return ClusterCertificates.Read(options);
        }
    }

    /// <summary>On systems other than Windows, a certificate store is a folder in the user's profile.</summary>
    [Fact]
    public void Those_in_a_store_are_found_by_their_names_and_the_newest_is_taken()
    {
        string name = $"grid-test-{Guid.NewGuid():N}", folder = Path.Combine(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), ".dotnet", "corefx", "cryptography", "x509stores", name);
        using X509Store store = new(name, StoreLocation.CurrentUser);
        store.Open(OpenFlags.ReadWrite);
        try
        {
            using X509Certificate2 old = X509Certificate2.CreateFromPemFile(_authority.Issue("silo", days: 10)), other = X509Certificate2.CreateFromPemFile(_authority.Issue("other"));
            store.AddRange([old, other]);
            GridSecurityOptions options = new() { Certificate = $"store:CurrentUser/{name}/silo", Authority = _authority.Root };
            CertificateReloader certificates = new(options, NullLogger.Instance) { PollPeriod = TimeSpan.Zero };
            Assert.Equal((old.SerialNumber, true), (certificates.Current.Own.SerialNumber, certificates.Current.Own.HasPrivateKey));
            using X509Certificate2 renewed = X509Certificate2.CreateFromPemFile(_authority.Issue("silo", days: 20));
            store.Add(renewed);
            Assert.Equal(renewed.SerialNumber, certificates.Current.Own.SerialNumber);
            Assert.Contains("no such certificate", Refusal(new GridSecurityOptions { Certificate = $"store:CurrentUser/{name}/nobody", Authority = _authority.Root }), StringComparison.Ordinal);
            Assert.Contains("expected store:LocalMachine/My/SUBJECT", Refusal(new GridSecurityOptions { Certificate = "store:silo", Authority = _authority.Root }), StringComparison.Ordinal);
            Assert.StartsWith("Security:Authority is", Refusal(new GridSecurityOptions { Certificate = options.Certificate }), StringComparison.Ordinal);
        }
        finally
        {
            store.RemoveRange(store.Certificates);
            if (Directory.Exists(folder))
                Directory.Delete(folder, recursive: true);
        }
    }

    [Fact]
    public void An_unusable_certificate_is_reported_with_its_setting()
    {
        string file = _authority.Issue("silo");
        Assert.StartsWith("Security:Authority is ", Refusal(new GridSecurityOptions { Certificate = file }), StringComparison.Ordinal);
        Assert.StartsWith("Security:Certificate is nowhere.pem, which cannot be used: ", Refusal(new GridSecurityOptions { Certificate = "nowhere.pem", Authority = _authority.Root }), StringComparison.Ordinal);
        Assert.StartsWith("Security:Certificate is ", Refusal(new GridSecurityOptions { Certificate = _authority.Root, Authority = _authority.Root }), StringComparison.Ordinal);
        Assert.StartsWith("Security:Name is 10.0.0.1", Refusal(new GridSecurityOptions { Certificate = file, Authority = _authority.Root, Name = "10.0.0.1" }), StringComparison.Ordinal);
    }

    /// <summary>The command-line tool reads the same file as silos do, but has fewer requirements.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void The_check_of_a_configuration_finds_a_certificate_with_which_no_silo_starts(bool isSilo)
    {
        Dictionary<string, string?> keys = new() { ["Security:Certificate"] = _authority.Issue("one", isSilo: isSilo), ["Security:Authority"] = _authority.Root };
        string? fault = ServerSettings.Read(ServerConfiguration.Load(null, keys)).SiloFault;
        Assert.Equal(isSilo, fault is null);
        Assert.Contains(isSilo ? "" : "has the wrong extended key usage", fault ?? "", StringComparison.Ordinal);
    }

    private static string Refusal(GridSecurityOptions options) => Assert.Throws<OptionsValidationException>(() => ClusterCertificates.Read(options)).Message;

    private string Secret(string name)
    {
        string folder = _home.CreateSubdirectory(name).FullName;
        using X509Certificate2 issued = X509Certificate2.CreateFromPemFile(_authority.Issue(name));
        using ECDsa key = issued.GetECDsaPrivateKey()!;
        string certificate = Path.Combine(folder, "tls.crt");
        Change(certificate, () => File.WriteAllText(certificate, issued.ExportCertificatePem()));
        File.WriteAllText(Path.Combine(folder, "tls.key"), key.ExportPkcs8PrivateKeyPem());
        File.Copy(_authority.Root, Path.Combine(folder, "ca.crt"));
        return folder;
    }

    /// <summary>Changes a file and gives it a distinct timestamp, because consecutive writes can get the same one.</summary>
    private void Change(string file, Action change)
    {
        change();
        if (File.Exists(file))
            File.SetLastWriteTimeUtc(file, DateTime.UtcNow.AddMinutes(++_changes));
    }
}
