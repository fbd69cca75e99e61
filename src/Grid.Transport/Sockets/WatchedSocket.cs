using System.Net.Sockets;

namespace Grid.Transport.Sockets;

/// <summary>A socket whose reader waits for a <see cref="SocketLoop"/>. The lock of its <see cref="SocketLoops"/> guards it.</summary>
public sealed class WatchedSocket(long id, Socket socket, SocketReader reader)
{
    /// <summary>Gets the number that identifies the socket in the events of any loop. It is never 0.</summary>
    public long Id => id;

    public Socket Socket => socket;

    public SocketReader Reader => reader;

    /// <summary>Gets or sets the loop that watches the socket.</summary>
    public SocketLoop? Loop { get; set; }
}
