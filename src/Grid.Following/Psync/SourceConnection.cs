using System.Buffers;
using System.Globalization;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Grid.Client.Contracts.Operator;
using Grid.Client.Security;
using Grid.Following.Links;
using Grid.Formats.Binary;
using Grid.Formats.Commands;
using Grid.Transport.Sockets;

namespace Grid.Following.Psync;

/// <summary>A server of the source is up, but the link cannot use it until its settings or those of the link change.</summary>
internal sealed class SourceRefusedException(string message, Exception? cause = null) : IOException(message, cause);

/// <summary>An authenticated connection to one server of the source. One reader and one writer can use it concurrently.</summary>
/// <remarks>Every failure is an <see cref="IOException"/> that names the server, after which the connection is unusable.</remarks>
internal sealed class SourceConnection : IDisposable
{
    /// <summary>The size up to which the strings of one reply are kept.</summary>
    public const int MaxReplyBytes = 256 << 20;

    private const int BufferBytes = 64 << 10;

    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(5);

    private readonly Stream _stream;
    private readonly byte[] _buffer = new byte[BufferBytes];
    private readonly ArrayBufferWriter<byte> _output = new();
    private readonly RespReplyCollector _replies = new(MaxReplyBytes);
    private ReadOnlyMemory<byte> _unread;
    private bool _hasReplied;

    private SourceConnection(SourceAddress address, Stream stream)
    {
        Address = address;
        _stream = stream;
    }

    public SourceAddress Address { get; }

    /// <summary>How long the server may stay silent during a read, or accept nothing during a write.</summary>
    public TimeSpan Timeout { get; set; } = TimeSpan.FromSeconds(15);

    /// <summary>A server that expects TLS or a client certificate closes the connection without a reply.</summary>
    private string TlsAdvice => _hasReplied ? ""
        : _stream is SslStream ? " If it needs a client certificate, add --source-cert and --source-key."
        : " If it uses TLS, use a rediss:// URL.";

    /// <exception cref="FollowException">A certificate of the link is invalid.</exception>
    public static async Task<SourceConnection> OpenAsync(SourceSettings settings, SourceAddress address, CancellationToken cancellation)
    {
        SourceConnection connection = new(address, await ConnectAsync(settings, address, cancellation).ConfigureAwait(false));
        try
        {
            string user = settings.Secrets.GetValueOrDefault(FollowSecrets.User, "");
            string password = settings.Secrets.GetValueOrDefault(FollowSecrets.Password, "");
            if (user.Length > 0 || password.Length > 0)
            {
                object[] login = user.Length == 0 ? ["AUTH", password] : ["AUTH", user, password];

                if (await connection.TryCallAsync(login, cancellation).ConfigureAwait(false) is { IsError: true } refusal)
                {
                    // A Sentinel has its own users, and often none.
                    RespReply info = await connection.TryCallAsync(["INFO", "default"], cancellation).ConfigureAwait(false);
                    connection.DemandDataServer(new SourceInfo(info.Text));

                    // The rest of the error can repeat the arguments.
                    throw new SourceRefusedException($"{address} rejected the user or password ({refusal.Text.Split(' ')[0]}).");
                }
            }

            return connection;
        }
        catch
        {
            connection.Dispose();
            throw;
        }
    }

    /// <exception cref="SourceRefusedException">The server is a Sentinel.</exception>
    public void DemandDataServer(SourceInfo info)
    {
        if (!info.IsSentinel)
            return;
        string monitored = info.MonitoredPrimaries.Any() ? $" It monitors {string.Join(", ", info.MonitoredPrimaries)}." : "";
        throw new SourceRefusedException($"{Address} is a Sentinel, which has no data.{monitored} Use the primary's address in the URL, " +
            $"and list its replicas with --option {SourceSettings.NodesOption}=HOST:PORT,HOST:PORT.");
    }

    /// <summary>Buffers a command whose words are byte arrays, strings or numbers.</summary>
    public void Send(params ReadOnlySpan<object> words)
    {
        Encoding.ASCII.GetBytes($"*{words.Length}\r\n", _output);
        foreach (object word in words)
        {
            byte[] bytes = word as byte[] ?? Encoding.UTF8.GetBytes(Convert.ToString(word, CultureInfo.InvariantCulture)!);
            Encoding.ASCII.GetBytes($"${bytes.Length}\r\n", _output);
            _output.Write(bytes);
            _output.Write("\r\n"u8);
        }
    }

    public async Task FlushAsync(CancellationToken cancellation)
    {
        await GuardAsync(WriteAsync, cancellation).ConfigureAwait(false);
        _output.ResetWrittenCount();

        async ValueTask<int> WriteAsync(CancellationToken limited)
        {
            await _stream.WriteAsync(_output.WrittenMemory, limited).ConfigureAwait(false);
            return _output.WrittenCount;
        }
    }

    /// <summary>Sends a command and returns its reply, which can be an error.</summary>
    public async Task<RespReply> TryCallAsync(object[] words, CancellationToken cancellation)
    {
        Send(words);
        await FlushAsync(cancellation).ConfigureAwait(false);
        return await ReadReplyAsync(cancellation).ConfigureAwait(false);
    }

    /// <summary>Sends a command that must succeed.</summary>
    public async Task<RespReply> CallAsync(object[] words, CancellationToken cancellation) =>
        Require(words[0], await TryCallAsync(words, cancellation).ConfigureAwait(false));

