using Grid.Node.Time;

namespace Grid.Silo.Time;

/// <summary>
/// The time provider for the watchdogs of the connections between silos. Each heartbeat starts one, and an ordinary timer would wake two
/// threads to find the connection idle. These timers share the wake-ups of the stall checks, and run like them: see
/// <see cref="PoolWatchTime"/>. They fire at most half a period of those checks early or late.
/// </summary>
internal sealed class WatchdogTime : TimeProvider
{
    private static readonly WatchdogTime OfSystem = new();

    private WatchdogTime()
    {
    }

    /// <summary>Returns this provider for the system time, and any other provider unchanged.</summary>
    public static TimeProvider Of(TimeProvider time) => time == System ? OfSystem : time;

    /// <inheritdoc/>
    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) => BeatThread.CreateTimer(
        static check => PoolWatchTime.RunBehindPendingWork((Check)check!), new Check(callback, state), dueTime, period, Align);

    /// <summary>Moves a due time to the nearest stall check, unless it is shorter than their period.</summary>
    internal static (TimeSpan DueTime, TimeSpan Period) Align(TimeSpan dueTime, TimeSpan period, long nowMs)
    {
        if (dueTime < PoolWatchTime.MaxPollPeriod)
            return (dueTime, period);
        long stepMs = (long)PoolWatchTime.MaxPollPeriod.TotalMilliseconds;
        long latestMs = nowMs + (long)dueTime.TotalMilliseconds + (stepMs / 2);
        return (TimeSpan.FromMilliseconds(latestMs - (latestMs % stepMs) - nowMs), period);
    }

    private sealed class Check(TimerCallback callback, object? state) : IThreadPoolWorkItem
    {
        public void Execute() => callback(state);
    }
}
