namespace Grid.Node.Time;

/// <summary>
/// The system time, with timers that run on the <see cref="BeatThread"/> and are aligned to a common beat. An idle silo then wakes once for
/// all its periodic work. Waking costs more than most of that work.
/// </summary>
internal sealed class AlignedTime : TimeProvider
{
    /// <summary>The beat of <see cref="Of"/>, in milliseconds.</summary>
    public const int BeatMs = 250;

    /// <summary>The beat of <see cref="ForChecks"/>, in milliseconds. It is the period of Orleans' own check for a stalled thread pool.</summary>
    public const int CheckBeatMs = 100;

    private static readonly AlignedTime Work = new(CallbackThread.Pool);
    private static readonly AlignedTime Checks = new(CallbackThread.BehindPendingWork);

    private readonly CallbackThread _thread;

    private AlignedTime(CallbackThread thread) => _thread = thread;

    /// <inheritdoc/>
    public override long TimestampFrequency => 1000;

    /// <summary>Returns the provider for periodic work, which runs on the thread pool. A provider other than the system's is unchanged.</summary>
    public static TimeProvider Of(TimeProvider time) => time == System ? Work : time;

    /// <summary>Like <see cref="Of"/>, for stall checks and watchdogs. Their callbacks must be short and must not block.</summary>
    public static TimeProvider ForChecks(TimeProvider time) => time == System ? Checks : time;

    /// <summary>Uses the clock of the timers, which fire together if they are due in the same millisecond.</summary>
    public override long GetTimestamp() => BeatThread.NowMs;

    /// <inheritdoc/>
    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        BeatThread.CreateTimer(callback, state, dueTime, period, _thread);
}
