using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;

namespace Grid.Server.Serving;

/// <summary>
/// Lowers the messages in which Orleans reports a failed start to the Debug level. Orleans logs the same exception up to four times with
/// its stack trace before it reaches <see cref="SiloProcess"/>, which reports it once.
/// </summary>
/// <remarks>Log filters cannot do this, because they do not see event IDs and the same categories also log other errors.</remarks>
internal sealed class StartupFailureLog(LoggerFactory inner) : ILoggerFactory
{
    /// <summary>Replaces the host's logger factory.</summary>
    public static void AddTo(IServiceCollection services) =>
        services.AddSingleton<LoggerFactory>().Replace(ServiceDescriptor.Singleton<ILoggerFactory, StartupFailureLog>());

    public ILogger CreateLogger(string categoryName) => categoryName.StartsWith("Orleans.Runtime.", StringComparison.Ordinal)
        ? new OrleansLogger(inner.CreateLogger(categoryName))
        : inner.CreateLogger(categoryName);

    public void AddProvider(ILoggerProvider provider) => inner.AddProvider(provider);

    public void Dispose() => inner.Dispose();

    private sealed class OrleansLogger(ILogger logger) : ILogger
    {
        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => logger.BeginScope(state);

        public bool IsEnabled(LogLevel logLevel) => logger.IsEnabled(logLevel);

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
            logger.Log(IsStartupFailure(eventId) ? LogLevel.Debug : logLevel, eventId, state, exception, formatter);

        private static bool IsStartupFailure(EventId eventId) => (ErrorCode)eventId.Id
            is ErrorCode.LifecycleStartFailure or ErrorCode.SiloStartError or ErrorCode.MembershipFailedToStart
            or ErrorCode.MembershipFailedToJoin or ErrorCode.MembershipFailedToBecomeActive;
    }
}
