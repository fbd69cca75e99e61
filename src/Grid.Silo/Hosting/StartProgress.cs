using Grid.Client.Pipelines;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Grid.Silo.Hosting;

/// <summary>Reports the progress of the startup to <see cref="LocalSiloStart"/>.</summary>
internal sealed class StartProgress(LocalSiloStart start) : ILifecycleParticipant<ISiloLifecycle>
{
    public static void AddTo(IServiceCollection services)
    {
        services.AddSingleton<LocalSiloStart>();
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, StartProgress>();
        services.Insert(0, ServiceDescriptor.Singleton<IHostedService, FirstService>());
    }

    public void Participate(ISiloLifecycle lifecycle) =>
        lifecycle.Subscribe(nameof(StartProgress), ServiceLifecycleStage.RuntimeServices, _ =>
        {
            start.OnCanSend();
            return Task.CompletedTask;
        });

    /// <summary>The host creates all of its services before it starts any, and creating the silo can take seconds.</summary>
    private sealed class FirstService : IHostedService
    {
        public FirstService(LocalSiloStart start) => start.OnHostBegun();

        public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
