using System.Buffers;
using System.IO.Pipelines;
using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Grid.Transport;
using Grid.Transport.Tls;
using Xunit;

namespace Grid.Tests.Transport;

/// <summary>Two ends of a TLS connection in memory. After the handshake, the test carries the client's records to the server.</summary>
internal sealed class TlsRig : IAsyncDisposable
{
    private static readonly X509Certificate2 Certificate = CreateCertificate();

    private readonly Pipe _toClient = new();

    public static CancellationToken Token => TestContext.Current.CancellationToken;

    public Pipe FromClient { get; } = new();

    /// <summary>Has small segments, so that headers span them. The server's reads resume inline, as on a socket loop.</summary>
    public Pipe ToServer { get; } = new(new PipeOptions(
        readerScheduler: PipeScheduler.Inline, pauseWriterThreshold: 0, minimumSegmentSize: 16, useSynchronizationContext: false));

    public TlsPipe Client { get; private set; } = null!;

    public TlsPipe Server { get; private set; } = null!;

    public int ClientAborts { get; private set; }

    public static async Task<TlsRig> OpenAsync(bool waitsForRecords = true, SslProtocols protocol = SslProtocols.None)
    {
        TlsRig rig = new();
        DuplexPipe client = new(rig._toClient.Reader, rig.FromClient.Writer);
        DuplexPipe server = new(rig.ToServer.Reader, rig._toClient.Writer);
        using CancellationTokenSource opened = new();
        Task carrying = rig.FromClient.Reader.CopyToAsync(rig.ToServer.Writer, opened.Token);
        Task<TlsPipe> accepting = TlsPipe.OpenAsync(server, static () => { }, AcceptAsync, waitsForRecords);
        rig.Client = await TlsPipe.OpenAsync(client, () => rig.ClientAborts++, open => ConnectAsync(open, protocol));
        rig.Server = await accepting;
        await opened.CancelAsync();
        await carrying.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return rig;
    }

    public static async Task<Stream> AcceptAsync(Stream open)
    {
        SslStream session = new(open, leaveInnerStreamOpen: false, static (_, presented, _, _) => presented is null);
        SslServerAuthenticationOptions options = new()
        {
            ServerCertificate = Certificate,
            AllowRenegotiation = true,
            AllowTlsResume = false,
        };
        await session.AuthenticateAsServerAsync(options, Token);
        return session;
    }

    public static async Task<Stream> ConnectAsync(Stream open, SslProtocols protocol = SslProtocols.None)
    {
        SslStream session = new(open, leaveInnerStreamOpen: false, static (_, presented, _, _) => Certificate.Equals(presented));
        SslClientAuthenticationOptions options = new() { TargetHost = "silo", EnabledSslProtocols = protocol };
        await session.AuthenticateAsClientAsync(options, Token);
        return session;
    }

    /// <summary>Consumes the result of one read, or of as many as it takes to get the given number of bytes.</summary>
    public static async Task<byte[]> ReadAsync(PipeReader input, int minBytes = 1)
    {
        ReadResult read = await input.ReadAtLeastAsync(minBytes, Token).AsTask().WaitAsync(TimeSpan.FromMinutes(1), Token);
        byte[] bytes = read.Buffer.ToArray();
        input.AdvanceTo(read.Buffer.End);
        return bytes;
    }

    /// <summary>Returns the records that the client sends for a write of less than 64 KiB.</summary>
    public async Task<byte[]> EncryptAsync(params byte[] plaintext)
    {
        await Client.Output.WriteAsync(plaintext, Token);
        return await ReadAsync(FromClient.Reader);
    }

    public async Task DeliverAsync(byte[] bytes) => await ToServer.Writer.WriteAsync(bytes, Token);

    public async ValueTask DisposeAsync()
    {
        await Client.DisposeAsync();
        await Server.DisposeAsync();
    }

    private static X509Certificate2 CreateCertificate()
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        CertificateRequest request = new("CN=silo", key, HashAlgorithmName.SHA256);
        using X509Certificate2 created = request.CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(1));

        // Windows cannot use a key that exists only in memory.
        return X509CertificateLoader.LoadPkcs12(created.Export(X509ContentType.Pkcs12), password: null);
    }
}
