using Microsoft.Extensions.Logging;

namespace Grid.Client.Telemetry;

/// <summary>Lowers the repeats of an event to the debug level, so that an outage is logged once. Thread-safe.</summary>
/// <remarks>The keys must come from code, such as event IDs, because they are kept.</remarks>
internal sealed class RepeatedEvents(TimeProvider time)
{
    /// <summary>An event is new again after it has not occurred for this long.</summary>
    public static readonly TimeSpan QuietTime = TimeSpan.FromMinutes(1);

    private readonly Dictionary<(int, Type?), long> _lastAt = [];

    /// <summary>Records an occurrence, and returns the level at which to log it. Each type of exception is another event.</summary>
    public LogLevel LevelOf(int eventId, Exception? failure, LogLevel level = LogLevel.Warning)
    {
        lock (_lastAt)
        {
            (int, Type?) key = (eventId, failure?.GetType());
            bool isRepeat = _lastAt.TryGetValue(key, out long lastAt) && time.GetElapsedTime(lastAt) < QuietTime;
            _lastAt[key] = time.GetTimestamp();
            return isRepeat ? LogLevel.Debug : level;
        }
    }
}
