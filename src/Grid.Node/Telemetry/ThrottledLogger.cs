using System.Globalization;
using Microsoft.Extensions.Logging;

namespace Grid.Node.Telemetry;

/// <summary>
/// Limits repeated warnings and errors. The first occurrence is logged at once. Repeats are logged at the debug level, and summed up in one
/// message per <see cref="Interval"/>.
/// </summary>
/// <remarks>
/// A message with a <c>Shard</c> field repeats the same event for any shard; other messages must also have the same text. Thread-safe.
/// </remarks>
internal sealed partial class ThrottledLogger<T>(ILogger inner, TimeProvider time) : ILogger<T>, IDisposable
{
    /// <summary>The time between two messages about the same event.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(30);

    /// <summary>Beyond this many distinct messages, the texts of one event are no longer distinguished.</summary>
    private const int MaxSeries = 256;

    private const int MaxListedShards = 8;

    private readonly Lock _lock = new();
    private readonly Dictionary<SeriesKey, Series> _series = [];
    private bool _isDisposed;

    /// <summary>
    /// For a type that retries until it succeeds: how long its warnings count as transient and are logged only at the debug level. The
    /// texts of one event are then not distinguished, because they change from retry to retry. Null reports the first occurrence at once.
    /// </summary>
    public TimeSpan? GracePeriod { get; init; }

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => inner.BeginScope(state);

    public bool IsEnabled(LogLevel logLevel) => inner.IsEnabled(logLevel);

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
    {
        bool isRepeat = logLevel is LogLevel.Warning or LogLevel.Error
            && CountRepeat(logLevel, eventId, ShardOf(state), formatter(state, exception), exception);
        LogLevel level = isRepeat ? LogLevel.Debug : logLevel;
        if (inner.IsEnabled(level))
            inner.Log(level, eventId, state, exception, formatter);
    }

    /// <summary>Logs the pending summaries.</summary>
    public void Dispose()
    {
        KeyValuePair<SeriesKey, Series>[] pending;
        lock (_lock)
        {
            _isDisposed = true;
            pending = [.. _series];
            _series.Clear();
        }

        foreach ((SeriesKey key, Series series) in pending)
        {
            series.Timer.Dispose();
            Summarize(key, series);
        }
    }

    private static int? ShardOf<TState>(TState state) =>
        (state as IEnumerable<KeyValuePair<string, object?>>)?.FirstOrDefault(static field => field.Key == "Shard").Value as int?;

    private bool CountRepeat(LogLevel level, EventId eventId, int? shard, string message, Exception? exception)
    {
        SeriesKey key = new(level, eventId.Id, exception?.GetType(), shard is null && GracePeriod is null ? message : null);
        lock (_lock)
        {
            if (_isDisposed)
                return false;
            if (_series.Count >= MaxSeries && !_series.ContainsKey(key))
                key = key with { Message = null };
            if (!_series.TryGetValue(key, out Series? series))
            {
                ITimer timer = time.CreateTimer(_ => OnInterval(key), null, GracePeriod ?? Interval, Interval);
                _series.Add(key, series = new Series(timer) { IsInGracePeriod = GracePeriod is not null });
            }

            if (!series.IsInGracePeriod && !series.IsReported)
            {
                series.IsReported = true;
                return false;
            }

            series.Repeats++;
            series.Last = exception is null ? message : $"{message}: {exception.Message}";
            if (shard is { } number)
                series.Shards.Add(number);
            return true;
        }
    }

    private void OnInterval(SeriesKey key)
    {
        Series? ended;
        lock (_lock)
        {
            if (!_series.Remove(key, out ended))
                return;
            if (ended.Repeats > 0)
                _series.Add(key, new Series(ended.Timer) { IsReported = ended.IsReported });
            else
                ended.Timer.Dispose();
        }

        try
        {
            Summarize(key, ended);
        }
        catch (AggregateException)
        {
            // A log provider failed. On a timer thread, the exception would end the process.
        }
    }

    private void Summarize(SeriesKey key, Series series)
    {
        if (series.IsInGracePeriod)
            return;
        if (series.Shards.Count > 0)
        {
            string listed = string.Join(", ", series.Shards.Take(MaxListedShards).Select(static shard => shard.ToString(CultureInfo.InvariantCulture)));
            string more = series.Shards.Count > MaxListedShards ? ", ..." : "";
            LogRepeatedForShards(inner, key.Level, series.Repeats, series.Shards.Count, listed + more, series.Last);
        }
        else if (series.Repeats > 0)
        {
            LogRepeated(inner, key.Level, series.Repeats, series.Last);
        }
    }

    [LoggerMessage(EventId = 1801, Message = "Repeated {Repeats} time(s) for {Shards} shard(s) ({Which}), most recently: {Last}")]
    private static partial void LogRepeatedForShards(ILogger logger, LogLevel level, long repeats, int shards, string which, string last);

    [LoggerMessage(EventId = 1802, Message = "Repeated {Repeats} time(s): {Last}")]
    private static partial void LogRepeated(ILogger logger, LogLevel level, long repeats, string last);

    private readonly record struct SeriesKey(LogLevel Level, int EventId, Type? ExceptionType, string? Message);

    /// <summary>The repeats of one event in the current interval.</summary>
    private sealed class Series(ITimer timer)
    {
        public ITimer Timer => timer;

        public bool IsInGracePeriod { get; init; }

        /// <summary>Whether an occurrence has been logged at its own level.</summary>
        public bool IsReported { get; set; }

        public SortedSet<int> Shards { get; } = [];

        public long Repeats { get; set; }

        public string Last { get; set; } = "";
    }
}
