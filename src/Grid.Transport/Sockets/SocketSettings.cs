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

    /// <summary>Sets the options that the system accepts.</summary>
    public void Apply(Socket socket) => Apply(socket, rejected: null);

    /// <summary>Returns the names of the options that the system lacks, or whose values it rejects.</summary>
    public IReadOnlyList<string> FindRejected(AddressFamily family)
    {
        using Socket probe = new(family, SocketType.Stream, ProtocolType.Tcp);
        List<string> rejected = [];
        Apply(probe, rejected);
        return rejected;
    }

    private void Apply(Socket socket, List<string>? rejected)
    {
        if (ClosesGracefully && !SocketTuning.TrySetLinger(socket, resetsOnClose: false))
            rejected?.Add("SO_LINGER");
        Set("TCP_NODELAY", SocketOptionLevel.Tcp, SocketOptionName.NoDelay, NoDelay ? 1 : 0);
        if (!KeepAlive)
            return;
        Set("SO_KEEPALIVE", SocketOptionLevel.Socket, SocketOptionName.KeepAlive, 1);
        Set("TCP_KEEPIDLE", SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, KeepAliveSeconds);
        Set("TCP_KEEPINTVL", SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, KeepAliveIntervalSeconds);
        Set("TCP_KEEPCNT", SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveRetryCount, KeepAliveRetries);

        void Set(string name, SocketOptionLevel level, SocketOptionName option, int value)
        {
            if (!SocketTuning.TrySet(socket, level, option, value))
                rejected?.Add(name);
        }
    }
}
