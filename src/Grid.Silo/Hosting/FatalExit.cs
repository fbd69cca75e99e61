using System.Runtime.InteropServices;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Hosting;

/// <summary>Ends the process after a fatal error of Orleans, such as the silo being declared dead.</summary>
/// <remarks>
/// Orleans aborts the process, but Linux discards SIGABRT for process 1 of a container. On Arm64, that process then keeps running.
/// </remarks>
/// <param name="orleans">The handler of Orleans, which ends every other process and lets the system take a crash dump.</param>
/// <param name="logger">The logger.</param>
internal sealed partial class FatalExit(IFatalErrorHandler orleans, ILogger<FatalExit> logger) : IFatalErrorHandler
{
    /// <summary>Shells and container runtimes report the same code for a process that SIGABRT has ended.</summary>
    private const int AbortedExitCode = 134;

    /// <summary>The time for loggers to flush their queues, as in Orleans.</summary>
    private static readonly TimeSpan FlushTime = TimeSpan.FromSeconds(2);

    private volatile string? _reason;

    /// <summary>The reason why the process is ending, or null.</summary>
    public string? Reason => _reason;

    /// <summary>Wraps the handler of Orleans. A handler of the application or of a test host stays in effect.</summary>
    public static void AddTo(IServiceCollection services)
    {
        for (int i = 0; i < services.Count; i++)
        {
            if (services[i].ServiceType != typeof(IFatalErrorHandler) || services[i].ImplementationType is not { } handler)
                continue;
            if (handler.Assembly == typeof(ISiloLifecycle).Assembly)
                services[i] = ServiceDescriptor.Singleton<IFatalErrorHandler>(provider => Wrap(provider, handler));
        }
    }

    public bool IsUnexpected(Exception exception) => orleans.IsUnexpected(exception);

    public void OnFatalException(object? sender = null, string? context = null, Exception? exception = null)
    {
        string reason = context ?? exception?.Message ?? $"{sender} has failed";
        _reason = reason;
        if (OperatingSystem.IsLinux() && Environment.ProcessId == 1)
            EndFirstProcess(reason, exception);
        else
            orleans.OnFatalException(sender, context, exception);
    }

    private static FatalExit Wrap(IServiceProvider services, Type handler) =>
        new((IFatalErrorHandler)ActivatorUtilities.CreateInstance(services, handler), services.GetRequiredService<ILogger<FatalExit>>());

    private void EndFirstProcess(string reason, Exception? exception)
    {
        try
        {
            LogEnding(exception, reason);
            Console.Error.WriteLine($"Process terminated. {reason} {exception}");
            Thread.Sleep(FlushTime);
        }
        finally
        {
            // Environment.Exit would run the application's exit handlers, which can wait for the dead silo.
            Exit(AbortedExitCode);
        }
    }

    // https://man7.org/linux/man-pages/man2/_exit.2.html
    [LibraryImport("libc", EntryPoint = "_exit")]
    private static partial void Exit(int code);

    [LoggerMessage(EventId = 2275, Level = LogLevel.Critical, Message = "Ending the process after a fatal error: {Reason}")]
    private partial void LogEnding(Exception? failure, string reason);
}
