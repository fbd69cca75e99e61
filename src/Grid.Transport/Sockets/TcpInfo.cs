using System.Net.Sockets;

namespace Grid.Transport.Sockets;

/// <summary>Reads the kernel's measurements of a TCP connection, from <c>struct tcp_info</c> in <c>linux/tcp.h</c>.</summary>
internal static class TcpInfo
{
    private const int Option = 11;
    private const int RoundTripOffset = 68;
    private const int MinRoundTripOffset = 148;

    /// <summary>Returns the smoothed round trip minus the shortest one, or null if the system does not report them.</summary>
    public static TimeSpan? ReadQueueDelay(Socket socket)
    {
        Span<byte> info = stackalloc byte[MinRoundTripOffset + sizeof(uint)];
        try
        {
            if (!OperatingSystem.IsLinux() || socket.GetRawSocketOption((int)ProtocolType.Tcp, Option, info) < info.Length)
                return null;
        }
        catch (Exception fault) when (fault is SocketException or ObjectDisposedException)
        {
            return null;
        }

        long smoothed = BitConverter.ToUInt32(info[RoundTripOffset..]);
        long shortest = BitConverter.ToUInt32(info[MinRoundTripOffset..]);
        return shortest is 0 or uint.MaxValue ? null : TimeSpan.FromMicroseconds(Math.Max(0, smoothed - shortest));
    }
}
