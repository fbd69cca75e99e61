using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Hosting;

/// <summary>
/// Hides the warnings of Orleans' grain directory while the silo stops. When all silos stop together, their transfers of directory ranges
/// to each other are canceled, and Orleans logs each one.
/// </summary>
internal sealed class ShutdownLog : ILifecycleParticipant<ISiloLifecycle>
{
    public const string Source = "Orleans.Runtime.GrainDirectory.GrainDirectoryPartition";

    private volatile bool _isStopping;

    public static void AddTo(IServiceCollection services)
    {
        services.AddSingleton<ShutdownLog>();
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(static provider => provider.GetRequiredService<ShutdownLog>());
        services.AddOptions<LoggerFilterOptions>().PostConfigure<ShutdownLog>(static (log, shutdown) => shutdown.AddRule(log));
    }

    public void Participate(ISiloLifecycle observer) =>
        observer.Subscribe(nameof(ShutdownLog), ServiceLifecycleStage.Last, static _ => Task.CompletedTask, _ => OnStopAsync());

    /// <summary>Adds a rule that differs from the application's own rule for the category only during shutdown.</summary>
    internal void AddRule(LoggerFilterOptions log) => HiddenWarnings.AddRule(log, Source, () => _isStopping);

    internal Task OnStopAsync()
    {
        _isStopping = true;
        return Task.CompletedTask;
    }
}
