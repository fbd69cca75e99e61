using Grid.Client;
using Grid.Client.Keyspaces;
using Grid.Client.Pipelines;
using Grid.Silo.Metadata.Consensus;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Hosting;

/// <summary>Starts the silo of an application that can run without the grid (<see cref="GridClientOptions.Optional"/>).</summary>
/// <remarks>The host waits only for the timeout of a call. The start then continues in the background, and calls fail fast.</remarks>
internal sealed partial class OptionalStart(
    HostedStart start,
    IGrid grid,
    IOptions<GridClientOptions> client,
    IHostApplicationLifetime lifetime,
    ILogger<HostedStart> logger,
    VoterStatus? voters = null)
{
    public bool IsEnabled => client.Value.Optional;

    /// <summary>The error with which the start failed after the host had stopped waiting, or null.</summary>
    public Exception? Failure { get; private set; }

    public async Task StartAsync(CancellationToken cancellation)
    {
        Task starting = start.StartAsync(CancellationToken.None);
        await starting.WaitAsync(client.Value.Timeout, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellation.ThrowIfCancellationRequested();
        if (starting.IsCompleted)
        {
            await starting.ConfigureAwait(false);
            return;
        }

        string reason = voters?.Waiting ?? "it is still joining, or its shards have no primaries yet";
        Keyspace.OutagesOf(grid.GetKeyspace(OutageTracker.ProbeKeyspace))?.MarkDown(shard: null, $"The silo is not ready: {reason}.");
        StopAtFailureAsync(starting).Ignore();
    }

    /// <summary>Orleans starts a silo only once, so only a new process can try again.</summary>
    private async Task StopAtFailureAsync(Task starting)
    {
        try
        {
            await starting.ConfigureAwait(false);
        }
        catch (Exception failure) when (!lifetime.ApplicationStopping.IsCancellationRequested && !start.IsAborted)
        {
            Failure = failure;
            LogFailed(failure);
            lifetime.StopApplication();
        }
    }

    [LoggerMessage(EventId = 1911, Level = LogLevel.Critical, Message = "Stopping the application, because its silo failed to start")]
    private partial void LogFailed(Exception failure);
}
