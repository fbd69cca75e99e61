using Grid.Silo.Membership;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Grid.Silo.Hosting;

/// <summary>Wraps the application's host, and stops its silo in order if the host is disposed of after a failed start.</summary>
/// <remarks>
/// .NET disposes of such a host without stopping its services, and has no event for the failure. The silo would end as in a crash.
/// Until then, the application may start the host again.
/// </remarks>
/// <param name="host">The host.</param>
/// <param name="getSilo">Returns the silo's services.</param>
internal sealed class DrainingHost(IHost host, Func<IServiceProvider> getSilo) : IHost, IAsyncDisposable
{
    private bool _hasFailed;

    public IServiceProvider Services => host.Services;

    /// <summary>Wraps the registered host, if there is one.</summary>
    /// <param name="services">The application's services.</param>
    /// <param name="getSilo">Returns the silo's services, given those of the application.</param>
    public static void AddTo(IServiceCollection services, Func<IServiceProvider, IServiceProvider> getSilo)
    {
        if (services.LastOrDefault(static service => service.ServiceType == typeof(IHost) && !service.IsKeyedService) is not { } inner)
            return;
        services[services.IndexOf(inner)] =
            ServiceDescriptor.Singleton<IHost>(provider => new DrainingHost(inner.Create<IHost>(provider), () => getSilo(provider)));
    }

    public async Task StartAsync(CancellationToken cancellationToken = default)
    {
        _hasFailed = false;
        try
        {
            await host.StartAsync(cancellationToken).ConfigureAwait(false);
        }
        catch
        {
            _hasFailed = true;
            throw;
        }
    }

    public Task StopAsync(CancellationToken cancellationToken = default)
    {
        _hasFailed = false;
        return host.StopAsync(cancellationToken);
    }

    public void Dispose()
    {
        LeaveIfFailedAsync().GetAwaiter().GetResult();
        host.Dispose();
    }

    public async ValueTask DisposeAsync()
    {
        await LeaveIfFailedAsync().ConfigureAwait(false);
        if (host is IAsyncDisposable disposable)
            await disposable.DisposeAsync().ConfigureAwait(false);
        else
            host.Dispose();
    }

    /// <summary>The caller needs the error of the start. The silo logs its own, and can't even be created if its settings are the cause.</summary>
    private async Task LeaveIfFailedAsync()
    {
        if (Interlocked.Exchange(ref _hasFailed, false))
            await Task.Run(LeaveAsync).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task LeaveAsync()
    {
        IServiceProvider silo = getSilo();
        if (silo.GetRequiredService<SiloSetup>().Start is not { } start || !silo.GetRequiredService<GridHealth>().IsStarted)
            return;
        using CancellationTokenSource limit = new(HostSettings.StopTime(silo.GetRequiredService<GridSettings>().Current));
        await start.LeaveAsync(limit.Token);
    }
}