    /// <summary>Returns a reply unless it is an error.</summary>
    public RespReply Require(object command, RespReply reply)
    {
        if (!reply.IsError)
            return reply;
        string message = $"{Address} refused {command}: {reply.Text.TrimEnd('.')}.";
        throw reply.Text.Split(' ')[0] switch
        {
            "NOAUTH" => new SourceRefusedException($"{message} Add --source-password-file, and --source-user for an ACL user."),
            "NOPERM" => new SourceRefusedException($"{message} Grant it with ACL SETUSER."),
            "DENIED" => new SourceRefusedException(message),
            _ => new IOException(message),
        };
    }

    public async ValueTask<RespReply> ReadReplyAsync(CancellationToken cancellation)
    {
        RespReply? reply;
        while ((reply = CollectReply()) is null)
            _unread = _buffer.AsMemory(0, await ReceiveAsync(_buffer, cancellation).ConfigureAwait(false));
        return reply;
    }

    /// <summary>Reads at least one of the bytes that follow the last reply.</summary>
    public ValueTask<int> ReadAsync(Memory<byte> destination, CancellationToken cancellation)
    {
        if (_unread.IsEmpty)
            return ReceiveAsync(destination, cancellation);
        int count = Math.Min(destination.Length, _unread.Length);
        _unread[..count].CopyTo(destination);
        _unread = _unread[count..];
        return new ValueTask<int>(count);
    }

    public void Dispose() => _stream.Dispose();

    private static async Task<Stream> ConnectAsync(SourceSettings settings, SourceAddress address, CancellationToken cancellation)
    {
        SslClientAuthenticationOptions? tls = settings.UsesTls ? TlsOptionsOf(settings.Secrets, address.Host) : null;
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        timeout.CancelAfter(ConnectTimeout);
        Socket socket = new(SocketType.Stream, ProtocolType.Tcp);
        SocketTuning.TrySetNoDelay(socket);
        bool isHandshake = false;
        try
        {
            await socket.ConnectAsync(address.Host, address.Port, timeout.Token).ConfigureAwait(false);
            NetworkStream plain = new(socket, ownsSocket: true);
            if (tls is null)
                return plain;
            isHandshake = true;
            SslStream secure = new(plain);
            await secure.AuthenticateAsClientAsync(tls, timeout.Token).ConfigureAwait(false);
            return secure;
        }
        catch (Exception failure) when (failure is SocketException or IOException or AuthenticationException or OperationCanceledException)
        {
            socket.Dispose();
            cancellation.ThrowIfCancellationRequested();
            string reason = failure is OperationCanceledException ? "it did not respond" : failure.Message.TrimEnd('.');
            string advice = !isHandshake ? ""
                : failure is AuthenticationException ? " Check the host name, --source-ca and --source-cert."
                : " If it does not use TLS, use a redis:// URL.";
            string message = $"Failed to connect to {address}: {reason}.{advice}";
            throw failure is AuthenticationException ? new SourceRefusedException(message, failure) : new IOException(message, failure);
        }
    }

    private static SslClientAuthenticationOptions TlsOptionsOf(IReadOnlyDictionary<string, string> secrets, string host)
    {
        SslClientAuthenticationOptions options = new() { TargetHost = host };
        try
        {
            if (secrets.TryGetValue(FollowSecrets.Authority, out string? authorities))
            {
                options.CertificateChainPolicy = new X509ChainPolicy
                {
                    TrustMode = X509ChainTrustMode.CustomRootTrust,
                    RevocationMode = X509RevocationMode.NoCheck,
                };
                options.CertificateChainPolicy.CustomTrustStore.ImportFromPem(authorities);
                if (options.CertificateChainPolicy.CustomTrustStore.Count == 0)
                    throw new CryptographicException("The authority's file has no certificate.");
            }

            if (secrets.TryGetValue(FollowSecrets.Certificate, out string? pem))
            {
                X509Certificate2 own =
                    CertificateFile.ForTls(X509Certificate2.CreateFromPem(pem, secrets.GetValueOrDefault(FollowSecrets.Key, pem)));
                X509Certificate2Collection chain = [];
                chain.ImportFromPem(pem);
                options.ClientCertificateContext = SslStreamCertificateContext.Create(own, chain, offline: true);
            }
        }
        catch (Exception invalid) when (invalid is CryptographicException or ArgumentException)
        {
            throw new FollowException($"A certificate or key for the source is invalid: {invalid.Message} Use unencrypted PEM files.", invalid);
        }

        return options;
    }

    private RespReply? CollectReply()
    {
        try
        {
            ReadOnlySpan<byte> input = _unread.Span;
            RespReply? reply = _replies.Read(ref input);
            _unread = _unread[^input.Length..];
            return reply;
        }
        catch (MalformedException invalid)
        {
            throw new SourceRefusedException($"{Address} does not speak the Redis protocol. If it uses TLS, use a rediss:// URL.", invalid);
        }
    }

    private async ValueTask<int> ReceiveAsync(Memory<byte> destination, CancellationToken cancellation)
    {
        int count = await GuardAsync(limited => _stream.ReadAsync(destination, limited), cancellation).ConfigureAwait(false);
        _hasReplied |= count > 0;
        return count > 0 ? count : throw new IOException($"{Address} closed the connection.{TlsAdvice}");
    }

    private async ValueTask<int> GuardAsync(Func<CancellationToken, ValueTask<int>> transfer, CancellationToken cancellation)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        timeout.CancelAfter(Timeout);
        try
        {
            return await transfer(timeout.Token).ConfigureAwait(false);
        }
        catch (Exception failure) when (failure is IOException or OperationCanceledException or ObjectDisposedException)
        {
            cancellation.ThrowIfCancellationRequested();
            string reason = timeout.IsCancellationRequested ? $"It did not respond for {Timeout.TotalSeconds:0} s." : failure.Message;
            throw new IOException($"The connection to {Address} failed. {reason}{TlsAdvice}", failure);
        }
    }
}
