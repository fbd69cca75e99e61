namespace Grid.Node.Time;

/// <summary>
/// The system time with periodic timers aligned to quarter seconds, so that an idle silo wakes once for all its periodic work. Waking costs
/// more than most of that work. Callbacks run on the thread pool.
/// </summary>
internal sealed class AlignedTime : TimeProvider
{
    /// <summary>Periods are rounded down to a multiple of this many milliseconds. Shorter periods are not aligned.</summary>
    public const int BeatMs = 250;

    private static readonly AlignedTime OfSystem = new();

    private AlignedTime()
    {
    }

    /// <inheritdoc/>
    public override long TimestampFrequency => 1000;

    /// <summary>Returns the aligned provider for the system time, and any other provider unchanged.</summary>
    public static TimeProvider Of(TimeProvider time) => time == System ? OfSystem : time;

    /// <summary>Uses the clock of the timers, which fire together if they are due in the same millisecond.</summary>
    public override long GetTimestamp() => Environment.TickCount64;

    /// <inheritdoc/>
    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        BeatThread.CreatePoolTimer(callback, state, dueTime, period, Align);

    /// <summary>Returns a timer's aligned due time and period.</summary>
    internal static (TimeSpan DueTime, TimeSpan Period) Align(TimeSpan dueTime, TimeSpan period, long nowMs)
    {
        if (period.TotalMilliseconds < BeatMs || dueTime < TimeSpan.Zero)
            return (dueTime, period);
        long dueMs = nowMs + (long)dueTime.TotalMilliseconds;
        long periodMs = (long)period.TotalMilliseconds;
        return (TimeSpan.FromMilliseconds(dueMs - (dueMs % BeatMs) + (dueMs % BeatMs == 0 ? 0 : BeatMs) - nowMs), TimeSpan.FromMilliseconds(periodMs - (periodMs % BeatMs)));
    }
}
