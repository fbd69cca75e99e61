using System.Collections.Concurrent;
using System.ComponentModel;
using System.Diagnostics;
using System.Net.Sockets;

namespace Grid.Transport.Sockets;

/// <summary>
/// Watches the sockets of external clients from the thread pool. Their readers resume application code, which may block, and so must not
/// run on a <see cref="SocketLoop"/>.
/// </summary>
/// <remarks>
/// <para>
/// The asynchronous sockets of .NET wake a dedicated thread for each reply, and then call <c>recv</c> twice. Here, pool threads poll for
/// themselves while replies follow each other closely (<see cref="PollPace"/>). A standby thread waits only during a pause.
/// </para>
/// <para>
/// The turn to poll always has one holder: this work item, whether queued or running, or the standby thread. A pool thread passes the
/// turn on before it runs a reader, so a reader that blocks delays no other. Thread-safe.
/// </para>
/// </remarks>
public sealed class SocketPoller : ISocketWatcher, IThreadPoolWorkItem
{
    /// <summary>The number of readers after which a thread returns to the pool, and so to the work that the readers have queued.</summary>
    private const int MaxReadsInRow = 64;

    private static readonly Lock SharedLock = new();
    private static SocketPoller? _shared;

    private readonly ConcurrentDictionary<long, SocketReader> _sockets = new();

    /// <summary>The readers that have an event. It is empty whenever the turn passes to the standby thread.</summary>
    private readonly ConcurrentQueue<ReadyReader> _ready = new();

    // Used only by the holder of the turn.
    private readonly Epoll _epoll;
    private readonly PollPace _pace = new(mayBlock: Environment.ProcessorCount > 1);

    /// <summary>Watches <see cref="_epoll"/> for the standby thread, which can thus get and lose the turn without being woken.</summary>
    private readonly Epoll _standby;
    private bool _isOnStandby = true;
    private long _lastId;

    private SocketPoller(Epoll epoll, Epoll standby)
    {
        _epoll = epoll;
        _standby = standby;
        _standby.AddOnce(epoll);
        new Thread(StandBy) { IsBackground = true, Name = "Grid replies" }.UnsafeStart();
    }

    private static TimeSpan Now => Stopwatch.GetElapsedTime(0);

    /// <summary>Returns the poller of this process, or null if the system has no epoll or lacks the resources for one.</summary>
    public static SocketPoller? GetShared()
    {
        lock (SharedLock)
            return _shared ??= Epoll.IsSupported ? TryCreate() : null;
    }

    public void Watch(Socket socket, SocketReader reader)
    {
        long id = Interlocked.Increment(ref _lastId);
        _sockets[id] = reader;
        reader.JoinLoop(() =>
        {
            _sockets.TryRemove(id, out _);
            _epoll.Remove(socket.SafeHandle);
        });

        if (!_epoll.TryAdd(socket.SafeHandle, id))
            reader.LeaveLoop();
    }

    void IThreadPoolWorkItem.Execute()
    {
        while (TryTakeOrPassTurn(out ReadyReader first))
        {
            if (!_ready.IsEmpty || _pace.AreRepliesConcurrent)
            {
                PassTurnToPool();
                Read(first);
                return;
            }

            // A second pool thread would only spin, and keep a CPU from other processes.
            bool expectsMore = _pace.Decide(Now) != PollMode.Stop;
            PassTurnToStandby();
            Read(first);
            if (!expectsMore || ThreadPool.PendingWorkItemCount > 0 || !TryTakeTurnFromStandby())
                return;
            _standby.Disarm(_epoll);
        }
    }

    private static SocketPoller? TryCreate()
    {
        Epoll? epoll = null;
        Epoll? standby = null;
        try
        {
            epoll = new Epoll();
            standby = new Epoll();
            return new SocketPoller(epoll, standby);
        }
        catch (Exception shortage) when (shortage is Win32Exception or OutOfMemoryException)
        {
            // The process has no file descriptors or threads left. The next connection tries again.
            epoll?.Dispose();
            standby?.Dispose();
            return null;
        }
    }

    /// <summary>Takes the next reader that has an event. If none has one soon, passes the turn on and returns false.</summary>
    private bool TryTakeOrPassTurn(out ReadyReader next)
    {
        while (!_ready.TryDequeue(out next))
        {
            if (Poll(timeoutMs: 0))
                continue;

            PollMode mode = _pace.Decide(Now);
            if (mode == PollMode.Stop)
            {
                PassTurnToStandby();
                return false;
            }

            if (ThreadPool.PendingWorkItemCount > 0)
            {
                PassTurnToPool();
                return false;
            }

            if (mode == PollMode.Spin)
                Thread.Yield();
            else
                Poll(PollPace.MaxBlockMs);
        }

        return true;
    }

    /// <summary>Queues the readers of the sockets that have events, and returns false if none has.</summary>
    private bool Poll(int timeoutMs)
    {
        int events = _epoll.Wait(timeoutMs);
        if (events == 0)
            return false;

        _pace.NoteEvents(events, Now);
        for (int i = 0; i < events; i++)
        {
            (long id, bool hasEnded) = _epoll[i];
            if (_sockets.TryGetValue(id, out SocketReader? reader))
                _ready.Enqueue(new ReadyReader(reader, hasEnded));
        }

        return true;
    }

    private void Read(ReadyReader next)
    {
        int reads = 0;
        do
        {
            next.Reader.OnReadable(next.HasEnded);
        }
        while (++reads < MaxReadsInRow && _ready.TryDequeue(out next));
    }

    private void PassTurnToPool() => ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);

    private void PassTurnToStandby()
    {
        // In this order, because the standby thread ignores an event if it does not have the turn.
        Volatile.Write(ref _isOnStandby, true);
        _standby.Rearm(_epoll);
    }

    private bool TryTakeTurnFromStandby() => Interlocked.Exchange(ref _isOnStandby, false);

    private void StandBy()
    {
        while (true)
        {
            if (_standby.Wait(Timeout.Infinite) > 0 && TryTakeTurnFromStandby())
                PassTurnToPool();
        }
    }

    private readonly record struct ReadyReader(SocketReader Reader, bool HasEnded);
}
