namespace Grid.Node.Time;

/// <summary>When a timer of the <see cref="BeatThread"/> fires.</summary>
/// <param name="DueAtMs">The next time, or <see cref="Never"/>.</param>
/// <param name="PeriodMs">The period. The timer fires once unless this is positive.</param>
internal readonly record struct BeatSchedule(long DueAtMs, long PeriodMs)
{
    public const long Never = long.MaxValue;

    public static BeatSchedule Stopped => new(Never, 0);

    /// <summary>Schedules work, which is never early, on the next beat.</summary>
    public static BeatSchedule ForWork(TimeSpan dueTime, TimeSpan period, long nowMs) =>
        Align(dueTime, period, nowMs, AlignedTime.BeatMs, maxLateMs: AlignedTime.BeatMs - 1);

    /// <summary>Schedules a single check on the nearest beat. A periodic one is never late, because that would look like a stall.</summary>
    public static BeatSchedule ForCheck(TimeSpan dueTime, TimeSpan period, long nowMs) =>
        Align(dueTime, period, nowMs, AlignedTime.CheckBeatMs, maxLateMs: period > TimeSpan.Zero ? 0 : AlignedTime.CheckBeatMs / 2);

    /// <summary>Returns the schedule of a timer that fires now. It skips the periods that it has missed, and so keeps its phase.</summary>
    public BeatSchedule Advance(long nowMs) =>
        PeriodMs <= 0 ? Stopped : this with { DueAtMs = DueAtMs + ((((nowMs - DueAtMs) / PeriodMs) + 1) * PeriodMs) };

    /// <summary>A period is rounded down to whole beats. A period under one beat and a single delay under two beats stay exact.</summary>
    private static BeatSchedule Align(TimeSpan dueTime, TimeSpan period, long nowMs, int beatMs, int maxLateMs)
    {
        if (dueTime < TimeSpan.Zero)
            return Stopped;
        long dueMs = (long)Math.Ceiling(dueTime.TotalMilliseconds);
        long periodMs = Math.Max(0, (long)period.TotalMilliseconds);
        bool isExact = periodMs > 0 ? periodMs < beatMs : dueMs < 2 * beatMs;
        return isExact ? new(nowMs + dueMs, periodMs) : new(RoundDown(nowMs + dueMs + maxLateMs), RoundDown(periodMs));

        long RoundDown(long ms) => ms - (ms % beatMs);
    }
}
