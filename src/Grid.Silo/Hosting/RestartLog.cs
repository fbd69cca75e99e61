using Grid.Security.OrleansInternals;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Hosting;

/// <summary>
/// Lowers the Orleans warning that a silo was restarted to the information level. Orleans expects a new name for every process, whereas a
/// Grid silo keeps its name, so every restart would log it.
/// </summary>
internal static class RestartLog
{
    /// <summary>Replaces the logger of the internal Orleans type, if this version of Orleans has it.</summary>
    public static void AddTo(IServiceCollection services)
    {
        if (OrleansTypes.MembershipManager is { } source)
            services.AddSingleton(typeof(ILogger<>).MakeGenericType(source), typeof(Lowered<>).MakeGenericType(source));
    }

    private sealed class Lowered<T>(ILoggerFactory factory) : ILogger<T>
    {
        private readonly ILogger _inner = factory.CreateLogger(typeof(T).FullName!);

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => _inner.BeginScope(state);

        public bool IsEnabled(LogLevel logLevel) => _inner.IsEnabled(logLevel);

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            bool isRestart = (ErrorCode)eventId.Id is ErrorCode.MembershipNodeRestarted or ErrorCode.MembershipNodeMigrated;
            _inner.Log(isRestart ? LogLevel.Information : logLevel, eventId, state, exception, formatter);
        }
    }
}
