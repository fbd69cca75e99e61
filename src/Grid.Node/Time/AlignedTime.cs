namespace Grid.Node.Time;

/// <summary>
/// The system time with periodic timers aligned to quarter seconds, so that an idle silo wakes once for all its periodic work. Waking costs
/// more than most of that work.
/// </summary>
internal sealed class AlignedTime : TimeProvider
{
    /// <summary>Periods are rounded down to a multiple of this many milliseconds. Shorter periods are not aligned.</summary>
    public const int BeatMs = 250;

    /// <summary>The runtime's clock advances in steps of up to 16 ms, so a timer that fires within this time is on the beat.</summary>
    private const int MaxDriftMs = 20;

    private static readonly AlignedTime OfSystem = new();

    private AlignedTime()
    {
    }

    /// <inheritdoc/>
    public override long TimestampFrequency => 1000;

    /// <summary>Returns the aligned provider for the system time, and any other provider unchanged.</summary>
    public static TimeProvider Of(TimeProvider time) => time == System ? OfSystem : time;

    /// <summary>Uses the clock of the runtime's timers, which fire together if they are due in the same millisecond.</summary>
    public override long GetTimestamp() => Environment.TickCount64;

    /// <inheritdoc/>
    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        AlignedTimer timer = new(callback, state);
        timer.Change(dueTime, period);
        return timer;
    }

    /// <summary>Returns a timer's aligned due time and period.</summary>
    internal static (TimeSpan DueTime, TimeSpan Period) Align(TimeSpan dueTime, TimeSpan period, long nowMs)
    {
        if (period.TotalMilliseconds < BeatMs || dueTime < TimeSpan.Zero)
            return (dueTime, period);
        long dueMs = nowMs + (long)dueTime.TotalMilliseconds;
        long periodMs = (long)period.TotalMilliseconds;
        return (TimeSpan.FromMilliseconds(dueMs - (dueMs % BeatMs) + (dueMs % BeatMs == 0 ? 0 : BeatMs) - nowMs), TimeSpan.FromMilliseconds(periodMs - (periodMs % BeatMs)));
    }

    /// <summary>
    /// Returns a due time that brings a timer, which is firing now, back onto the beat, or null if it is on the beat. The runtime starts a
    /// timer's periods again when it has missed one, so without this a single stall would scatter the timers for good.
    /// </summary>
    internal static TimeSpan? Realign(TimeSpan period, long nowMs) =>
        period.TotalMilliseconds >= BeatMs && nowMs % BeatMs > MaxDriftMs ? period - TimeSpan.FromMilliseconds(nowMs % BeatMs) : null;

    private sealed class AlignedTimer : ITimer
    {
        private readonly Lock _lock = new();
        private readonly ITimer _timer;
        private TimeSpan _period;

        public AlignedTimer(TimerCallback callback, object? state) => _timer = System.CreateTimer(
            _ =>
            {
                lock (_lock)
                {
                    if (Realign(_period, Environment.TickCount64) is { } dueTime)
                        _timer!.Change(dueTime, _period);
                }

                callback(state);
            },
            null,
            Timeout.InfiniteTimeSpan,
            Timeout.InfiniteTimeSpan);

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            lock (_lock)
            {
                (dueTime, period) = Align(dueTime, period, Environment.TickCount64);
                _period = dueTime < TimeSpan.Zero ? Timeout.InfiniteTimeSpan : period;
                return _timer.Change(dueTime, period);
            }
        }

        public void Dispose() => _timer.Dispose();

        public ValueTask DisposeAsync() => _timer.DisposeAsync();
    }
}
