using System.Net.Sockets;

namespace Grid.Transport.Sockets;

/// <summary>Notifies readers when their sockets have bytes, in place of the asynchronous I/O of .NET. Thread-safe.</summary>
public interface ISocketWatcher
{
    /// <summary>Watches a connected socket until its reader leaves. If that is not possible, the reader uses the I/O of .NET.</summary>
    void Watch(Socket socket, SocketReader reader);

    /// <summary>Moves a watched socket to the thread of a lane, if the watcher has lanes.</summary>
    void MoveToLane(SocketReader reader, int lane)
    {
    }
}
