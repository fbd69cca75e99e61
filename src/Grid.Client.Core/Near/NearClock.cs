using Grid.Client.Routes;

namespace Grid.Client.Near;

/// <summary>A monotonic millisecond clock that also counts the time for which the machine was suspended. Thread-safe.</summary>
/// <remarks>
/// The system's monotonic clock can stop in a suspension, after which old entries would seem fresh. This clock therefore also advances when
/// the wall clock jumps forward. If that was only an adjustment, some reads go to the primaries.
/// </remarks>
internal sealed class NearClock(MonotonicClock monotonic)
{
    /// <summary>A shorter pause cannot be told from the resolution of the clocks.</summary>
    public const int MinJumpMs = 2 * NearShard.ClockErrorMs;

    private readonly Lock _lock = new();
    private long _comparedAtMs = long.MinValue;
    private long? _wallAheadMs;
    private long _skippedMs;

    public long NowMs
    {
        get
        {
            // The wall clock costs as much as a whole hit. Suspending and resuming take longer than one tick of the monotonic clock.
            long nowMs = monotonic.NowMs;
            if (nowMs > Volatile.Read(ref _comparedAtMs))
                CompareClocks();
            return nowMs + Volatile.Read(ref _skippedMs);
        }
    }

    private void CompareClocks()
    {
        lock (_lock)
        {
            long nowMs = monotonic.NowMs, aheadMs = monotonic.Time.GetUtcNow().ToUnixTimeMilliseconds() - nowMs;
            if (aheadMs - _wallAheadMs is { } jumpMs and >= MinJumpMs)
                Volatile.Write(ref _skippedMs, _skippedMs + jumpMs);
            _wallAheadMs = aheadMs;
            Volatile.Write(ref _comparedAtMs, nowMs);
        }
    }
}
