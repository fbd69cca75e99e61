using Grid.Silo.Metadata.Consensus;
using Grid.Silo.Rebalancing;
using Microsoft.Extensions.Hosting;

namespace Grid.Silo.Hosting;

/// <summary>Begins the drain as soon as the host stops, while the application finishes its requests.</summary>
/// <remarks>
/// The host stops the silo only after the web server, and one open request can use up all of the time. The silo awaits both tasks when it
/// stops.
/// </remarks>
internal sealed class HostedStop(Drainer drainer, GridHealth health, VoterSupervisor? voters = null) : IHostedLifecycleService
{
    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken)
    {
        if (!health.IsStarted || cancellationToken.IsCancellationRequested)
            return Task.CompletedTask;

        // The drain must not continue on the caller's synchronization context.
        return Task.Run(
            () =>
            {
                drainer.BeginLeaveAsync(cancellationToken).Ignore();
                voters?.DrainAsync(cancellationToken).Ignore();
            },
            CancellationToken.None);
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
