using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Console;

namespace Grid.Server.Serving;

/// <summary>Configures the silo's console logging.</summary>
internal static class ConsoleLog
{
    /// <summary>The log category for messages that the console omits because the banner or an error shows the same information.</summary>
    public const string BannerCategory = "Grid.Server.Started";

    /// <summary>Adds the console logger.</summary>
    /// <param name="logging">The logging builder.</param>
    /// <param name="isDevelopment">Whether the Development provider is used. The banner already warns about it.</param>
    public static void Add(ILoggingBuilder logging, bool isDevelopment)
    {
        logging.AddSimpleConsole(static console =>
        {
            console.SingleLine = true;
            console.TimestampFormat = "HH:mm:ss.fff ";
            console.ColorBehavior = Console.IsOutputRedirected ? LoggerColorBehavior.Disabled : LoggerColorBehavior.Default;
        });
        if (SystemdJournal.HasStandardOutput)
            logging.AddSystemdConsole();
        logging.AddFilter<ConsoleLoggerProvider>(BannerCategory, LogLevel.None);
        if (isDevelopment)
            logging.AddFilter<ConsoleLoggerProvider>("Grid.Silo.Records.RecordPromise", LogLevel.None);
    }
}
