using System.Diagnostics;
using System.Net;
using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Client.Security;

/// <summary>Encrypts silo-to-silo and client-to-silo connections with mutual TLS and validates the peer.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed partial class ClusterSecurity(IOptions<GridSecurityOptions> options, ILogger<ClusterSecurity> logger)
{
    private const SslProtocols Protocols = SslProtocols.Tls12 | SslProtocols.Tls13;
    private const int MaxReported = 10;

    private readonly GridSecurityOptions _options = ProviderConflicts.Check(options.Value);
    private readonly CertificateReloader _certificates = new(options.Value, logger);
    private readonly HashSet<string> _reported = [];
    private readonly OverdueCertificates _clients = new();
    private long _reportedSince;

    /// <summary>The TLS handshake timeout.</summary>
    internal TimeSpan HandshakeTime { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>The period in which identical rejections are logged only once.</summary>
    internal TimeSpan RejectionLogPeriod { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>Certificates that are used instead of the files in the options.</summary>
    internal ClusterCertificates? FixedCertificates { get; init; }

    private ClusterCertificates Certificates => FixedCertificates ?? _certificates.Current;

    /// <summary>Whether a certificate is configured.</summary>
    public bool IsOn => _options.HasCertificate;

    /// <summary>Whether outgoing connections are encrypted.</summary>
    public bool Connects => IsOn && _options.Encryption != GridEncryption.Accepted;

    /// <summary>Whether unencrypted incoming connections are accepted.</summary>
    public bool TakesOpen => !IsOn || _options.Encryption != GridEncryption.Required;

    /// <summary>Names this process's certificate and its issuer, for messages.</summary>
    public string Description => Describe(Certificates.Own);

    /// <inheritdoc cref="ClusterCertificates.Lifetimes"/>
    public IReadOnlyList<CertificateLifetime> Lifetimes => IsOn ? Certificates.Lifetimes : [];

    /// <summary>The certificates that clients have recently presented although their renewal is overdue.</summary>
    public CertificateLifetime[] OverdueClients => _clients.Get(DateTime.UtcNow);

    /// <summary>Loads a client's certificates and finds its token file, so that a wrong setting fails before any connection.</summary>
    /// <exception cref="OptionsValidationException">A setting is invalid.</exception>
    public void Validate()
    {
        if (IsOn)
            _ = Certificates;
        if (_options is { User: "", TokenFile.Length: > 0 } && !File.Exists(_options.TokenFile))
            throw new OptionsValidationException(GridSecurityOptions.Section, typeof(GridSecurityOptions), [MissingTokenFile]);
    }

    /// <summary>Declares that this process is a silo, so that renewed certificates must pass <see cref="FaultAsSilo"/>.</summary>
    public void UseAsSilo() => _certificates.IsSilo = true;

    /// <summary>Returns a clause that explains why other silos would reject this silo's certificate, or null if it is valid.</summary>
    /// <exception cref="OptionsValidationException">The certificate cannot be used.</exception>
    public string? FaultAsSilo() => IsOn ? Certificates.Fault(isSilo: true, _options.Name) : null;

    /// <summary>Encrypts an outgoing connection to a silo if encryption is enabled.</summary>
    /// <param name="open">The plaintext stream. The returned stream owns it.</param>
    /// <param name="silo">The silo's address, for messages.</param>
    /// <param name="cancellation">Cancels the handshake.</param>
    /// <exception cref="IOException">The silo's certificate was rejected, or the silo does not accept TLS.</exception>
    public async Task<Stream> ConnectAsync(Stream open, string silo, CancellationToken cancellation)
    {
        if (!Connects)
            return open;
        ClusterCertificates certificates = Certificates;
        SslClientAuthenticationOptions wanted = new()
        {
            TargetHost = _options.Name,
            EnabledSslProtocols = Protocols,
            ClientCertificateContext = certificates.Context,
            CertificateChainPolicy = certificates.Anchors.Policy(CertificateUse.Server),
            AllowTlsResume = false,
        };
        Peer peer = new($"silo {silo}", certificates.Anchors, CertificateUse.Server, _options.Name);
        return await RunTlsHandshakeAsync(open, peer, (encrypted, ending) => encrypted.AuthenticateAsClientAsync(wanted, ending), cancellation)
            .ConfigureAwait(false);
    }

    /// <summary>Encrypts an incoming connection.</summary>
    /// <param name="open">The plaintext stream. The returned stream owns it.</param>
    /// <param name="from">The peer's address.</param>
    /// <param name="isSilo">Whether the peer must present a silo's certificate.</param>
    /// <param name="requiresCertificate">Whether a client must present a certificate. A presented one is validated in any case.</param>
    /// <exception cref="IOException">The peer was rejected. The message gives the reason.</exception>
    public Task<Stream> AcceptAsync(Stream open, EndPoint? from, bool isSilo, bool requiresCertificate = true)
    {
        Peer peer = isSilo
            ? new Peer(NameOf(from), Certificates.Anchors, CertificateUse.Silo, _options.Name)
            : new Peer(NameOf(from), Certificates.Anchors, CertificateUse.Client, "") { MayLackCertificate = !requiresCertificate };
        SslServerAuthenticationOptions wanted = ForBrowsers();
        wanted.ClientCertificateRequired = true;
        wanted.CertificateChainPolicy = peer.Anchors.Policy(peer.Use);

        // A resumed session does not carry the peer's intermediate certificates.
        wanted.AllowTlsResume = false;
        return RunTlsHandshakeAsync(open, peer, (encrypted, ending) => encrypted.AuthenticateAsServerAsync(wanted, ending), CancellationToken.None);
    }

    /// <summary>Returns TLS options for peers that present no client certificate.</summary>
    public SslServerAuthenticationOptions ForBrowsers() => new() { EnabledSslProtocols = Protocols, ServerCertificateContext = Certificates.Context };

    /// <summary>Logs a rejected connection. Rate limited, because most peers retry immediately.</summary>
    public void LogRejection(EndPoint? from, string why) => LogRejection(NameOf(from), why);

    private static string Describe(X509Certificate2 certificate) => $"'{certificate.Subject}', issued by '{certificate.Issuer}'";

    private static string NameOf(EndPoint? from) => from is IPEndPoint { Address: { } address } ? $"{address}" : $"{from}";

    private async Task<Stream> RunTlsHandshakeAsync(Stream open, Peer peer, Func<SslStream, CancellationToken, Task> shakeHands, CancellationToken cancellation)
    {
        string? refusal = null;
        string other = peer.Address;

        // SslStream's own verdict is ignored, because it rejects every chain that ends at an intermediate authority.
        SslStream encrypted = new(open, leaveInnerStreamOpen: false, (_, certificate, chain, _) =>
            (certificate is null && peer.MayLackCertificate) ||
            (refusal = peer.Anchors.Refusal(certificate as X509Certificate2, chain?.ChainPolicy.ExtraStore ?? [], peer.Use, peer.Name)) is null);
        using CancellationTokenSource deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        deadline.CancelAfter(HandshakeTime);
        try
        {
            await shakeHands(encrypted, deadline.Token).ConfigureAwait(false);
            if (peer.Use == CertificateUse.Client && encrypted.RemoteCertificate is X509Certificate2 presented)
                _clients.Add(CertificateLifetime.Of(presented), DateTime.UtcNow);
            return encrypted;
        }
        catch (Exception failure)
        {
            await encrypted.DisposeAsync().ConfigureAwait(false);
            if (refusal is not null)
                LogRejection(other, refusal);
            if (failure is not (AuthenticationException or IOException))
                throw;

            // No inner exception: callers report the innermost message, which would not give the reason.
            if (refusal is not null)
                throw new CertificateProblemException($"{other} was rejected: {refusal}");
            throw new IOException(
                $"the TLS handshake with {other} failed ({failure.Message.TrimEnd('.')}): the peer does not use TLS, or it rejected " +
                "this process's certificate and logged the reason");
        }
    }

    private void LogRejection(string other, string why)
    {
        lock (_reported)
        {
            if (Stopwatch.GetElapsedTime(_reportedSince) > RejectionLogPeriod)
            {
                _reported.Clear();
                _reportedSince = Stopwatch.GetTimestamp();
            }

            if (_reported.Count == MaxReported || !_reported.Add($"{other} {why}"))
                return;
        }

        LogRefused(other, why);
    }

    [LoggerMessage(EventId = 1206, Level = LogLevel.Warning, Message = "Rejected a connection with {Other}: {Why}")]
    private partial void LogRefused(string other, string why);

    /// <summary>The other end of a handshake, and the requirements for its certificate.</summary>
    private sealed record Peer(string Address, TrustAnchors Anchors, CertificateUse Use, string Name)
    {
        public bool MayLackCertificate { get; init; }
    }
}
