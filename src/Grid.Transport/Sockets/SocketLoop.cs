using System.Collections.Concurrent;
using System.Diagnostics;

namespace Grid.Transport.Sockets;

/// <summary>A thread that waits for any number of sockets and runs their readers itself.</summary>
/// <remarks>
/// The asynchronous sockets of .NET wake one thread to learn of new bytes and another to read them, which costs more than executing a
/// small request. A loop wakes once for all sockets that are readable, and handles them in one <see cref="FlushScope"/>, so the writes of
/// many clients share one message to a replica. Thread-safe.
/// </remarks>
public sealed class SocketLoop : IDisposable
{
    /// <summary>Shorter than the default, so that a request need not wait while a busy thread, such as the JIT's, ends its slice.</summary>
    private static readonly TimeSpan TimeSlice = TimeSpan.FromMicroseconds(500);

    [ThreadStatic]
    private static bool _isLoopThread;

    private readonly ConcurrentDictionary<long, SocketReader> _sockets = new();
    private readonly ConcurrentQueue<Action> _posted = new();
    private readonly Epoll _epoll = new();
    private readonly Lock _lock = new();
    private readonly SpinPace? _spin;
    private readonly Action<Exception> _onFault;
    private volatile Func<TimeSpan>? _readCpuTime;
    private long _spinTicks;
    private volatile bool _isDisposed;

    /// <summary>Starts the thread.</summary>
    /// <param name="maxSpin">The longest time for which the loop polls before it sleeps.</param>
    /// <param name="onFault">Reports an exception from a deferred write or from posted work. The loop continues.</param>
    public SocketLoop(TimeSpan maxSpin, Action<Exception> onFault)
    {
        _spin = maxSpin > TimeSpan.Zero ? new SpinPace(maxSpin) : null;
        _onFault = onFault;
        new Thread(Run) { IsBackground = true, Name = "Grid sockets" }.UnsafeStart();
    }

    /// <summary>Gets whether the current thread belongs to a loop, and so must not run application code.</summary>
    public static bool IsCurrentThread => _isLoopThread;

    /// <summary>Gets the number of watched sockets.</summary>
    public int Count => _sockets.Count;

    /// <summary>Gets the CPU time that the loop has used, except for spinning. Time in which other threads have its CPU does not count.</summary>
    public TimeSpan BusyTime => (_readCpuTime?.Invoke() ?? TimeSpan.Zero) - TimeSpan.FromTicks(Volatile.Read(ref _spinTicks));

    /// <summary>Watches a socket. Do not call this after <see cref="Dispose"/>.</summary>
    /// <returns>False if the socket is closed, or the system has reached its limit of watched sockets.</returns>
    public bool TryAdd(WatchedSocket watched)
    {
        _sockets[watched.Id] = watched.Reader;
        try
        {
            return _epoll.TryAdd(watched.Socket.SafeHandle, watched.Id);
        }
        catch (ObjectDisposedException)
        {
            return false;
        }
    }

    /// <summary>Stops watching a socket. Its reader may still be running on this loop.</summary>
    public void Remove(WatchedSocket watched)
    {
        if (_sockets.TryRemove(watched.Id, out _))
            _epoll.Remove(watched.Socket.SafeHandle);
    }

    /// <summary>Runs work on the loop's thread, in the same scope as the readers that are ready. The work must not block.</summary>
    /// <remarks>Each caller limits its own work. Work that is waiting when the loop stops runs on the thread pool.</remarks>
    /// <returns>False if the loop has stopped.</returns>
    public bool TryPost(Action work)
    {
        lock (_lock)
        {
            if (_isDisposed)
                return false;
            _posted.Enqueue(work);
            _epoll.Interrupt();
            return true;
        }
    }

    /// <summary>Stops the thread.</summary>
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
        _isLoopThread = true;
        ThreadTimeSlice.Request(TimeSlice);
        _readCpuTime = ThreadCpuTime.CreateReader();
        while (!_isDisposed)
            RunRound();

        lock (_lock)
            _epoll.Dispose();
        while (_posted.TryDequeue(out Action? work))
            ThreadPool.UnsafeQueueUserWorkItem(static run => run(), work, preferLocal: false);
    }

    /// <summary>Waits for events and handles them. This is a separate method, because the JIT never replaces running precompiled code.</summary>
    private void RunRound()
    {
        int events = _spin is null ? _epoll.Wait(Timeout.Infinite) : SpinAndWait(_spin);
        long busySince = _spin is null ? 0 : Stopwatch.GetTimestamp();

        // After a failure, the next scope performs the writes that the failed one left behind.
        while (!TryHandle(events))
            events = 0;
        _spin?.NoteRound(Stopwatch.GetElapsedTime(busySince));
    }

    private int SpinAndWait(SpinPace pace)
    {
        long began = Stopwatch.GetTimestamp();
        TimeSpan spin = pace.Next;
        int events = 0;
        while (spin > TimeSpan.Zero && (events = _epoll.Wait(timeoutMs: 0)) == 0 && Stopwatch.GetElapsedTime(began) < spin)
            Thread.Yield();
        Volatile.Write(ref _spinTicks, _spinTicks + Math.Min(spin.Ticks, Stopwatch.GetElapsedTime(began).Ticks));
        if (events == 0)
            events = _epoll.Wait(Timeout.Infinite);
        pace.NotePause(Stopwatch.GetElapsedTime(began));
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
        if (ready.Id == Epoll.InterruptId)
            RunPosted();
        else if (_sockets.TryGetValue(ready.Id, out SocketReader? reader))
            reader.OnReadable(ready.HasEnded);
    }

    /// <summary>Leaves the work that is posted in the meantime to the next round, so that the sockets are not starved.</summary>
    private void RunPosted()
    {
        for (int left = _posted.Count; left > 0 && _posted.TryDequeue(out Action? work); left--)
        {
            try
            {
                work();
            }
            catch (Exception fault)
            {
                // The other events of this round would not be reported again.
                _onFault(fault);
            }
        }
    }
}
