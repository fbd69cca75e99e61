using System.Runtime.ExceptionServices;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Separate;

/// <summary>Runs the hosted services of a <see cref="SeparateSilo"/> in the phases of the application's host.</summary>
/// <remarks>The silo stops after all of the application's services, which can therefore use Grid until their end.</remarks>
internal sealed class SeparateSiloService(IServiceProvider application) : IHostedLifecycleService
{
    private readonly IServiceProvider _silo = application.GetRequiredService<SeparateSilo>().Services;
    private IHostedService[] _parts = [];

    private IEnumerable<IHostedLifecycleService> LifecycleParts => _parts.OfType<IHostedLifecycleService>();

    public async Task StartingAsync(CancellationToken cancellationToken)
    {
        _parts = [.. _silo.GetServices<IHostedService>()];
        foreach (IAsyncStartupValidator validator in _silo.GetServices<IAsyncStartupValidator>())
            await validator.ValidateAsync(cancellationToken).ConfigureAwait(false);
        foreach (IHostedLifecycleService part in LifecycleParts)
            await part.StartingAsync(cancellationToken).ConfigureAwait(false);
    }

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        foreach (IHostedService part in _parts)
            await part.StartAsync(cancellationToken).ConfigureAwait(false);
    }

    public async Task StartedAsync(CancellationToken cancellationToken)
    {
        foreach (IHostedLifecycleService part in LifecycleParts)
            await part.StartedAsync(cancellationToken).ConfigureAwait(false);
    }

    public Task StoppingAsync(CancellationToken cancellationToken) =>
        RunAllAsync(LifecycleParts.Reverse().Select(part => Step(part.StoppingAsync)), cancellationToken);

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => RunAllAsync(
        _parts.Reverse().Select(part => Step(part.StopAsync)).Concat(LifecycleParts.Reverse().Select(part => Step(part.StoppedAsync))),
        cancellationToken);

    private static Func<CancellationToken, Task> Step(Func<CancellationToken, Task> step) => step;

    /// <summary>Runs every step, and then throws the first failure.</summary>
    private static async Task RunAllAsync(IEnumerable<Func<CancellationToken, Task>> steps, CancellationToken cancellation)
    {
        ExceptionDispatchInfo? first = null;
        foreach (Func<CancellationToken, Task> step in steps)
        {
            try
            {
                await step(cancellation).ConfigureAwait(false);
            }
            catch (Exception failure)
            {
                first ??= ExceptionDispatchInfo.Capture(failure);
            }
        }

        first?.Throw();
    }
}
