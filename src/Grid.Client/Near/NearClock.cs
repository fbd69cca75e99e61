using Grid.Client.Routes;

namespace Grid.Client.Near;

/// <summary>A monotonic millisecond clock that also counts the time for which the machine was suspended. Thread-safe.</summary>
/// <remarks>
/// The system's monotonic clock can stop in a suspension, after which old entries would seem fresh. This clock therefore also advances when
/// the wall clock jumps forward. If that was only an adjustment, some reads go to the primaries.
/// </remarks>
internal sealed class NearClock
{
    private const int MinJumpMs = 100;

    private readonly Lock _lock = new();
    private readonly MonotonicClock _monotonic;
    private readonly bool _isSystem;
    private long _wallAheadMs;
    private long _skippedMs;

    public NearClock(MonotonicClock monotonic)
    {
        (_monotonic, _isSystem) = (monotonic, ReferenceEquals(monotonic.Time, TimeProvider.System));
        _wallAheadMs = WallMs - monotonic.NowMs;
    }

    public long NowMs
    {
        get
        {
            long nowMs = _monotonic.NowMs;
            if (Math.Abs(WallMs - nowMs - Volatile.Read(ref _wallAheadMs)) >= MinJumpMs)
                Adjust();
            return nowMs + Volatile.Read(ref _skippedMs);
        }
    }

    private long WallMs => (_isSystem ? DateTime.UtcNow.Ticks : _monotonic.Time.GetUtcNow().UtcTicks) / TimeSpan.TicksPerMillisecond;

    private void Adjust()
    {
        lock (_lock)
        {
            long aheadMs = WallMs - _monotonic.NowMs;
            Volatile.Write(ref _skippedMs, _skippedMs + Math.Max(0, aheadMs - _wallAheadMs));
            Volatile.Write(ref _wallAheadMs, aheadMs);
        }
    }
}
