using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Grid.Testing;

/// <summary>A certificate authority for one test. It writes the certificates that it issues to files.</summary>
internal sealed class TestAuthority
{
    private const string ForServers = "1.3.6.1.5.5.7.3.1";
    private const string ForClients = "1.3.6.1.5.5.7.3.2";

    private readonly string _folder;
    private readonly X509Certificate2 _root;
    private readonly X509SignatureGenerator _signer;

    /// <summary>Creates an authority and writes its certificate to <see cref="Root"/>.</summary>
    public TestAuthority(string folder, string name = "authority")
    {
        _folder = folder;
        _root = SelfMade(name, isAuthority: true, out _);
        _signer = X509SignatureGenerator.CreateForECDsa(_root.GetECDsaPrivateKey()!);
        Root = Write($"{name}.pem", _root.ExportCertificatePem());
    }

    /// <summary>Creates an intermediate authority that has been valid for 300 days and remains valid for <paramref name="days"/>.</summary>
    public TestAuthority(TestAuthority issuer, string name, int days = 300)
    {
        _folder = issuer._folder;
        ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        CertificateRequest request = new($"CN={name}", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForCertificateAuthority());
        _root = issuer.Sign(request, -300, days);
        _signer = X509SignatureGenerator.CreateForECDsa(key);
        Root = Write($"{name}-{_root.SerialNumber}.pem", _root.ExportCertificatePem());
    }

    /// <summary>The path of the authority's certificate file.</summary>
    public string Root { get; }

    /// <summary>Writes a self-signed certificate and its key.</summary>
    /// <returns>The path of the file.</returns>
    public string MakeWithoutAuthority(string name)
    {
        using X509Certificate2 made = SelfMade(name, isAuthority: false, out string key);
        return Write($"{name}.pem", $"{made.ExportCertificatePem()}\n{key}");
    }

    /// <summary>Issues a certificate and writes it with its key, replacing any existing file.</summary>
    /// <param name="name">The subject name.</param>
    /// <param name="days">The remaining validity in days. The certificate is backdated by ten days.</param>
    /// <param name="isSilo">False for a client-only certificate.</param>
    /// <param name="file">The file name, or null to use the subject name.</param>
    /// <param name="address">An address of the subject besides the loopback address, or null.</param>
    /// <returns>The path of the file.</returns>
    public string Issue(string name, int days = 100, bool isSilo = true, string? file = null, IPAddress? address = null)
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        CertificateRequest request = new($"CN={name}", key, HashAlgorithmName.SHA256);
        SubjectAlternativeNameBuilder names = new();
        names.AddDnsName(name);
        names.AddIpAddress(IPAddress.Loopback);
        if (address is not null)
            names.AddIpAddress(address);
        request.CertificateExtensions.Add(names.Build());
        OidCollection uses = new() { new Oid(ForClients) };
        if (isSilo)
            uses.Add(new Oid(ForServers));
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension(uses, critical: false));
        using X509Certificate2 issued = Sign(request, -10, days);
        return Write($"{file ?? name}.pem", $"{issued.ExportCertificatePem()}\n{key.ExportPkcs8PrivateKeyPem()}");
    }

    private X509Certificate2 Sign(CertificateRequest request, int fromDays, int untilDays) => request.Create(
        _root.SubjectName, _signer, DateTimeOffset.UtcNow.AddDays(fromDays), DateTimeOffset.UtcNow.AddDays(untilDays), [1, .. RandomNumberGenerator.GetBytes(8)]);

    private static X509Certificate2 SelfMade(string name, bool isAuthority, out string pem)
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        CertificateRequest request = new($"CN={name}", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(isAuthority, hasPathLengthConstraint: false, 0, critical: true));
        pem = key.ExportPkcs8PrivateKeyPem();
        return request.CreateSelfSigned(DateTimeOffset.UtcNow.AddYears(-1), DateTimeOffset.UtcNow.AddYears(1));
    }

    /// <summary>Replaces the file atomically, as a certificate renewal should.</summary>
    private string Write(string name, string text)
    {
        string file = Path.Combine(_folder, name), next = $"{file}.next";
        File.WriteAllText(next, text);
        File.Move(next, file, overwrite: true);
        return file;
    }
}
