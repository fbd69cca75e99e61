using Grid.WorkQueues.Storage;
using Grid.WorkQueues.Telemetry;
using Microsoft.Extensions.Logging;

namespace Grid.WorkQueues.Workers;

/// <summary>The services that the parts of one worker share.</summary>
internal sealed record WorkerContext(QueueStore Store, WorkerOptions Options, QueueTelemetry Telemetry, ILogger Logger)
{
    public TimeProvider Time => Store.Time;

    public TimeSpan RenewalInterval => Options.VisibilityTimeout / 3;

    /// <summary>Logs a failed call, and waits before the next one. It returns early if the token is canceled.</summary>
    public async Task BackOffAsync(Exception error, CancellationToken token)
    {
        if (token.IsCancellationRequested)
            return;
        Logger.CallFailed(error, Store.Name);
        TimeSpan delay = TimeSpan.FromMilliseconds(Math.Min(1000, RenewalInterval.TotalMilliseconds / 3));
        await Task.Delay(delay, Time, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
