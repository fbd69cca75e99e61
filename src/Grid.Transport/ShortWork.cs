using Grid.Transport.Sockets;

namespace Grid.Transport;

/// <summary>
/// Runs any number of short work items as one thread pool item. Sixty-four shards with a batch to send cost one thread switch, and the
/// write that carries their batches runs after all of them.
/// </summary>
/// <remarks>
/// <para>
/// A <see cref="Hold"/> postpones the work while callers are being resumed, because their next operations then join the batches. For the
/// same reason, a write goes to the end of the queue: the replies that have already arrived are waiting there.
/// </para>
/// <para>Thread-safe.</para>
/// </remarks>
/// <param name="queue">Runs this item.</param>
/// <param name="time">The clock that limits holds, or null for the system's.</param>
public sealed class ShortWork(IWorkQueue queue, TimeProvider? time = null) : IThreadPoolWorkItem, IFlushable
{
    /// <summary>The time after which work runs in spite of holds. On a busy machine, it includes the holder's wait for a CPU.</summary>
    public static readonly TimeSpan MaxHold = TimeSpan.FromMilliseconds(2);

    /// <summary>The number of rounds of other work that may run before a pending write.</summary>
    private const int MaxDelays = 64;

    private const long NotHeld = long.MinValue;

    private readonly TimeProvider _time = time ?? TimeProvider.System;
    private readonly List<IThreadPoolWorkItem> _sending = [];
    private RoundQueue<List<IThreadPoolWorkItem>> _rounds = new();
    private int _delays;
    private int _holds;

    /// <summary>The time when a hold first postponed the pending work.</summary>
    private long _heldSince = NotHeld;
    private bool _isRunning;

    private bool HasWork => _rounds.Waiting.Count + _sending.Count > 0;

    private bool IsOverdue => Volatile.Read(ref _heldSince) is not NotHeld and var since && _time.GetElapsedTime(since) >= MaxHold;

    /// <summary>Queues <paramref name="work"/> after the items added before it.</summary>
    /// <param name="work">The work.</param>
    /// <param name="isSending">Whether other work runs first, even if it is added later.</param>
    public void Add(IThreadPoolWorkItem work, bool isSending = false)
    {
        lock (_rounds.Lock)
        {
            (isSending ? _sending : _rounds.Waiting).Add(work);
            if (!TrySchedule())
                return;
        }

        // A socket loop first finishes its read, and so starts to resume the callers of the replies that it has read.
        if (SocketLoop.IsCurrentThread && FlushScope.TryDefer(this))
            return;
        if (isSending)
            queue.Queue(this);
        else
            queue.QueueNext(this);
    }

    /// <summary>Postpones the work until <see cref="Release"/>. The holder must call <see cref="ScheduleIfOverdue"/> in the meantime.</summary>
    public void Hold()
    {
        lock (_rounds.Lock)
            _holds++;
    }

    /// <summary>Ends a <see cref="Hold"/>.</summary>
    public void Release()
    {
        lock (_rounds.Lock)
        {
            _holds--;
            if (!TrySchedule())
                return;
        }

        queue.QueueNext(this);
    }

    /// <summary>Queues the work if it has been postponed for <see cref="MaxHold"/>.</summary>
    public void ScheduleIfOverdue()
    {
        if (!IsOverdue)
            return;
        lock (_rounds.Lock)
        {
            if (!TrySchedule())
                return;
        }

        queue.QueueNext(this);
    }

    /// <summary>Runs the pending work on this thread in spite of holds, unless another thread is already running it.</summary>
    public void RunNow() => Run(ignoresHolds: true);

    public void Execute() => Run(ignoresHolds: false);

    void IFlushable.Flush() => queue.QueueNext(this);

    private bool TrySchedule() => !_rounds.IsScheduled && HasWork && !IsHeld() && _rounds.TrySchedule();

    /// <summary>Returns whether the pending work must wait, and starts to measure that time.</summary>
    private bool IsHeld()
    {
        if (_holds == 0)
            return false;
        if (_heldSince == NotHeld)
            Volatile.Write(ref _heldSince, _time.GetTimestamp());
        return !IsOverdue;
    }

    private void Run(bool ignoresHolds)
    {
        lock (_rounds.Lock)
        {
            if (_isRunning)
                return;
            _isRunning = true;
            _ = _rounds.TrySchedule();
        }

        bool hasMore = true;
        while (hasMore)
            hasMore = RunRounds(ignoresHolds);
    }

    /// <summary>Runs rounds in one scope, so that requests and the mutations of local primaries share a write to each silo.</summary>
    /// <returns>False if this thread is no longer the one that runs the work.</returns>
    private bool RunRounds(bool ignoresHolds)
    {
        using FlushScope scope = FlushScope.Begin();
        for (int round = 0; round < MaxDelays; round++)
        {
            if (!TakeRound(ignoresHolds))
                return false;
            foreach (IThreadPoolWorkItem work in _rounds.Running)
                work.Execute();
            _rounds.Running.Clear();
        }

        return true;
    }

    /// <returns>False if no work is left or it must wait. This item is then no longer scheduled.</returns>
    private bool TakeRound(bool ignoresHolds)
    {
        lock (_rounds.Lock)
        {
            if (!HasWork)
                Volatile.Write(ref _heldSince, NotHeld);
            if (!_rounds.ContinueIf(HasWork && (ignoresHolds || !IsHeld())))
            {
                _isRunning = false;
                return false;
            }

            _rounds.Advance();
            if (_sending.Count > 0 && (_rounds.Running.Count == 0 || ++_delays == MaxDelays))
            {
                _rounds.Running.AddRange(_sending);
                _sending.Clear();
                _delays = 0;
            }

            return true;
        }
    }
}
