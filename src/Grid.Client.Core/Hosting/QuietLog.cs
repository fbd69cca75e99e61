using Grid.Client.Telemetry;
using Microsoft.Extensions.Logging;

namespace Grid.Client.Hosting;

/// <summary>
/// Forwards only warnings and errors from Grid's own Orleans client to the host's log, which omits the per-connection messages.
/// During an outage, Orleans warns about every call and every attempt to connect. Those repeats are logged at the debug level.
/// </summary>
internal sealed class QuietLog(ILoggerFactory host) : ILoggerFactory
{
    public ILogger CreateLogger(string categoryName) => new Quiet(
        host.CreateLogger(categoryName),
        categoryName.StartsWith(nameof(Orleans), StringComparison.Ordinal) ? new RepeatedEvents(TimeProvider.System) : null);

    public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException("Add logging providers to the host's logger factory instead.");

    /// <summary>Does nothing, because the host owns the logger factory.</summary>
    public void Dispose()
    {
    }

    private sealed class Quiet(ILogger log, RepeatedEvents? repeats) : ILogger
    {
        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => log.BeginScope(state);

        public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning && log.IsEnabled(logLevel);

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            if (logLevel < LogLevel.Warning)
                return;
            LogLevel level = repeats?.LevelOf(eventId.Id, exception, logLevel) ?? logLevel;
            log.Log(level, eventId, state, exception, formatter);
        }
    }
}
