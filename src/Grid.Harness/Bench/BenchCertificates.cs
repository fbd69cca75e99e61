using System.Globalization;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Grid.Harness.Processes;
using Grid.Server.Programs;
using StackExchange.Redis;

namespace Grid.Harness.Bench;

/// <summary>The certificates of a benchmark with mutual TLS, which Grid and its peers share.</summary>
/// <param name="Folder">The directory of the certificates.</param>
internal sealed record BenchCertificates(string Folder)
{
    public string Server => Path.Combine(Folder, "silo.crt");

    public string Client => Path.Combine(Folder, "client.crt");

    /// <summary>The arguments with which <c>valkey-benchmark</c> or <c>redis-benchmark</c> connects.</summary>
    public string[] BenchmarkToolArguments => ["--tls", "--cert", Client, "--key", KeyOf(Client), "--cacert", Authority];

    private string Authority => Path.Combine(Folder, "ca.crt");

    public static async Task<BenchCertificates> CreateAsync(string folder)
    {
        await ProgramRun.RunAsync(required: true, [.. BundledProgram.Find(BundledProgram.Grid), "certificate", "init", folder]);
        return new BenchCertificates(folder);
    }

    /// <summary>Returns the arguments that replace the plain port of redis-server or valkey-server.</summary>
    public string[] RedisArguments(int port) =>
    [
        "--port", "0", "--tls-port", port.ToString(CultureInfo.InvariantCulture), "--tls-replication", "yes",
        "--tls-cert-file", Server, "--tls-key-file", KeyOf(Server), "--tls-ca-cert-file", Authority,
    ];

    /// <summary>Makes a Redis client connect with TLS.</summary>
    public void Apply(ConfigurationOptions options)
    {
        options.Ssl = true;
        options.SslHost = "localhost";
        options.CheckCertificateRevocation = false;
        options.TrustIssuer(Authority);
        options.SetUserPemCertificate(Client, KeyOf(Client));
    }

    /// <summary>Performs a client's TLS handshake. The result owns <paramref name="plain"/>.</summary>
    public async Task<Stream> EncryptAsync(Stream plain, CancellationToken cancellation)
    {
        SslClientAuthenticationOptions options = new()
        {
            TargetHost = "localhost",
            ClientCertificates = [X509Certificate2.CreateFromPemFile(Client, KeyOf(Client))],
            CertificateChainPolicy = new() { TrustMode = X509ChainTrustMode.CustomRootTrust, RevocationMode = X509RevocationMode.NoCheck },
        };
        options.CertificateChainPolicy.CustomTrustStore.ImportFromPemFile(Authority);
        SslStream encrypted = new(plain);
        await encrypted.AuthenticateAsClientAsync(options, cancellation);
        return encrypted;
    }

    private static string KeyOf(string certificate) => Path.ChangeExtension(certificate, "key");
}
