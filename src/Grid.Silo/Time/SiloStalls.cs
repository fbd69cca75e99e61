using Grid.Node.Time;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Time;

/// <summary>
/// Measures recent stalls of the whole silo. A late thread pool timer means that nothing else ran either, because of CPU starvation,
/// garbage collection or process suspension. A stalled silo must not vote against others for responses that it could not receive, and it
/// reports its stalls to them.
/// </summary>
/// <remarks>Thread-safe. Keeps at most one stall per timer period.</remarks>
internal sealed partial class SiloStalls(TimeProvider time, ILogger<SiloStalls> logger) : SiloLoop
{
    /// <summary>How long a stall is remembered.</summary>
    public static readonly TimeSpan Remembered = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan Period = TimeSpan.FromMilliseconds(AlignedTime.CheckBeatMs);
    private static readonly TimeSpan Least = TimeSpan.FromMilliseconds(150);
    private static readonly TimeSpan Worrying = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan QuietTime = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private readonly Queue<(long EndedAt, TimeSpan Length)> _stalls = new();
    private long? _reportedAt;

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    /// <summary>Returns the longest stall that ended within the given time.</summary>
    public TimeSpan Longest(TimeSpan within)
    {
        long now = time.GetTimestamp();
        TimeSpan longest = TimeSpan.Zero;
        lock (_lock)
        {
            foreach ((long endedAt, TimeSpan length) in _stalls)
            {
                if (length > longest && time.GetElapsedTime(endedAt, now) <= within)
                    longest = length;
            }
        }

        return longest;
    }

    /// <summary>Forgets the stalls so far.</summary>
    public void Forget()
    {
        lock (_lock)
            _stalls.Clear();
    }

    /// <summary>Records the time since the previous tick.</summary>
    public void OnTick(TimeSpan elapsed)
    {
        long now = time.GetTimestamp();
        TimeSpan late = elapsed - Period;
        lock (_lock)
        {
            while (_stalls.TryPeek(out (long EndedAt, TimeSpan Length) oldest) && time.GetElapsedTime(oldest.EndedAt, now) > Remembered)
                _stalls.Dequeue();
            if (late < Least)
                return;
            _stalls.Enqueue((now, late));
        }

        if (late < Worrying || (_reportedAt is { } reported && time.GetElapsedTime(reported, now) < QuietTime))
            return;
        _reportedAt = now;
        LogStalled((long)late.TotalMilliseconds);
    }

    protected override async Task RunAsync(CancellationToken stopping)
    {
        long before = time.GetTimestamp();
        Lock ticking = new();
        using ITimer timer = AlignedTime.ForChecks(time).CreateTimer(_ => Tick(), null, Period, Period);
        await Task.Delay(Timeout.Infinite, stopping).ConfigureAwait(false);

        void Tick()
        {
            // A callback that is preempted can overlap the next one, which must not block.
            if (!ticking.TryEnter())
                return;
            try
            {
                long since = before;
                before = time.GetTimestamp();
                OnTick(time.GetElapsedTime(since, before));
            }
            finally
            {
                ticking.Exit();
            }
        }
    }

    [LoggerMessage(EventId = 3002, Level = LogLevel.Warning,
        Message = "This silo stalled for {StallMs} ms because no CPU was available or the process was suspended. Run fewer silos on the machine or add CPUs. Other silos temporarily allow it more time to respond (Grid:StallGraceMs)")]
    private partial void LogStalled(long stallMs);
}
