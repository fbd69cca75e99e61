using System.ComponentModel;
using System.Net.Sockets;

namespace Grid.Transport.Sockets;

/// <summary>The <see cref="SocketLoop"/> instances of one silo, one for each lane. They start with the first socket. Thread-safe.</summary>
/// <param name="lanes">The silo's lanes.</param>
/// <param name="onFault">Reports an exception from a deferred write.</param>
public sealed class SocketLoops(Lanes lanes, Action<Exception> onFault) : ISocketWatcher, IDisposable
{
    private readonly Lock _lock = new();
    private readonly SocketLoop?[] _loops = new SocketLoop?[lanes.Count];
    private readonly Dictionary<SocketReader, WatchedSocket> _sockets = [];
    private long _lastId;
    private bool _isDisposed;

    /// <summary>Gets the longest time for which a loop polls before it sleeps. By default, loops never poll.</summary>
    public TimeSpan MaxSpin { get; init; }

    /// <summary>Returns the <see cref="SocketLoop.BusyTime"/> of each lane.</summary>
    public TimeSpan[] ReadBusyTimes() => Array.ConvertAll(_loops, static loop => loop?.BusyTime ?? TimeSpan.Zero);

    /// <summary>Assigns a connected socket to the loop with the fewest sockets.</summary>
    /// <remarks>If there is no loop, as on every system but Linux, the reader uses the asynchronous I/O of .NET.</remarks>
    public void Watch(Socket socket, SocketReader reader)
    {
        lock (_lock)
        {
            if (_isDisposed || !Epoll.IsSupported || !TryStartLoops())
                return;
            WatchedSocket watched = new(++_lastId, socket, reader);
            reader.JoinLoop(() => Forget(watched));
            _sockets.Add(reader, watched);
            Assign(watched, _loops.MinBy(static loop => loop!.Count)!);
        }
    }

    /// <inheritdoc/>
    public void MoveToLane(SocketReader reader, int lane)
    {
        lock (_lock)
        {
            if (_sockets.TryGetValue(reader, out WatchedSocket? watched))
                Assign(watched, _loops[lanes.Of(lane)]!);
        }
    }

    /// <summary>Runs work on the loop of a lane; see <see cref="SocketLoop.TryPost"/>.</summary>
    /// <returns>False if that loop is not running.</returns>
    public bool TryPost(int lane, Action work) => _loops[lane]?.TryPost(work) is true;

    /// <summary>Stops the loops. Sockets that are still open continue without them.</summary>
    public void Dispose()
    {
        lock (_lock)
        {
            _isDisposed = true;
            foreach (SocketReader reader in _sockets.Keys.ToArray())
                reader.LeaveLoop();
            foreach (SocketLoop? loop in _loops)
                loop?.Dispose();
        }
    }

    /// <summary>No event is lost in a move, because a loop reports the bytes that are waiting when it starts to watch a socket.</summary>
    private static void Assign(WatchedSocket watched, SocketLoop loop)
    {
        if (watched.Loop == loop)
            return;
        watched.Loop?.Remove(watched);
        watched.Loop = loop;
        if (!loop.TryAdd(watched))
            watched.Reader.LeaveLoop();
    }

    private void Forget(WatchedSocket watched)
    {
        lock (_lock)
        {
            if (_sockets.Remove(watched.Reader))
                watched.Loop?.Remove(watched);
        }
    }

    private bool TryStartLoops()
    {
        try
        {
            for (int lane = 0; lane < _loops.Length; lane++)
                _loops[lane] ??= new SocketLoop(MaxSpin, onFault);
            return true;
        }
        catch (Exception shortage) when (shortage is Win32Exception or OutOfMemoryException)
        {
            // The process has no file descriptors or threads left. The next socket tries again.
            return false;
        }
    }
}
