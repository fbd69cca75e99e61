using System.Diagnostics;

namespace Grid.Client.Pipelines;

/// <summary>Starts the silo of this process at the first call, and lets calls wait for the cluster during the startup. Thread-safe.</summary>
/// <param name="start">Starts the silo unless the host has done that, and completes when the startup is over.</param>
/// <param name="limit">How long after the first call the calls can wait, even if their own timeouts are shorter.</param>
internal sealed class LocalSiloStart(Func<Task> start, TimeSpan limit)
{
    private readonly TaskCompletionSource _canSend = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource<Exception> _failure = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _firstCall;
    private volatile bool _isOver;

    /// <summary>Whether the silo has started, and the host no longer waits for Grid.</summary>
    public bool IsOver => _isOver;

    /// <summary>Completes when the silo can reach a cluster that has shards, or when the startup is over.</summary>
    public Task CanSend => _canSend.Task;

    /// <summary>Completes if the silo has failed to start.</summary>
    public Task Failed => _failure.Task;

    public void OnCanSend() => _canSend.TrySetResult();

    public void OnOver()
    {
        _isOver = true;
        OnCanSend();
    }

    /// <summary>Starts the silo if necessary, and returns how long a call with the given timeout can wait.</summary>
    public int BeginCall(int timeoutMs)
    {
        if (Interlocked.CompareExchange(ref _firstCall, Stopwatch.GetTimestamp(), 0) == 0)
        {
            // The silo outlives the caller, so it must not inherit the caller's activity, scope or transaction. The thread pool may be
            // blocked by callers that wait for the silo.
            new Thread(() => _ = StartAsync()) { IsBackground = true, Name = "Grid startup" }.UnsafeStart();
        }

        TimeSpan left = limit - Stopwatch.GetElapsedTime(Volatile.Read(ref _firstCall));
        return Failed.IsCompleted ? 0 : Math.Max(timeoutMs, (int)left.TotalMilliseconds);
    }

    /// <summary>Creates the error for a call that has not reached the cluster during the startup.</summary>
    public GridUnavailableException CreateError() => Failed.IsCompleted
        ? new($"The silo of this application has not started, so nothing was sent. {_failure.Task.Result.Message}", _failure.Task.Result)
        : new($"The cluster of this application's silo was not ready within {limit.TotalSeconds:0.#} s, so nothing was sent. Start " +
            "the other instances, or raise Silo:StartWaitSeconds.");

    private async Task StartAsync()
    {
        try
        {
            await start().ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            _failure.SetResult(failure);
        }
    }
}
