using System.Net;
using System.Net.Sockets;
using Grid.Transport.Sockets;

namespace Grid.Consensus;

/// <summary>The outcome of a connection attempt.</summary>
internal enum PortState
{
    Open,
    Refusing,

    /// <summary>The attempt timed out, was canceled, or found no route.</summary>
    Silent,
}

/// <summary>Detects closed ports. A refused connection proves that no process listens; a timeout proves nothing.</summary>
/// <remarks>
/// Windows answers a reset by sending the SYN again, and reports the refusal only after about 2 s. Probes switch that off, and also wait
/// long enough for a system on which they cannot.
/// </remarks>
internal static class ClosedPorts
{
    /// <summary>How long a probe waits for a refusal.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(4);

    /// <summary>The Windows control code <c>SIO_TCP_INITIAL_RTO</c>.</summary>
    private const int InitialRtoCode = unchecked((int)0x98000011);

    /// <summary>
    /// <c>TCP_INITIAL_RTO_PARAMETERS</c>: <c>TCP_INITIAL_RTO_UNSPECIFIED_RTT</c> in two bytes, <c>TCP_INITIAL_RTO_NO_SYN_RETRANSMISSIONS</c>
    /// in one, and padding.
    /// </summary>
    private static readonly byte[] NoSynRetransmissions = [0xFF, 0xFF, 0xFE, 0];

    /// <summary>Creates a TCP socket that reports a closed port at once. On Windows it does not repeat a lost SYN, so callers retry.</summary>
    public static Socket CreateSocket()
    {
        Socket socket = new(SocketType.Stream, ProtocolType.Tcp);
        SocketTuning.TrySetNoDelay(socket);
        if (!OperatingSystem.IsWindows())
            return socket;
        try
        {
            socket.IOControl(InitialRtoCode, NoSynRetransmissions, null);
        }
        catch (SocketException)
        {
            // Not supported by this network stack. Refusals take longer, which Timeout allows for.
        }

        return socket;
    }

    /// <summary>Returns whether a connection attempt is refused within <see cref="Timeout"/>. Returns false if canceled.</summary>
    public static async Task<bool> RefusesAsync(EndPoint endpoint, CancellationToken cancellation = default) =>
        await ProbeAsync(endpoint, cancellation).ConfigureAwait(false) == PortState.Refusing;

    /// <summary>Attempts a connection for at most <see cref="Timeout"/>.</summary>
    public static async Task<PortState> ProbeAsync(EndPoint endpoint, CancellationToken cancellation)
    {
        using Socket socket = CreateSocket();
        using CancellationTokenSource deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        deadline.CancelAfter(Timeout);
        try
        {
            await socket.ConnectAsync(endpoint, deadline.Token).ConfigureAwait(false);
            return PortState.Open;
        }
        catch (SocketException failure)
        {
            return failure.SocketErrorCode == SocketError.ConnectionRefused ? PortState.Refusing : PortState.Silent;
        }
        catch (OperationCanceledException)
        {
            return PortState.Silent;
        }
    }
}
