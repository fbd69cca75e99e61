using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using Grid.Transport.Tls;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Client.Security;

/// <summary>Connection middleware that replaces the transport with a <see cref="TlsPipe"/>.</summary>
internal static class EncryptedTransport
{
    /// <summary>
    /// TLS starts with a handshake record (22) and a version (3.1 to 3.4). The Orleans, voter and HTTP protocols never do.
    /// </summary>
    private const int OpeningBytes = 3;

    /// <summary>
    /// The TLS "handshake failure" alert, sent to a plaintext peer when TLS is required. Orleans reads it as an invalid handshake length.
    /// </summary>
    public static ReadOnlyMemory<byte> Alert { get; } = new byte[] { 21, 3, 3, 0, 2, 2, 40 };

    /// <summary>Returns whether a response is a TLS alert.</summary>
    public static bool IsAlert(ReadOnlySpan<byte> answer) => answer is [21, 3, > 0, ..];

    /// <summary>Adds encryption to the outgoing connections of a client or silo.</summary>
    public static void Connect(IConnectionBuilder connections)
    {
        ClusterSecurity security = connections.ApplicationServices.GetRequiredService<ClusterSecurity>();
        connections.Use(next => Around(next, security));
    }

    /// <summary>Returns a pipeline that encrypts an outbound connection, if that is configured, and then runs <paramref name="next"/>.</summary>
    public static ConnectionDelegate Around(ConnectionDelegate next, ClusterSecurity security) => security.Connects
        ? context => RunAsync(context, next, open => security.ConnectAsync(open, $"{context.RemoteEndPoint}", context.ConnectionClosed))
        : next;

    /// <summary>Inspects the first bytes of a connection without consuming them.</summary>
    /// <returns>Whether the peer uses TLS, or null if it disconnected first.</returns>
    public static async ValueTask<bool?> IsEncryptedAsync(PipeReader input, CancellationToken cancellation)
    {
        ReadResult read = await input.ReadAtLeastAsync(OpeningBytes, cancellation).ConfigureAwait(false);
        bool? encrypted = read.Buffer.Length < OpeningBytes ? null : read.Buffer.Slice(0, OpeningBytes).ToArray() is [22, 3, > 0];
        input.AdvanceTo(read.Buffer.Start);
        return encrypted;
    }

    /// <summary>Runs the rest of a connection's pipeline on an encrypted stream.</summary>
    /// <param name="context">The connection.</param>
    /// <param name="next">The rest of the pipeline.</param>
    /// <param name="encrypt">Wraps the plaintext stream in an encrypted one.</param>
    public static async Task RunAsync(ConnectionContext context, ConnectionDelegate next, Func<Stream, Task<Stream>> encrypt)
    {
        IDuplexPipe open = context.Transport;
        TlsPipe encrypted = await TlsPipe.OpenAsync(open, context.Abort, encrypt).ConfigureAwait(false);
        await using ConfiguredAsyncDisposable closing = encrypted.ConfigureAwait(false);
        context.Transport = encrypted;
        context.Features.Set(encrypted.Session);
        try
        {
            await next(context).ConfigureAwait(false);
        }
        finally
        {
            // Restore the original transport for its owner to close.
            context.Transport = open;
        }
    }
}
