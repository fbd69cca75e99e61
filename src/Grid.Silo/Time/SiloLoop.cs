using System.Diagnostics;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Time;

/// <summary>
/// A background loop that runs while the silo is active. After an internal error, the loop is logged and restarted with backoff, because
/// restarting the silo would lose its data.
/// </summary>
internal abstract partial class SiloLoop : ILifecycleParticipant<ISiloLifecycle>, IDisposable
{
    /// <summary>The maximum backoff. The backoff resets if the loop ran for longer than this.</summary>
    private static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(30);

    private readonly CancellationTokenSource _stopping = new();
    private Task _running = Task.CompletedTask;

    /// <summary>The logger for failures.</summary>
    protected abstract ILogger Logger { get; }

    /// <summary>Canceled when the silo stops.</summary>
    protected CancellationToken Stopping => _stopping.Token;

    /// <summary>An additional receiver of failures.</summary>
    internal ILoopFailures? Failures { get; set; }

    /// <summary>The delay after the first failure. Each further failure doubles it.</summary>
    internal TimeSpan PauseMin { get; init; } = TimeSpan.FromSeconds(1);

    public void Participate(ISiloLifecycle lifecycle) => lifecycle.Subscribe(GetType().Name, ServiceLifecycleStage.Active, StartAsync, StopAsync);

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
        TimeSpan pause = PauseMin;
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
                if (Stopwatch.GetElapsedTime(began) > PauseMax)
                    pause = PauseMin;
                LogFailed(Logger, failure, name, pause.TotalSeconds);
                Failures?.Failed(name, failure);
            }

            await Task.Delay(pause, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (stopping.IsCancellationRequested)
                return;
            pause = pause * 2 < PauseMax ? pause * 2 : PauseMax;
            Failures?.GoesOn(name);
        }
    }

    [LoggerMessage(EventId = 3001, Level = LogLevel.Error,
        Message = "{What} failed with an internal error and restarts in {PauseSeconds} s; please report this")]
    private static partial void LogFailed(ILogger logger, Exception failure, string what, double pauseSeconds);
}
