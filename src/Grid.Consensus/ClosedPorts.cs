using System.Net;
using System.Net.Sockets;
using Grid.Client.Hosting;
using Grid.Replication.Suspension;
using Grid.Transport.Sockets;

namespace Grid.Consensus;

/// <summary>Checks ports for the <see cref="ExitEvidence"/>.</summary>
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

    /// <summary>Returns whether no process listens at an endpoint, which can be proven only on this machine.</summary>
    public static async Task<bool> IsVacantAsync(IPEndPoint endpoint, CancellationToken cancellation) =>
        IsOnThisMachine(endpoint) && ExitEvidence.IsProof(await CheckAsync(endpoint, cancellation).ConfigureAwait(false));

    /// <summary>Attempts a connection for at most <see cref="Timeout"/>. The state is unknown if the attempt is canceled.</summary>
    public static async Task<PortState> CheckAsync(IPEndPoint endpoint, CancellationToken cancellation = default)
    {
        using Socket socket = CreateSocket();
        using CancellationTokenSource deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        deadline.CancelAfter(Timeout);
        try
        {
            await socket.ConnectAsync(endpoint, deadline.Token).ConfigureAwait(false);
            return PortState.Unknown;
        }
        catch (SocketException failure) when (failure.SocketErrorCode == SocketError.ConnectionRefused)
        {
            return IsOnThisMachine(endpoint) ? PortState.Closed : PortState.Refusing;
        }
        catch (Exception failure) when (failure is SocketException or OperationCanceledException)
        {
            return PortState.Unknown;
        }
    }

    private static bool IsOnThisMachine(IPEndPoint endpoint) =>
        IPAddress.IsLoopback(endpoint.Address) || endpoint.Address.Equals(OwnHostName.Towards(endpoint));
}
