using System.Runtime.Versioning;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Hosting.WindowsServices;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.EventLog;

namespace Grid.Server.Serving;

/// <summary>Runs <c>grid serve</c> under the Windows service control manager.</summary>
/// <remarks>
/// The manager allows 30 s for a first response, but a silo can wait longer for its store or its peers before its host exists. So the
/// service's lifetime has a host of its own.
/// </remarks>
[SupportedOSPlatform("windows")]
internal static partial class WindowsService
{
    /// <summary>The silo limits its own shutdown. This must only be longer.</summary>
    private static readonly TimeSpan StopTimeout = TimeSpan.FromHours(2);

    public static bool IsCurrentProcess => WindowsServiceHelpers.IsWindowsService();

    /// <summary>Sends warnings and errors to the Application log, under the source ".NET Runtime", which needs no registration.</summary>
    public static void AddEventLog(ILoggingBuilder logging) =>
        logging.AddEventLog().AddFilter<EventLogLoggerProvider>(static level => level >= LogLevel.Warning);

    /// <summary>Runs a silo. After a failure, the service does not report a stop, so that Windows applies its recovery actions.</summary>
    public static async Task<int> RunAsync(Func<Task<int>> serve, Action stop)
    {
        // A service starts in the system directory, where neither settings nor data belong.
        Environment.CurrentDirectory = AppContext.BaseDirectory;
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings { ApplicationName = "grid" });
        builder.Services.AddSingleton<IHostLifetime, WindowsServiceLifetime>();
        builder.Services.Configure<HostOptions>(static host => host.ShutdownTimeout = StopTimeout);
        AddEventLog(builder.Logging);
        IHost service = builder.Build();
        ILogger logger = service.Services.GetRequiredService<ILoggerFactory>().CreateLogger("Grid.Server");
        await service.StartAsync();
        int code;
        try
        {
            using (service.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping.Register(stop))
                code = await serve();
        }
        catch (CommandException failure)
        {
            LogFailed(logger, failure.Message);
            throw;
        }

        await service.StopAsync();
        service.Dispose();
        return code;
    }

    [LoggerMessage(EventId = 1537, Level = LogLevel.Error, Message = "The service failed: {Reason}")]
    private static partial void LogFailed(ILogger logger, string reason);
}
