using System.Diagnostics;
using Grid.Replication.Time;

namespace Grid.Silo.InProcess;

/// <summary>Derives the time of the state machines from the application's clock. Not thread-safe.</summary>
/// <remarks>
/// Expiry follows the application's clock exactly, even if it jumps. Monotonic time advances by the larger of that clock's step and the real
/// elapsed time, because long polls must still time out while the application's clock is stopped.
/// </remarks>
internal sealed class EngineClock(TimeProvider application)
{
    private DateTimeOffset _lastUtc = application.GetUtcNow();
    private long _lastTimestamp = Stopwatch.GetTimestamp();
    private TimeSpan _monotonic;

    public Instant Read()
    {
        DateTimeOffset utc = application.GetUtcNow();
        long timestamp = Stopwatch.GetTimestamp();
        TimeSpan step = utc - _lastUtc, elapsed = Stopwatch.GetElapsedTime(_lastTimestamp, timestamp);
        _monotonic += step > elapsed ? step : elapsed;
        (_lastUtc, _lastTimestamp) = (utc, timestamp);
        return new Instant((long)_monotonic.TotalMilliseconds, utc.ToUnixTimeMilliseconds());
    }
}
