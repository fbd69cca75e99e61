using System.Diagnostics;
using Grid.Client.Routes;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace Grid.Client.Hosting;

/// <summary>
/// Waits for the cluster to be ready before the application's services start, because they may use the grid. Applies only when Grid owns
/// the Orleans client.
/// </summary>
internal sealed class ClientStart(IServiceProvider host) : IHostedLifecycleService
{
    /// <summary>Returns whether the application has configured neither an Orleans client nor a silo.</summary>
    public static bool NeedsOwnClient(IServiceProvider services) => services.GetService<IGridTransport>() is null && services.GetService<IGrainFactory>() is null;

    /// <exception cref="GridException">No silo responded in time, or the silo belongs to another cluster.</exception>
    public async Task StartingAsync(CancellationToken cancellationToken)
    {
        IServiceProvider services = host.GetService<SeparateClient>()?.Services ?? host;
        if (BuildTools.IsHost || !NeedsOwnClient(services))
            return;
        OwnClient client = services.GetRequiredService<OwnClient>();
        TimeSpan timeout = services.GetRequiredService<IOptions<GridClientOptions>>().Value.ConnectTimeout;
        long began = Stopwatch.GetTimestamp();
        Task connected = client.ConnectAsync();
        try
        {
            await connected.WaitAsync(timeout, cancellationToken).ConfigureAwait(false);
        }
        catch (TimeoutException) when (!connected.IsCompleted)
        {
            throw client.Missing(timeout);
        }

        TimeSpan rest = timeout - Stopwatch.GetElapsedTime(began);
        await host.GetRequiredService<IGrid>().WaitUntilReadyAsync(rest > ShortestWait ? rest : ShortestWait, cancellationToken).ConfigureAwait(false);
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    private static readonly TimeSpan ShortestWait = TimeSpan.FromMilliseconds(100);
}
