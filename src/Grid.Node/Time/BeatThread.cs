using System.Collections.Concurrent;

namespace Grid.Node.Time;

/// <summary>
/// Runs the periodic timers of all silos in the process on a dedicated thread. The runtime's timers would wake its timer thread about four
/// times for each beat, and a pool thread even for checks that cost a tenth of that wake-up.
/// </summary>
/// <remarks>Thread-safe.</remarks>
internal static class BeatThread
{
    private const long Never = BeatSchedule.Never;

    /// <summary>How long callbacks wait behind one that blocks its pool thread, before another thread takes them.</summary>
    private const int MaxBlockedMs = 100;

    /// <summary>The clock usually advances in steps of this size. A wait that ends before the next step would need a second wake-up.</summary>
    private const int ClockStepMs = 4;

    private static readonly long StartedAtMs = Environment.TickCount64;

    /// <summary>The callbacks that wait for the thread pool, at most one for each timer.</summary>
    private static readonly ConcurrentQueue<BeatTimer> ForPool = new();

    /// <summary>The timers that have a due time, or had one at the last wake-up.</summary>
    private static readonly List<BeatTimer> Timers = [];
    private static readonly Lock Gate = new();
    private static readonly AutoResetEvent Sooner = new(false);

    /// <summary>When the thread next checks the timers by itself. Guarded by <see cref="Gate"/>.</summary>
    private static long _wakesAtMs = Never;
    private static bool _isRunnerQueued;

    static BeatThread() => new Thread(Run) { IsBackground = true, Name = "Grid beat" }.UnsafeStart();

    /// <summary>The clock of the timers. It starts with this thread, so that the processes on a machine do not all work at once.</summary>
    public static long NowMs => Environment.TickCount64 - StartedAtMs;

    /// <summary>Creates a timer. Its times, and those of every change, are aligned: see <see cref="BeatSchedule"/>.</summary>
    public static ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period, CallbackThread thread)
    {
        BeatTimer timer = new(callback, state, thread);
        timer.Change(dueTime, period);
        return timer;
    }

    private static void Run()
    {
        List<BeatTimer> due = [];
        while (true)
        {
            long nextMs = TakeDue(due);
            foreach (BeatTimer timer in due)
                timer.Dispatch();
            due.Clear();
            int maxWaitMs = int.MaxValue - ClockStepMs;
            if (!ForPool.IsEmpty)
            {
                maxWaitMs = MaxBlockedMs;
                if (!Interlocked.Exchange(ref _isRunnerQueued, true))
                    ThreadPool.UnsafeQueueUserWorkItem(static _ => RunQueued(), null);
            }

            int waitMs = (int)Math.Clamp(nextMs - NowMs, 0, maxWaitMs);
            Sooner.WaitOne(waitMs > 2 * ClockStepMs ? waitMs + ClockStepMs : waitMs);
        }
    }

    private static void RunQueued()
    {
        Interlocked.Exchange(ref _isRunnerQueued, false);
        while (ForPool.TryDequeue(out BeatTimer? timer))
            timer.Execute();
    }

    /// <returns>When the next timer is due.</returns>
    private static long TakeDue(List<BeatTimer> due)
    {
        long nowMs = NowMs;
        lock (Gate)
        {
            _wakesAtMs = Never;
            foreach (BeatTimer timer in Timers)
            {
                // A timer without a period has a deadline, as the ticks of copies do, and goes ahead of the polls.
                if (timer.TryTake(nowMs))
                    due.Insert(timer.DueAtMs == Never ? 0 : due.Count, timer);
                _wakesAtMs = Math.Min(_wakesAtMs, timer.DueAtMs);
            }

            Timers.RemoveAll(static timer => timer.TryUnlist());
            return _wakesAtMs;
        }
    }

    /// <summary>A timer. Its schedule changes only under <see cref="Gate"/>.</summary>
    private sealed class BeatTimer(TimerCallback callback, object? state, CallbackThread thread) : ITimer, IThreadPoolWorkItem
    {
        private BeatSchedule _schedule = BeatSchedule.Stopped;
        private bool _isListed;
        private bool _isQueued;
        private volatile bool _isDisposed;

        public long DueAtMs => _schedule.DueAtMs;

        /// <summary>Runs or queues the callback, unless it is already waiting for the thread pool.</summary>
        public void Dispatch()
        {
            if (Interlocked.Exchange(ref _isQueued, true))
                return;
            if (thread == CallbackThread.Pool)
                ForPool.Enqueue(this);
            else if (thread == CallbackThread.BehindPendingWork && ThreadPool.PendingWorkItemCount > 0)
                ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
            else
                Execute();
        }

        public void Execute()
        {
            Interlocked.Exchange(ref _isQueued, false);
            if (!_isDisposed)
                callback(state);
        }

        /// <summary>Returns whether the timer is due, and if so, schedules its next period.</summary>
        public bool TryTake(long nowMs)
        {
            if (DueAtMs > nowMs)
                return false;
            _schedule = _schedule.Advance(nowMs);
            return true;
        }

        /// <summary>Returns whether the timer has stopped. The caller must then remove it from <see cref="Timers"/>.</summary>
        public bool TryUnlist()
        {
            _isListed = DueAtMs != Never;
            return !_isListed;
        }

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            long nowMs = NowMs;
            BeatSchedule schedule = thread == CallbackThread.Pool
                ? BeatSchedule.ForWork(dueTime, period, nowMs)
                : BeatSchedule.ForCheck(dueTime, period, nowMs);
            bool isSooner;
            lock (Gate)
            {
                if (_isDisposed)
                    return false;
                _schedule = schedule;
                if (!_isListed)
                    Timers.Add(this);
                _isListed = true;
                isSooner = DueAtMs < _wakesAtMs;
            }

            if (isSooner)
                Sooner.Set();
            return true;
        }

        public void Dispose()
        {
            lock (Gate)
            {
                _isDisposed = true;
                _schedule = BeatSchedule.Stopped;
            }
        }

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }
    }
}
