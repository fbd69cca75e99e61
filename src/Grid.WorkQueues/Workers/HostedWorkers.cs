using Microsoft.Extensions.Hosting;

namespace Grid.WorkQueues.Workers;

/// <summary>A worker of the host, which runs until its token is canceled.</summary>
internal sealed record WorkerRegistration(Func<CancellationToken, Task> RunAsync);

/// <summary>
/// Runs a host's workers. They start after all other hosted services and stop together before them, so the grid is available throughout,
/// in any order of registration.
/// </summary>
internal sealed class HostedWorkers(IEnumerable<WorkerRegistration> workers) : IHostedLifecycleService, IDisposable
{
    private readonly CancellationTokenSource _stopping = new();
    private Task _running = Task.CompletedTask;

    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken)
    {
        _running = Task.WhenAll(workers.Select(worker => worker.RunAsync(_stopping.Token)));
        return Task.CompletedTask;
    }

    public async Task StoppingAsync(CancellationToken cancellationToken)
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        await _running.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Stops the workers of a host that was not stopped. They may still use the token, so its source is not disposed of.</summary>
    public void Dispose() => _stopping.Cancel();
}
