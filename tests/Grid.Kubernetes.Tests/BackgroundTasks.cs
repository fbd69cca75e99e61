using System.Collections.Concurrent;

namespace Grid.Kubernetes.Tests;

/// <summary>Runs loops until it is disposed, and reports their exceptions.</summary>
/// <param name="onFailure">Receives the exception of a loop that fails before disposal.</param>
internal sealed class BackgroundTasks(Action<Exception> onFailure) : IAsyncDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private readonly ConcurrentDictionary<Task, bool> _running = [];

    /// <summary>Starts a task, which must end when its token is canceled.</summary>
    public void Start(Func<CancellationToken, Task> work)
    {
        Task task = RunAsync(work, _stop.Token);
        _running[task] = true;
        _ = task.ContinueWith(ended => _running.TryRemove(ended, out _), TaskScheduler.Default);
    }

    /// <summary>Runs a step now and then once in every period.</summary>
    public void Repeat(TimeSpan period, Func<CancellationToken, Task> step) => Start(async stop =>
    {
        using PeriodicTimer timer = new(period);
        do
            await step(stop);
        while (await timer.WaitForNextTickAsync(stop));
    });

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        while (_running.Keys.Any(static task => !task.IsCompleted))
            await Task.WhenAll(_running.Keys);
    }

    private async Task RunAsync(Func<CancellationToken, Task> work, CancellationToken stop)
    {
        try
        {
            await Task.Run(() => work(stop), stop);
        }
        catch (Exception failure)
        {
            if (!stop.IsCancellationRequested)
                onFailure(failure);
        }
    }
}
