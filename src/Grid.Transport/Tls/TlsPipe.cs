using System.IO.Pipelines;
using System.Net.Security;

namespace Grid.Transport.Tls;

/// <summary>The plaintext side of a TLS connection. The reading thread decrypts, and the writing thread encrypts.</summary>
/// <remarks>
/// <see cref="SslStream"/> does all the cryptography, on the buffers of the connection's transport. That is Grid's own socket, Orleans'
/// socket or any other pipe. Supports one reader and one writer at a time, like any pipe.
/// </remarks>
public sealed class TlsPipe : IDuplexPipe, IAsyncDisposable
{
    /// <summary>The most plaintext that a record holds, in every version of TLS.</summary>
    internal const int MaxRecordBytes = 16 * 1024;

    private TlsPipe(SslStream session, TlsReader input, TlsWriter output)
    {
        Session = session;
        Input = input;
        Output = output;
    }

    /// <summary>Gets the session, for its certificates. Do not read or write it.</summary>
    public SslStream Session { get; }

    public PipeReader Input { get; }

    public PipeWriter Output { get; }

    /// <summary>Runs the handshake on a connection.</summary>
    /// <param name="transport">The connection's transport. Disposing the session completes it.</param>
    /// <param name="abort">Closes the connection after a write has failed.</param>
    /// <param name="handshake">Returns an authenticated <see cref="SslStream"/> that owns the given stream.</param>
    public static Task<TlsPipe> OpenAsync(IDuplexPipe transport, Action abort, Func<Stream, Task<Stream>> handshake) =>
        // With Apple's Network framework, SslStream reads the transport in the background, so nothing else may wait for it.
        OpenAsync(transport, abort, handshake, waitsForRecords: !OperatingSystem.IsMacOS() && !OperatingSystem.IsIOS());

    public ValueTask DisposeAsync()
    {
        Input.Complete();
        Output.Complete();
        return Session.DisposeAsync();
    }

    internal static async Task<TlsPipe> OpenAsync(
        IDuplexPipe transport, Action abort, Func<Stream, Task<Stream>> handshake, bool waitsForRecords)
    {
        RecordInput input = new(transport.Input);
        RecordOutput output = new(transport.Output);
        SslStream session = (SslStream)await handshake(new RecordStream(input, output)).ConfigureAwait(false);
        return new TlsPipe(session, new TlsReader(session, input, waitsForRecords), new TlsWriter(session, output, abort));
    }
}
