using System.Net;
using Grid.Server.Configuration;
using Grid.Server.Stores;
using Grid.Silo;
using Grid.Silo.Hosting;
using Grid.Silo.Metadata;
using Grid.Silo.Operators;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Server.Serving;

/// <summary>Runs a silo process: performs preflight checks, starts the silo, prints the banner and shuts down gracefully.</summary>
internal static partial class SiloProcess
{
    private static readonly TimeSpan LeaveTime = TimeSpan.FromSeconds(10);

    /// <summary>Runs until SIGTERM or Ctrl-C.</summary>
    /// <param name="settings">The silo's settings.</param>
    /// <param name="extend">Adds further services to the silo, or null.</param>
    /// <param name="signals">The signal handlers of the process.</param>
    /// <returns>The exit code.</returns>
    /// <exception cref="CommandException">The silo cannot start.</exception>
    public static async Task<int> RunAsync(ServerSettings settings, Action<ISiloBuilder>? extend, ServiceSignals signals)
    {
        StartupFailure.CheckMemory(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes);
        SiloPorts.Check(settings);
        IHost host = await BuildAsync(settings, extend);
        ILogger logger = host.Services.GetRequiredService<ILoggerFactory>().CreateLogger("Grid.Server");
        await StartOrFlushLogsAsync(host, settings, signals, logger);
        using IHost running = host;

        // The handlers use the services of the host, so they are disposed of first.
        using ServiceSignals attached = signals;
        ClusterBootstrap bootstrap = host.Services.GetRequiredService<ClusterBootstrap>();
        SupersededSilo superseded = host.Services.GetRequiredService<SupersededSilo>();
        UnsavedWrites unsaved = host.Services.GetRequiredService<UnsavedWrites>();
        Task reported = new ReadyReport(host, settings, Console.Out).RunAsync();
        await host.WaitForShutdownAsync();
        await reported;
        LogStopped(logger, settings.Name);
        if ((superseded.Reason ?? unsaved.Loss) is { } reason)
            throw new CommandException(ExitCode.Failed, reason);
        return bootstrap.Dismissal is { } dismissal ? throw ServerSettings.Wrong([dismissal]) : ExitCode.Done;
    }

    private static async Task<IHost> BuildAsync(ServerSettings settings, Action<ISiloBuilder>? extend)
    {
        try
        {
            await PrepareStoresAsync(settings);
            return SiloHost.Build(settings, extend);
        }
        catch (Exception failure) when (failure is not CommandException)
        {
            throw StartupFailure.Explain(failure, settings);
        }
    }

    /// <summary>Starts the silo. If that fails, the host must not be disposed, and the process must exit.</summary>
    /// <remarks>
    /// Orleans does not stop a silo that never became active. Its background loops would spin on the disposed services, and allocate until
    /// the runtime aborts for lack of memory.
    /// </remarks>
    private static async Task StartOrFlushLogsAsync(IHost host, ServerSettings settings, ServiceSignals signals, ILogger logger)
    {
        try
        {
            await StartAsync(host, settings, signals, logger);
        }
        catch
        {
            foreach (ILoggerProvider provider in host.Services.GetServices<ILoggerProvider>())
                provider.Dispose();
            host.Services.GetService<OpenTelemetry.Logs.LoggerProvider>()?.Dispose();
            throw;
        }
    }

    private static async Task StartAsync(IHost host, ServerSettings settings, ServiceSignals signals, ILogger logger)
    {
        CancellationToken stopping = host.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping;
        try
        {
            foreach (string warning in settings.Warnings)
                LogConfigurationWarning(logger, warning);
            await SiloGeneration.RaiseAsync(settings, logger);
            if (settings.Clustering.Provider == ClusteringProvider.Development && !settings.IsFirst)
                await WaitForFirstSiloAsync(settings.FirstSilo, logger, stopping);
            signals.Attach(host.Services, logger);

            // Validate before the host does, because the host would log the failure with a stack trace.
            _ = host.Services.GetRequiredService<IOptions<GridOptions>>().Value;
            await StartOrStopAsync(host);
        }
        catch (Exception failure)
        {
            if (failure is OperationCanceledException && host.Services.GetRequiredService<SupersededSilo>().Reason is { } reason)
                throw new CommandException(ExitCode.Failed, reason, failure);
            if (failure is CommandException or OperationCanceledException)
                throw;
            LogStartDetails(logger, failure);

            // Orleans reports a canceled start with various exceptions.
            if (signals.IsStopRequested)
                throw new OperationCanceledException("The silo was stopped while it started.", failure);
            LogStartFailed(host.Services.GetRequiredService<ILoggerFactory>().CreateLogger(ConsoleLog.BannerCategory), failure);
            throw StartupFailure.Explain(failure, settings);
        }
    }

    private static async Task PrepareStoresAsync(ServerSettings settings)
    {
        foreach (StoreChoice store in settings.Clustering.Stores)
        {
            if (store.Provider == ClusteringProvider.Redis)
                await RedisStore.CheckAsync(store.Connection, store.Key);
            if (store.Provider == ClusteringProvider.PostgreSql)
                await PostgreSqlStore.PrepareAsync(store.Connection, store.Key);
        }
    }

    /// <summary>
    /// Starts the host, and stops it if startup fails. The silo may already have joined, and must leave so that the other silos do not wait
    /// for it.
    /// </summary>
    private static async Task StartOrStopAsync(IHost host)
    {
        try
        {
            await host.StartAsync();
        }
        catch (Exception)
        {
            using CancellationTokenSource timeout = new(LeaveTime);
            await host.StopAsync(timeout.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }
    }

    /// <summary>Waits for the first silo. Without it, development clustering fails late and with an unclear error.</summary>
    private static async Task WaitForFirstSiloAsync(IPEndPoint first, ILogger logger, CancellationToken stopping)
    {
        TimeSpan timeout = PortProbe.FirstSiloTimeout;
        if (!await PortProbe.WaitUntilListeningAsync(first, timeout, () => LogWaiting(logger, first, timeout.TotalSeconds), stopping))
        {
            throw new CommandException(ExitCode.Unreachable,
                $"the first silo, {first} (Clustering:FirstSilo), did not respond within {timeout.TotalSeconds} s. Start it " +
                $"first, or specify another with --first. To start a new cluster here, set --first to this silo's own silo port.");
        }
    }

    [LoggerMessage(EventId = 1509, Level = LogLevel.Error, Message = "The silo failed to start")]
    private static partial void LogStartFailed(ILogger logger, Exception failure);

    [LoggerMessage(EventId = 1510, Level = LogLevel.Debug, Message = "Details of the startup failure")]
    private static partial void LogStartDetails(ILogger logger, Exception failure);

    [LoggerMessage(EventId = 1511, Level = LogLevel.Warning, Message = "Configuration: {Warning}")]
    private static partial void LogConfigurationWarning(ILogger logger, string warning);

    [LoggerMessage(EventId = 1512, Level = LogLevel.Information,
        Message = "The first silo, {First}, is not up yet; waiting up to {Seconds} s")]
    private static partial void LogWaiting(ILogger logger, IPEndPoint first, double seconds);

    [LoggerMessage(EventId = 1513, Level = LogLevel.Information, Message = "{Name} has stopped")]
    private static partial void LogStopped(ILogger logger, string name);
}
