namespace Grid.Silo.Time;

/// <summary>
/// Runs timers on a dedicated thread that sleeps between callbacks. A thread pool thread spins before it sleeps, which costs an idle silo
/// ten times as much as the work itself.
/// </summary>
/// <remarks>
/// Thread-safe. Callbacks must be short and must not block, because they delay all others. Timers that are due together run in creation
/// order.
/// </remarks>
internal static class BeatThread
{
    private static readonly List<BeatTimer> Timers = [];
    private static readonly Lock Gate = new();
    private static readonly AutoResetEvent Sooner = new(false);

    static BeatThread() => new Thread(Run) { IsBackground = true, Name = "Grid beat" }.UnsafeStart();

    /// <summary>Creates a timer, like <see cref="TimeProvider.CreateTimer"/>.</summary>
    public static ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        BeatTimer timer = new(callback, state);
        lock (Gate)
            Timers.Add(timer);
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

    private static void Run()
    {
        while (true)
        {
            if (TakeDue(out int waitMs) is { } due)
                due.Fire();
            else
                Sooner.WaitOne(waitMs);
        }
    }

    private static BeatTimer? TakeDue(out int waitMs)
    {
        long nowMs = Environment.TickCount64;
        long next = BeatTimer.Never;
        lock (Gate)
        {
            foreach (BeatTimer timer in Timers)
            {
                if (timer.TryTake(nowMs))
                {
                    waitMs = 0;
                    return timer;
                }

                next = Math.Min(next, timer.DueAtMs);
            }
        }

        waitMs = next == BeatTimer.Never ? Timeout.Infinite : (int)Math.Min(next - nowMs, int.MaxValue);
        return null;
    }

    private sealed class BeatTimer(TimerCallback callback, object? state) : ITimer
    {
        public const long Never = long.MaxValue;

        private long _periodMs;

        public long DueAtMs { get; private set; } = Never;

        public void Fire() => callback(state);

        /// <summary>Returns whether the timer is due and schedules its next period, skipping missed ones. Called under the lock.</summary>
        public bool TryTake(long nowMs)
        {
            if (DueAtMs > nowMs)
                return false;
            DueAtMs = _periodMs <= 0 ? Never : DueAtMs + ((((nowMs - DueAtMs) / _periodMs) + 1) * _periodMs);
            return true;
        }

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            lock (Gate)
            {
                if (!Timers.Contains(this))
                    return false;
                _periodMs = (long)period.TotalMilliseconds;
                DueAtMs = dueTime < TimeSpan.Zero ? Never : FirstDueAtMs(dueTime, period, Environment.TickCount64);
            }

            Sooner.Set();
            return true;
        }

        public void Dispose()
        {
            lock (Gate)
                Timers.Remove(this);
        }

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }
    }
}
