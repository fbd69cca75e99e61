using System.Diagnostics;
using Grid.Client.Keyspaces;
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
        GridClientOptions options = services.GetRequiredService<IOptions<GridClientOptions>>().Value;
        if (options.Optional)
        {
            await StartOptionalAsync(client, options, cancellationToken).ConfigureAwait(false);
            return;
        }

        TimeSpan timeout = options.ConnectTimeout;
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

    /// <summary>Waits for a cluster that responds, so that the first requests find it. Only an error in the configuration is thrown.</summary>
    private async Task StartOptionalAsync(OwnClient client, GridClientOptions options, CancellationToken cancellation)
    {
        IGrid grid = host.GetRequiredService<IGrid>();
        TimeSpan timeout = options.Timeout < options.ConnectTimeout ? options.Timeout : options.ConnectTimeout;
        long began = Stopwatch.GetTimestamp();
        Task connected = client.ConnectAsync();
        Task attempt = Task.WhenAny(connected, client.FirstFailure);
        await attempt.WaitAsync(timeout, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellation.ThrowIfCancellationRequested();
        client.RetryRefusals();
        if (!connected.IsCompleted)
        {
            MarkDown(client.Missing(waited: null));
            return;
        }

        await connected.ConfigureAwait(false);
        try
        {
            TimeSpan rest = timeout - Stopwatch.GetElapsedTime(began);
            await grid.WaitUntilReadyAsync(rest > ShortestWait ? rest : ShortestWait, cancellation).ConfigureAwait(false);
        }
        catch (GridUnavailableException missing)
        {
            MarkDown(missing);
        }

        void MarkDown(GridException cause) =>
            Keyspace.OutagesOf(grid.GetKeyspace(GridClientExtensions.ReadyKeyspace))?.MarkDown(shard: null, cause.Message);
    }
}
