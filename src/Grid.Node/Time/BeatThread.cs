using System.Collections.Concurrent;

namespace Grid.Node.Time;

/// <summary>Adjusts the due time and the period of a timer, given the current value of <see cref="Environment.TickCount64"/>.</summary>
internal delegate (TimeSpan DueTime, TimeSpan Period) TimerAlignment(TimeSpan dueTime, TimeSpan period, long nowMs);

/// <summary>
/// Runs the periodic timers of all silos in the process on a dedicated thread. The runtime's timers would wake its timer thread about four
/// times for each beat, and a pool thread even for checks that cost a tenth of that wake-up.
/// </summary>
/// <remarks>
/// Thread-safe. A periodic timer keeps its phase after a stall.
/// </remarks>
internal static class BeatThread
{
    private const long Never = long.MaxValue;

    /// <summary>How long callbacks wait behind one that blocks its pool thread, before another thread takes them.</summary>
    private const int MaxBlockedMs = 100;

    /// <summary>The clock usually advances in steps of this size. A wait that ends before the next step would need a second wake-up.</summary>
    private const int ClockStepMs = 4;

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

    /// <summary>Creates a timer whose callback runs on the beat thread. It must be short and must not block.</summary>
    /// <param name="callback">The callback.</param>
    /// <param name="state">The callback's argument.</param>
    /// <param name="dueTime">The time until the timer first fires.</param>
    /// <param name="period">The period.</param>
    /// <param name="align">Adjusts the times of this call and of every change, in place of <see cref="FirstDueAtMs"/>.</param>
    public static ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period, TimerAlignment? align = null)
    {
        BeatTimer timer = new(callback, state, align);
        timer.Change(dueTime, period);
        return timer;
    }

    /// <summary>
    /// Creates a timer whose callback runs on the thread pool. Callbacks that are due together run in turn on one thread, because a work item
    /// for each would wake several.
    /// </summary>
    public static ITimer CreatePoolTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period, TimerAlignment align)
    {
        BeatTimer timer = new(callback, state, align) { UsesPool = true };
        timer.Change(dueTime, period);
        return timer;
    }

    /// <summary>
    /// Returns when a timer first fires. A periodic timer shortens its first period to end on a multiple of the period, so that timers with
    /// the same period share one wake-up. Lengthening it would look like a stall.
    /// </summary>
    internal static long FirstDueAtMs(TimeSpan dueTime, TimeSpan period, long nowMs)
    {
        long dueMs = (long)Math.Ceiling(dueTime.TotalMilliseconds);
        return dueTime == period && dueMs > 0 ? nowMs + dueMs - (nowMs % dueMs) : nowMs + dueMs;
    }

    /// <summary>Returns when a timer that fires now is due again. It skips the periods that it has missed.</summary>
    internal static long NextDueAtMs(long dueAtMs, long periodMs, long nowMs) =>
        periodMs <= 0 ? Never : dueAtMs + ((((nowMs - dueAtMs) / periodMs) + 1) * periodMs);

    private static void Run()
    {
        List<BeatTimer> due = [];
        while (true)
        {
            long nextMs = TakeDue(due);
            foreach (BeatTimer timer in due)
            {
                if (!timer.UsesPool)
                    timer.Fire();
                else if (timer.TryMarkQueued())
                    ForPool.Enqueue(timer);
            }

            due.Clear();
            int maxWaitMs = int.MaxValue - ClockStepMs;
            if (!ForPool.IsEmpty)
            {
                maxWaitMs = MaxBlockedMs;
                if (!Interlocked.Exchange(ref _isRunnerQueued, true))
                    ThreadPool.UnsafeQueueUserWorkItem(static _ => RunQueued(), null);
            }

            int waitMs = (int)Math.Clamp(nextMs - Environment.TickCount64, 0, maxWaitMs);
            Sooner.WaitOne(waitMs > 2 * ClockStepMs ? waitMs + ClockStepMs : waitMs);
        }
    }

    private static void RunQueued()
    {
        Interlocked.Exchange(ref _isRunnerQueued, false);
        while (ForPool.TryDequeue(out BeatTimer? timer))
            timer.Fire();
    }

    /// <returns>When the next timer is due.</returns>
    private static long TakeDue(List<BeatTimer> due)
    {
        long nowMs = Environment.TickCount64;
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
    private sealed class BeatTimer(TimerCallback callback, object? state, TimerAlignment? align) : ITimer
    {
        private long _periodMs;
        private bool _isListed;
        private bool _isQueued;
        private volatile bool _isDisposed;

        public bool UsesPool { get; init; }

        public long DueAtMs { get; private set; } = Never;

        /// <summary>Returns false if the callback is already waiting for the thread pool.</summary>
        public bool TryMarkQueued() => !Interlocked.Exchange(ref _isQueued, true);

        public void Fire()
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
            DueAtMs = NextDueAtMs(DueAtMs, _periodMs, nowMs);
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
            long nowMs = Environment.TickCount64;
            if (align is not null)
                (dueTime, period) = align(dueTime, period, nowMs);
            long dueAtMs = dueTime < TimeSpan.Zero ? Never
                : align is null ? FirstDueAtMs(dueTime, period, nowMs)
                : nowMs + (long)Math.Ceiling(dueTime.TotalMilliseconds);
            bool isSooner;
            lock (Gate)
            {
                if (_isDisposed)
                    return false;
                _periodMs = (long)period.TotalMilliseconds;
                DueAtMs = dueAtMs;
                if (!_isListed)
                    Timers.Add(this);
                _isListed = true;
                isSooner = dueAtMs < _wakesAtMs;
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
                DueAtMs = Never;
            }
        }

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }
    }
}
