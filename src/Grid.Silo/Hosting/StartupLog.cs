using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Hosting;

/// <summary>
/// Hides Orleans' advice to use the server garbage collector, which it logs as two warnings while it creates a silo. Grid works with
/// either collector. An application that runs its own Orleans cluster keeps them.
/// </summary>
internal sealed class StartupLog : ILifecycleParticipant<ISiloLifecycle>
{
    private volatile bool _isCreated;

    public static void AddTo(IServiceCollection services, SiloSetup setup)
    {
        services.AddSingleton<StartupLog>();
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(static provider => provider.GetRequiredService<StartupLog>());
        services.AddOptions<LoggerFilterOptions>().PostConfigure<StartupLog>((log, startup) =>
        {
            if (setup.UsesEmbeddedStore)
                HiddenWarnings.AddRule(log, typeof(Orleans.Runtime.Silo).FullName!, () => !startup._isCreated);
        });
    }

    /// <summary>Orleans calls this at the end of the silo's constructor.</summary>
    public void Participate(ISiloLifecycle observer) => _isCreated = true;
}
