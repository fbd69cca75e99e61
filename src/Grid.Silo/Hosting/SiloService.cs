using Grid.Client;
using Grid.Security.OrleansInternals;
using Grid.Silo.Membership;
using Grid.Silo.Metadata.Consensus;
using Grid.Silo.Rebalancing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Grid.Silo.Hosting;

/// <summary>Takes the place of Orleans' hosted service, because the first call may have started the silo before the host does.</summary>
internal sealed class SiloService(
    HostedStart start,
    OptionalStart optional,
    FirstUse firstUse,
    Drainer drainer,
    GridHealth health,
    SupersededSilo superseded,
    VoterSupervisor? voters = null) : IHostedLifecycleService
{
    public static void AddTo(IServiceCollection services)
    {
        ServiceDescriptor? orleans = services.FirstOrDefault(static service =>
            !service.IsKeyedService && service.ImplementationType is { } type && type == OrleansTypes.SiloService);
        int position = orleans is null ? services.Count : services.IndexOf(orleans);
        services.Insert(position, ServiceDescriptor.Singleton<IHostedService, SiloService>());
        if (orleans is not null)
            services.Remove(orleans);
        services.AddSingleton(provider => new HostedStart.OrleansService(orleans?.Create<IHostedService>(provider)));
    }

    public Task StartingAsync(CancellationToken cancellationToken)
    {
        firstUse.OnHostStarting();
        return start.CheckAsync(cancellationToken);
    }

    public Task StartAsync(CancellationToken cancellationToken)
    {
        firstUse.Calls.OnHostStartsSilo();
        return optional.IsEnabled ? optional.StartAsync(cancellationToken) : start.JoinAsync(cancellationToken);
    }

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Begins the drain while the application finishes its requests, one of which can use up all of the time.</summary>
    public Task StoppingAsync(CancellationToken cancellationToken)
    {
        if (!health.IsStarted || cancellationToken.IsCancellationRequested)
            return Task.CompletedTask;

        // The drain must not continue on the caller's synchronization context. The silo awaits both tasks when it stops.
        return Task.Run(
            () =>
            {
                drainer.BeginLeaveAsync(cancellationToken).Ignore();
                voters?.DrainAsync(cancellationToken).Ignore();
            },
            CancellationToken.None);
    }

    public Task StopAsync(CancellationToken cancellationToken) => start.LeaveAsync(cancellationToken);

    /// <summary>Fails the application if the silo has stopped it, so that a process manager does not take that for a normal exit.</summary>
    /// <exception cref="GridException">The silo's cluster has yielded to another of the same name, or an optional silo has
    /// failed to start.</exception>
    public Task StoppedAsync(CancellationToken cancellationToken)
    {
        if (optional.Failure is { } failure)
            return Task.FromException(new GridException($"The silo failed to start. {failure.Message}", failure));
        return superseded.Reason is { } reason ? Task.FromException(new GridException(reason)) : Task.CompletedTask;
    }
}
