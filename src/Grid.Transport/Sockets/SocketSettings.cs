using System.Net.Sockets;

namespace Grid.Transport.Sockets;

/// <summary>The TCP options of a connection.</summary>
/// <param name="NoDelay">Whether Nagle's algorithm is off.</param>
/// <param name="KeepAlive">Whether TCP keep-alive is on.</param>
/// <param name="KeepAliveSeconds">The idle time before the first keep-alive probe.</param>
/// <param name="KeepAliveIntervalSeconds">The time between probes.</param>
/// <param name="KeepAliveRetries">The number of unanswered probes after which the connection is closed.</param>
public sealed record SocketSettings(bool NoDelay, bool KeepAlive, int KeepAliveSeconds, int KeepAliveIntervalSeconds, int KeepAliveRetries)
{
    /// <summary>The same defaults as in Orleans.</summary>
    public static readonly SocketSettings Default = new(NoDelay: true, KeepAlive: true, 90, 30, 10);

    /// <summary>Whether the system still sends the unsent bytes of a closed connection, instead of resetting it.</summary>
    public bool ClosesGracefully { get; init; }

    public void Apply(Socket socket)
    {
        if (ClosesGracefully)
            socket.LingerState = new LingerOption(enable: false, 0);
        socket.NoDelay = NoDelay;
        if (!KeepAlive)
            return;
        socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, KeepAliveSeconds);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, KeepAliveIntervalSeconds);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveRetryCount, KeepAliveRetries);
    }
}
