using Grid.WorkQueues.Storage;
using Grid.WorkQueues.Telemetry;
using Microsoft.Extensions.Logging;

namespace Grid.WorkQueues.Workers;

/// <summary>The services that the parts of one worker share.</summary>
internal sealed record WorkerContext(QueueStore Store, WorkerOptions Options, QueueTelemetry Telemetry, ILogger Logger)
{
    private static readonly TimeSpan LogPeriod = TimeSpan.FromSeconds(30);

    private readonly Lock _lock = new();
    private (long At, Type Kind)? _logged;

    public TimeProvider Time => Store.Time;

    public TimeSpan RenewalInterval => Options.VisibilityTimeout / 3;

    /// <summary>Logs a failed call, and waits before the next one. It returns early if the token is canceled.</summary>
    public async Task BackOffAsync(Exception error, CancellationToken token)
    {
        if (token.IsCancellationRequested)
            return;
        if (IsWorthLogging(error))
            Logger.CallFailed(error, Store.Name);
        TimeSpan delay = TimeSpan.FromMilliseconds(Math.Min(1000, RenewalInterval.TotalMilliseconds / 3));
        await Task.Delay(delay, Time, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>In an outage, every retry of each part of the worker fails in the same way.</summary>
    private bool IsWorthLogging(Exception error)
    {
        lock (_lock)
        {
            if (_logged is { } last && last.Kind == error.GetType() && Time.GetElapsedTime(last.At) < LogPeriod)
                return false;
            _logged = (Time.GetTimestamp(), error.GetType());
            return true;
        }
    }
}
