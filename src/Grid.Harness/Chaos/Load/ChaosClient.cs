using Grid.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Grid.Harness.Chaos.Load;

/// <summary>Connects clients with default settings to the cluster of a chaos run.</summary>
internal static class ChaosClient
{
    /// <summary>Connects a new client.</summary>
    /// <param name="silos">The number of silos.</param>
    /// <param name="log">Receives the client's warnings.</param>
    /// <param name="cancellation">Cancels the wait.</param>
    /// <param name="extend">Adds further services to the client, or null.</param>
    public static Task<HarnessClient> ConnectAsync(
        int silos, TextWriter log, CancellationToken cancellation, Action<IClientBuilder>? extend = null) =>
        HarnessClient.ConnectAsync(ChaosCluster.Id, ChaosCluster.GatewaysOf(silos), client =>
        {
            AddLog(client.Services, log);
            client.AddGridClient();
            extend?.Invoke(client);
        }, cancellation);

    /// <summary>Writes a client's warnings to a log.</summary>
    public static void AddLog(IServiceCollection services, TextWriter log) =>
        services.AddLogging(logging => logging.SetMinimumLevel(LogLevel.Warning).AddProvider(new WriterLog(log)));

    private sealed class WriterLog(TextWriter writer) : ILoggerProvider
    {
        public ILogger CreateLogger(string categoryName) => new Writer(writer, categoryName);

        public void Dispose()
        {
        }

        private sealed class Writer(TextWriter writer, string category) : ILogger
        {
            public IDisposable? BeginScope<TState>(TState state)
                where TState : notnull => null;

            public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning;

            public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
            {
                if (!IsEnabled(logLevel))
                    return;
                string line = $"{DateTimeOffset.Now:HH:mm:ss.fff} {logLevel} {category}: {formatter(state, exception)} {exception?.Message}";
                lock (writer)
                    writer.WriteLine(line);
            }
        }
    }
}
