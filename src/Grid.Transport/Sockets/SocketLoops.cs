using System.ComponentModel;
using System.Net.Sockets;

namespace Grid.Transport.Sockets;

/// <summary>The <see cref="SocketLoop"/> instances of one silo. Starts them on demand and balances the sockets among them.</summary>
/// <remarks>Thread-safe.</remarks>
/// <param name="maxLoops">The maximum number of loops.</param>
/// <param name="onFault">Reports an exception from a deferred write.</param>
internal sealed class SocketLoops(int maxLoops, Action<Exception> onFault) : IDisposable
{
    private readonly Lock _lock = new();
    private readonly List<SocketLoop> _loops = [];
    private bool _isDisposed;

    /// <summary>Assigns a connected socket to the loop with the fewest sockets.</summary>
    /// <remarks>If there is no loop, as on every system but Linux, the reader uses the asynchronous I/O of .NET.</remarks>
    public void Watch(Socket socket, SocketReader reader)
    {
        lock (_lock)
        {
            if (_isDisposed || !Epoll.IsSupported)
                return;
            if (_loops.Count < maxLoops && _loops.TrueForAll(static loop => loop.Count > 0))
                TryStartLoop();
            _loops.MinBy(static loop => loop.Count)?.Watch(socket, reader);
        }
    }

    public void Dispose()
    {
        lock (_lock)
        {
            _isDisposed = true;
            foreach (SocketLoop loop in _loops)
                loop.Dispose();
        }
    }

    private void TryStartLoop()
    {
        try
        {
            _loops.Add(new SocketLoop(onFault));
        }
        catch (Win32Exception)
        {
            // The process has no file descriptors left. The next socket tries again.
        }
    }
}
