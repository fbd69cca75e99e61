using Microsoft.Extensions.Hosting;

namespace Grid.EntityFrameworkCore;

/// <summary>Checks a store's model before any service starts, so that a silo with an unsupported model never joins the cluster.</summary>
internal sealed class ModelCheck(IServiceProvider services, Action<IServiceProvider> check) : IHostedLifecycleService
{
    public Task StartingAsync(CancellationToken cancellationToken)
    {
        check(services);
        return Task.CompletedTask;
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
