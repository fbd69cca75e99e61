using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net.Sockets;

namespace Grid.Transport.Sockets;

/// <summary>A thread that waits for any number of sockets and runs their readers itself.</summary>
/// <remarks>
/// The asynchronous sockets of .NET wake one thread to learn of new bytes and another to read them, which costs more than executing a
/// small request. A loop wakes once for all sockets that are readable, and handles them in one <see cref="FlushScope"/>, so the writes of
/// many clients share one message to a replica. Thread-safe.
/// </remarks>
internal sealed class SocketLoop : IDisposable
{
    /// <summary>Shorter than the default slice, so that a request doesn't wait behind the JIT compiler or background work on a busy CPU.</summary>
    internal static readonly TimeSpan Slice = TimeSpan.FromMicroseconds(400);

    /// <summary>How long the loop polls before it sleeps, if its last pause was shorter than this. Waking a thread takes about as long.</summary>
    private static readonly TimeSpan MaxSpin = TimeSpan.FromMicroseconds(50);

    [ThreadStatic]
    private static bool _isCurrentThread;

    private readonly ConcurrentDictionary<long, SocketReader> _sockets = new();
    private readonly Epoll _epoll = new();
    private readonly Lock _lock = new();
    private readonly Action<Exception> _onFault;
    private long _lastId;
    private bool _spins;
    private volatile bool _isDisposed;

    /// <summary>Starts the thread.</summary>
    /// <param name="onFault">Reports an exception from a deferred write. The loop continues.</param>
    public SocketLoop(Action<Exception> onFault)
    {
        _onFault = onFault;
        new Thread(Run) { IsBackground = true, Name = "Grid sockets" }.UnsafeStart();
    }

    /// <summary>Gets whether the current thread belongs to a loop, and so must not run application code.</summary>
    public static bool IsCurrentThread => _isCurrentThread;

    /// <summary>Gets the number of watched sockets.</summary>
    public int Count => _sockets.Count;

    /// <summary>Watches a connected socket for its reader, unless the loop is disposed.</summary>
    public void Watch(Socket socket, SocketReader reader)
    {
        lock (_lock)
        {
            if (_isDisposed)
                return;
            long id = ++_lastId;
            reader.JoinLoop(() =>
            {
                if (_sockets.TryRemove(id, out _))
                    _epoll.Remove(socket.SafeHandle);
            });
            _sockets[id] = reader;
            if (!_epoll.TryAdd(socket.SafeHandle, id))
                reader.LeaveLoop();
        }
    }

    /// <summary>Stops the thread. Sockets that are still open continue without it.</summary>
    public void Dispose()
    {
        lock (_lock)
        {
            if (_isDisposed)
                return;
            _isDisposed = true;
            _epoll.Interrupt();
        }
    }

    private void Run()
    {
        _isCurrentThread = true;
        TimeSlice.Request(Slice);
        while (!_isDisposed)
        {
            for (int events = Wait(); !TryHandle(events); events = 0)
            {
                // The next scope performs the writes that the failed one left behind.
            }
        }

        lock (_lock)
            _epoll.Dispose();
        foreach (SocketReader reader in _sockets.Values)
            reader.LeaveLoop();
    }

    private int Wait()
    {
        long began = Stopwatch.GetTimestamp();
        int events = 0;
        while (_spins && (events = _epoll.Wait(blocks: false)) == 0 && Stopwatch.GetElapsedTime(began) < MaxSpin)
            Thread.Yield();
        if (events > 0)
            return events;
        events = _epoll.Wait(blocks: true);
        _spins = Stopwatch.GetElapsedTime(began) < MaxSpin;
        return events;
    }

    private bool TryHandle(int events)
    {
        try
        {
            // A single reader flushes after each of its reads, so that its peer can work in the meantime.
            if (events == 1)
            {
                Handle(_epoll[0]);
                return true;
            }

            using FlushScope scope = FlushScope.Begin();
            for (int i = 0; i < events; i++)
                Handle(_epoll[i]);
            return true;
        }
        catch (Exception fault)
        {
            _onFault(fault);
            return false;
        }
    }

    private void Handle((long Id, bool HasEnded) ready)
    {
        if (_sockets.TryGetValue(ready.Id, out SocketReader? reader))
            reader.OnReadable(ready.HasEnded);
    }
}
