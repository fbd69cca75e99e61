using Grid.Client.Pipelines;
using Grid.Security.OrleansInternals;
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
        ServiceDescriptor[] hosted = [.. services.Where(static one => one.ServiceType == typeof(IHostedService) && !one.IsKeyedService)];
        int silo = Array.FindIndex(hosted, static service => service.ImplementationType is { } type && type == OrleansTypes.SiloService);
        if (hosted.Take(silo).FirstOrDefault(IsOfApplication) is { } first)
            services.Insert(services.IndexOf(first) + 1, ServiceDescriptor.Singleton<IHostedService, AfterFirstService>());
        services.Insert(silo < 0 ? 0 : services.IndexOf(hosted[silo]), ServiceDescriptor.Singleton<IHostedService, BeforeSilo>());
        services.Insert(0, ServiceDescriptor.Singleton<IHostedService, BeforeAllServices>());
    }

    public void Participate(ISiloLifecycle lifecycle) =>
        lifecycle.Subscribe(nameof(StartProgress), ServiceLifecycleStage.RuntimeServices, _ =>
        {
            start.OnCanSend();
            return Task.CompletedTask;
        });

    private static bool IsOfApplication(ServiceDescriptor service) =>
        service.ImplementationType?.Namespace?.Split('.')[0] is not (nameof(Microsoft) or nameof(OpenTelemetry));

    /// <summary>The host creates all of its services before it starts any, and creating the silo can take seconds.</summary>
    private sealed class BeforeAllServices : IHostedLifecycleService
    {
        private readonly LocalSiloStart _start;

        public BeforeAllServices(LocalSiloStart start)
        {
            _start = start;
            start.OnHostBegun();
        }

        public Task StartingAsync(CancellationToken cancellationToken)
        {
            _start.OnEarlierServices(hasBackgroundWork: false);
            return Task.CompletedTask;
        }

        public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }

    private sealed class AfterFirstService(LocalSiloStart start) : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken)
        {
            start.OnEarlierServices(hasBackgroundWork: true);
            return Task.CompletedTask;
        }

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }

    private sealed class BeforeSilo(LocalSiloStart start) : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken)
        {
            start.OnSiloStarting();
            return Task.CompletedTask;
        }

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
