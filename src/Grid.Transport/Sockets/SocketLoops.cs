using System.ComponentModel;
using System.Diagnostics;
using System.Net.Sockets;

namespace Grid.Transport.Sockets;

/// <summary>The <see cref="SocketLoop"/> instances of one silo. Spreads the sockets over as many as <see cref="LoopCount"/> decides.</summary>
/// <remarks>Thread-safe. A loop that is no longer needed has no sockets, and sleeps until it is needed again.</remarks>
/// <param name="maxLoops">The maximum number of loops.</param>
/// <param name="onFault">Reports an exception from a deferred write.</param>
public sealed class SocketLoops(int maxLoops, Action<Exception> onFault) : ISocketWatcher, IDisposable
{
    private readonly Lock _lock = new();
    private readonly List<SocketLoop> _loops = [];
    private readonly HashSet<WatchedSocket> _sockets = [];
    private readonly LoopCount _count = new(maxLoops, MachineIdleTime.Read);

    /// <summary>The number of loops, from the start of the list, that are given sockets.</summary>
    private int _used;
    private volatile SocketLoop? _first;
    private long _resizedAt;
    private long _lastId;
    private bool _isDisposed;

    /// <summary>Gets the longest time for which a loop polls before it sleeps. By default, loops never poll.</summary>
    public TimeSpan MaxSpin { get; init; }

    /// <summary>Assigns a connected socket to the loop with the fewest sockets.</summary>
    /// <remarks>If there is no loop, as on every system but Linux, the reader uses the asynchronous I/O of .NET.</remarks>
    public void Watch(Socket socket, SocketReader reader)
    {
        lock (_lock)
        {
            if (_isDisposed || !Epoll.IsSupported)
                return;
            if (_used == 0)
                Resize(1);
            if (_used == 0)
                return;
            WatchedSocket watched = new(++_lastId, socket, reader);
            reader.JoinLoop(() => Forget(watched));
            _sockets.Add(watched);
            Assign(watched, _loops.Take(_used).MinBy(static loop => loop.Count)!);
        }
    }

    /// <summary>Runs work on the first loop, which is always in use; see <see cref="SocketLoop.TryPost"/>.</summary>
    /// <returns>False if no loop is running.</returns>
    public bool TryPost(Action work) => _first?.TryPost(work) is true;

    /// <summary>Spreads the sockets evenly over a number of loops, or over fewer if no more can be started.</summary>
    public void Resize(int count)
    {
        lock (_lock)
        {
            if (_isDisposed)
                return;
            StartLoops(count);
            _first = _loops.FirstOrDefault();
            _used = Math.Min(count, _loops.Count);
            _resizedAt = Stopwatch.GetTimestamp();
            int next = 0;
            foreach (WatchedSocket watched in _sockets.ToArray())
                Assign(watched, _loops[next++ % _used]);
        }
    }

    /// <summary>Stops the loops. Sockets that are still open continue without them.</summary>
    public void Dispose()
    {
        lock (_lock)
        {
            _isDisposed = true;
            foreach (WatchedSocket watched in _sockets.ToArray())
                watched.Reader.LeaveLoop();
            foreach (SocketLoop loop in _loops)
                loop.Dispose();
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
            if (_sockets.Remove(watched))
                watched.Loop?.Remove(watched);
        }
    }

    /// <summary>Called on the thread of a loop when it has measured its load.</summary>
    private void OnMeasured()
    {
        lock (_lock)
        {
            // A measurement that began before the last change says little about the current loops.
            if (_isDisposed || _used == 0 || Stopwatch.GetElapsedTime(_resizedAt) < 2 * LoopLoad.Period)
                return;
            double[] loads = [.. _loops.Take(_used).Select(static loop => loop.Load)];
            int wanted = _count.Next(loads, Stopwatch.GetElapsedTime(0), _sockets.Count);
            if (wanted != _used)
                Resize(wanted);
        }
    }

    private void StartLoops(int count)
    {
        try
        {
            while (_loops.Count < count)
                _loops.Add(new SocketLoop(MaxSpin, OnMeasured, onFault));
        }
        catch (Exception shortage) when (shortage is Win32Exception or OutOfMemoryException)
        {
            // The process has no file descriptors or threads left. The next change tries again.
        }
    }
}
