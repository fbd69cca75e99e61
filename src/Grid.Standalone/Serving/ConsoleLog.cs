using Grid.Server.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Console;

namespace Grid.Server.Serving;

/// <summary>Configures the silo's console logging.</summary>
internal static class ConsoleLog
{
    /// <summary>The log category for messages that the console omits because the banner or an error shows the same information.</summary>
    public const string BannerCategory = "Grid.Server.Started";

    /// <summary>
    /// The number of lines that wait for a slow reader of the output. Further ones are dropped, and the log then states how many.
    /// </summary>
    private const int MaxQueuedLines = 16_384;

    /// <summary>Returns whether the log is JSON. The standard output then has no banner, because a collector parses every line.</summary>
    public static bool IsJson(ServerSettings settings) => string.Equals(
        settings.Configuration.Root["Logging:Console:FormatterName"], ConsoleFormatterNames.Json, StringComparison.OrdinalIgnoreCase);

    /// <summary>Adds the console logger. The section <c>Logging:Console</c> overrides its formatter and that formatter's options.</summary>
    public static void Add(ILoggingBuilder logging, ServerSettings settings)
    {
        // AddConsole binds the configuration, so the defaults come first.
        logging.Services.Configure<SimpleConsoleFormatterOptions>(static console =>
        {
            console.SingleLine = true;
            console.TimestampFormat = "HH:mm:ss.fff ";
            console.ColorBehavior = Console.IsOutputRedirected ? LoggerColorBehavior.Disabled : LoggerColorBehavior.Default;
        });
        logging.Services.Configure<ConsoleLoggerOptions>(static console =>
        {
            console.QueueFullMode = ConsoleLoggerQueueFullMode.DropWrite;
            console.MaxQueueLength = MaxQueuedLines;
        });
        logging.Services.Configure<JsonConsoleFormatterOptions>(static console => console.TimestampFormat = "O");
        string formatter = SystemdJournal.HasStandardOutput ? ConsoleFormatterNames.Systemd : ConsoleFormatterNames.Simple;
        logging.AddConsole(console => console.FormatterName ??= formatter);
        if (IsJson(settings))
            return;
        logging.AddFilter<ConsoleLoggerProvider>(BannerCategory, LogLevel.None);

        // The banner has this warning.
        if (settings.Clustering.Provider == ClusteringProvider.Development)
            logging.AddFilter<ConsoleLoggerProvider>("Grid.Silo.Records.RecordPromise", LogLevel.None);
    }
}
