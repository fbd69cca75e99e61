using System.Net.Sockets;

namespace Grid.Transport.Sockets;

/// <summary>Sets the socket options without which a connection still works. Each method returns false if the system rejects one.</summary>
public static class SocketTuning
{
    public static bool TrySetNoDelay(Socket socket) => TrySet(socket, SocketOptionLevel.Tcp, SocketOptionName.NoDelay, 1);

    internal static bool TrySet(Socket socket, SocketOptionLevel level, SocketOptionName name, int value) =>
        Try(() => socket.SetSocketOption(level, name, value));

    internal static bool TrySetLinger(Socket socket, bool resetsOnClose) =>
        Try(() => socket.LingerState = new LingerOption(resetsOnClose, seconds: 0));

    private static bool Try(Action set)
    {
        try
        {
            set();
            return true;
        }
        catch (Exception rejected) when (rejected is SocketException or PlatformNotSupportedException)
        {
            return false;
        }
    }
}
