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
    /// <summary>Shorter than the default slice, so that a request doesn't wait behind the JIT compiler or background work on a busy CPU.</summary>
    internal static readonly TimeSpan Slice = TimeSpan.FromMicroseconds(400);

    [ThreadStatic]
    private static SocketLoop? _current;

    private readonly ConcurrentDictionary<long, SocketReader> _sockets = new();
    private readonly ConcurrentQueue<Action> _posted = new();
    private readonly Epoll _epoll = new();
    private readonly Lock _lock = new();
    private readonly LoopLoad _load = new();
    private readonly RoundPace _rounds = new(MachineIdleTime.Read);
    private readonly SpinPace _spin;
    private readonly Action _onMeasured;
    private readonly Action<Exception> _onFault;
    private volatile bool _isDisposed;

    /// <summary>Starts the thread.</summary>
    /// <param name="maxSpin">The longest time for which the loop polls before it sleeps.</param>
    /// <param name="onMeasured">Called on the thread, between reads, when <see cref="Load"/> has a new value.</param>
    /// <param name="onFault">Reports an exception from a deferred write or from posted work. The loop continues.</param>
    public SocketLoop(TimeSpan maxSpin, Action onMeasured, Action<Exception> onFault)
    {
        _spin = new SpinPace(maxSpin);
        _onMeasured = onMeasured;
        _onFault = onFault;
        new Thread(Run) { IsBackground = true, Name = "Grid sockets" }.UnsafeStart();
    }

    /// <summary>Gets whether the current thread belongs to a loop, and so must not run application code.</summary>
    public static bool IsCurrentThread => _current is not null;

    /// <summary>Gets the number of watched sockets.</summary>
    public int Count => _sockets.Count;

    /// <inheritdoc cref="LoopLoad.Current"/>
    public double Load => _load.Current;

    /// <summary>Lets the loop of the current thread, if it has one, read less often; see <see cref="RoundPace"/>.</summary>
    /// <param name="connection">The sequential number of the connection that was just read.</param>
    /// <param name="delay">How long its many requests wait anyway.</param>
    public static void NoteDelay(long connection, TimeSpan delay) => _current?._rounds.NoteDelay(connection, delay, Stopwatch.GetElapsedTime(0));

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
        _current = this;
        TimeSlice.Request(Slice);
        for (long ended = Stopwatch.GetTimestamp(); !_isDisposed;)
        {
            long began = Stopwatch.GetTimestamp();
            _spin.NoteRound(Stopwatch.GetElapsedTime(ended, began));
            TimeSpan pause = _rounds.PauseAfter(Stopwatch.GetElapsedTime(0, ended), Stopwatch.GetElapsedTime(0, began));
            if (pause > TimeSpan.Zero)
                ShortSleep.For(pause);
            int events = Wait(began);
            ended = Stopwatch.GetTimestamp();
            _spin.NotePause(Stopwatch.GetElapsedTime(began, ended));
            bool isMeasured = _load.NoteWait(began, ended);

            // After a failure, the next scope performs the writes that the failed one left behind.
            while (!TryHandle(events))
                events = 0;
            if (isMeasured)
                ReportLoad();
        }

        lock (_lock)
            _epoll.Dispose();
        while (_posted.TryDequeue(out Action? work))
            ThreadPool.UnsafeQueueUserWorkItem(static run => run(), work, preferLocal: false);
    }

    private int Wait(long began)
    {
        TimeSpan spin = _spin.Next;
        int events = 0;
        while (spin > TimeSpan.Zero && (events = _epoll.Wait(timeoutMs: 0)) == 0 && Stopwatch.GetElapsedTime(began) < spin)
            Thread.Yield();
        return events > 0 ? events : _epoll.Wait(Timeout.Infinite);
    }

    private void ReportLoad()
    {
        try
        {
            _onMeasured();
        }
        catch (OutOfMemoryException)
        {
            // The next measurement tries again.
        }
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
