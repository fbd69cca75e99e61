using System.Diagnostics;

namespace Grid.Harness.Chaos.Load;

/// <summary>The monotonic clock for a run's histories.</summary>
internal sealed class HistoryClock
{
    private static readonly TimeSpan Moment = TimeSpan.FromMilliseconds(10);

    /// <summary>Starts the clock at 0.</summary>
    public HistoryClock()
    {
        // Retry if the thread stalled between the two readings, which would shift every expiry time in the history.
        do
        {
            Origin = Stopwatch.GetTimestamp();
            OriginUnixMs = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
        }
        while (Stopwatch.GetElapsedTime(Origin) > Moment);
    }

    /// <summary>Continues the clock of another process on this machine.</summary>
    public HistoryClock(long origin, long originUnixMs)
    {
        Origin = origin;
        OriginUnixMs = originUnixMs;
    }

    /// <summary>The <see cref="Stopwatch"/> timestamp at which the clock started.</summary>
    public long Origin { get; }

    /// <summary>The Unix time at which the clock started, in milliseconds.</summary>
    public long OriginUnixMs { get; }

    /// <summary>The microseconds since the clock started.</summary>
    public long NowUs => (long)Stopwatch.GetElapsedTime(Origin).TotalMicroseconds;

    /// <summary>How far the system clock, which determines expiry, has been adjusted since the start, in milliseconds.</summary>
    public long ShiftMs => Math.Abs(DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() - OriginUnixMs - (NowUs / 1000));
}
