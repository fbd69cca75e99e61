using System.Diagnostics;
using Grid.Formats;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Time;

/// <summary>
/// A background loop that runs while the silo is active. After an internal error, the loop is logged and restarted with backoff, because
/// restarting the silo would lose its data.
/// </summary>
internal abstract partial class SiloLoop : ILifecycleParticipant<ISiloLifecycle>, IDisposable
{
    private readonly CancellationTokenSource _stopping = new();
    private Task _running = Task.CompletedTask;

    /// <summary>The logger for failures.</summary>
    protected abstract ILogger Logger { get; }

    /// <summary>Canceled when the silo stops.</summary>
    protected CancellationToken Stopping => _stopping.Token;

    /// <summary>An additional receiver of failures.</summary>
    internal ILoopFailures? Failures { get; set; }

    /// <summary>The delays before restarts. They start over if the loop ran for longer than their limit.</summary>
    internal Backoff Backoff { get; init; } = Backoff.FromMilliseconds(1000, 30_000);

    /// <summary>The stage of the silo's lifecycle in which the loop starts and stops.</summary>
    protected virtual int Stage => ServiceLifecycleStage.Active;

    public void Participate(ISiloLifecycle lifecycle) => lifecycle.Subscribe(GetType().Name, Stage, StartAsync, StopAsync);

    public void Dispose()
    {
        Dispose(disposing: true);
        GC.SuppressFinalize(this);
    }

    /// <summary>Starts the loop on the calling thread and without restarts, for the simulation.</summary>
    internal Task RunInlineAsync() => RunAsync(Stopping);

    /// <summary>Runs during silo startup. An exception fails the startup.</summary>
    protected virtual Task PrepareAsync(CancellationToken cancellation) => Task.CompletedTask;

    /// <summary>Runs the loop until it is canceled. Called again after a failure.</summary>
    protected abstract Task RunAsync(CancellationToken stopping);

    /// <summary>Runs several parts concurrently. When one ends, the others are canceled and its outcome is returned.</summary>
    protected static async Task RunConcurrentlyAsync(CancellationToken stopping, params Func<CancellationToken, Task>[] parts)
    {
        using CancellationTokenSource ending = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        Task[] running = [.. parts.Select(async part => await part(ending.Token))];
        Task first = await Task.WhenAny(running);
        await ending.CancelAsync();
        await Task.WhenAll(running).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await first;
    }

    protected virtual void Dispose(bool disposing) => _stopping.Dispose();

    private async Task StartAsync(CancellationToken cancellation)
    {
        await PrepareAsync(cancellation);
        CancellationToken stopping = Stopping;
        _running = Task.Run(() => WatchOverAsync(stopping), CancellationToken.None);
    }

    private async Task StopAsync(CancellationToken cancellation)
    {
        await _stopping.CancelAsync();
        await _running.WaitAsync(cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task WatchOverAsync(CancellationToken stopping)
    {
        string name = GetType().Name;
        int failures = 0;
        while (true)
        {
            long began = Stopwatch.GetTimestamp();
            try
            {
                await RunAsync(stopping);
                return;
            }
            catch (Exception failure)
            {
                if (stopping.IsCancellationRequested)
                    return;
                failures = Stopwatch.GetElapsedTime(began) > Backoff.Max ? 1 : failures + 1;
                LogFailed(Logger, failure, name, Backoff.GetDelay(failures).TotalSeconds);
                Failures?.Failed(name, failure);
            }

            await Task.Delay(Backoff.GetDelay(failures), stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (stopping.IsCancellationRequested)
                return;
            Failures?.GoesOn(name);
        }
    }

    [LoggerMessage(EventId = 3001, Level = LogLevel.Error,
        Message = "{What} failed with an internal error and restarts in {PauseSeconds} s; please report this")]
    private static partial void LogFailed(ILogger logger, Exception failure, string what, double pauseSeconds);
}
