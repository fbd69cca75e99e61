using System.Runtime.InteropServices;
using Grid.Silo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Grid.Server.Serving;

/// <summary>Handles the signals of <c>grid serve</c>, whose default actions would kill the silo without a drain.</summary>
/// <remarks>
/// The first SIGTERM, SIGINT or SIGQUIT stops the silo gracefully, and the second stops waiting for the shards to be handed over. SIGHUP
/// reloads the settings. SIGUSR1 and SIGUSR2, which log rotation scripts send, are ignored.
/// </remarks>
internal sealed partial class ServiceSignals : IDisposable
{
    private const PosixSignal LinuxUser1 = (PosixSignal)10;
    private const PosixSignal LinuxUser2 = (PosixSignal)12;

    /// <summary>On macOS, the runtime handles SIGUSR1 itself.</summary>
    private const PosixSignal MacUser2 = (PosixSignal)31;

    private readonly List<PosixSignalRegistration> _registrations = [];
    private volatile Target? _silo;
    private int _stopSignals;

    public ServiceSignals()
    {
        Handle(Stop, PosixSignal.SIGTERM, PosixSignal.SIGINT, PosixSignal.SIGQUIT);

        // On Windows, SIGHUP means that the console has closed, and the process ends in any case.
        if (!OperatingSystem.IsWindows())
            Handle(_ => _silo?.Settings.RequestReload(), PosixSignal.SIGHUP);
        if (OperatingSystem.IsLinux())
            Handle(static _ => { }, LinuxUser1, LinuxUser2);
        if (OperatingSystem.IsMacOS())
            Handle(static _ => { }, MacUser2);
    }

    public bool IsStopRequested => Volatile.Read(ref _stopSignals) > 0;

    /// <summary>Directs the signals to a host that is about to start. Until then, a stop signal ends the process at once.</summary>
    /// <exception cref="OperationCanceledException">A stop has been requested.</exception>
    public void Attach(IServiceProvider services, ILogger logger)
    {
        Target silo = new(
            services.GetRequiredService<GridDrain>(),
            services.GetRequiredService<IHostApplicationLifetime>(),
            services.GetRequiredService<SettingsWatch>(),
            logger);

        // With a full fence on both sides, either this method sees the request, or the request sees the silo.
        Interlocked.Exchange(ref _silo, silo);
        if (IsStopRequested)
            throw new OperationCanceledException("The silo was stopped before it started.");
    }

    /// <summary>Stops the silo like SIGTERM, but never ends the process, which Windows would treat as a crash of the service.</summary>
    public void RequestStop()
    {
        Interlocked.Increment(ref _stopSignals);
        _silo?.Stop();
    }

    public void Dispose() => _registrations.ForEach(static registration => registration.Dispose());

    private void Handle(Action<PosixSignal> action, params PosixSignal[] signals) =>
        _registrations.AddRange(signals.Select(signal => PosixSignalRegistration.Create(signal, context =>
        {
            context.Cancel = true;
            action(signal);
        })));

    private void Stop(PosixSignal signal)
    {
        bool isFirst = Interlocked.Increment(ref _stopSignals) == 1;
        if (_silo is not { } silo)
        {
            Environment.Exit(ExitCode.Done);
        }
        else if (isFirst)
        {
            LogStopping(silo.Logger, signal);
            silo.Stop();
        }
        else
        {
            LogDrainSkipped(silo.Logger, signal);
            silo.Drain.EndWait();
        }
    }

    [LoggerMessage(EventId = 1530, Level = LogLevel.Information, Message = "Received {Signal}; stopping")]
    private static partial void LogStopping(ILogger logger, PosixSignal signal);

    [LoggerMessage(EventId = 1501, Level = LogLevel.Warning,
        Message = "Received a second {Signal}; stopping without waiting for the drain to finish")]
    private static partial void LogDrainSkipped(ILogger logger, PosixSignal signal);

    private sealed record Target(GridDrain Drain, IHostApplicationLifetime Lifetime, SettingsWatch Settings, ILogger Logger)
    {
        public void Stop()
        {
            Drain.Announce();
            Lifetime.StopApplication();
        }
    }
}
