namespace Grid.Node.Time;

/// <summary>The pause of a loop, which any thread can end early. The loop always continues on the timer's thread.</summary>
/// <remarks>
/// Thread-safe, with one waiter at a time. A wake-up between two pauses ends the next one. Wake-ups go through the clock so that
/// a simulation can order them; work queues have a signal of their own, because it must work while an application's test clock is stopped.
/// </remarks>
internal sealed class WakeTimer : IDisposable
{
    private readonly Lock _lock = new();
    private readonly ITimer _timer;
    private TaskCompletionSource? _waiter;
    private bool _isWoken;

    public WakeTimer(TimeProvider time)
    {
        TimeSpan never = Timeout.InfiniteTimeSpan;
        _timer = time.CreateTimer(static timer => ((WakeTimer)timer!).OnTimer(), this, never, never);
    }

    /// <summary>Ends the current or the next pause.</summary>
    public void Wake()
    {
        lock (_lock)
        {
            _isWoken = true;
            if (_waiter is not null)
                _timer.Change(TimeSpan.Zero, Timeout.InfiniteTimeSpan);
        }
    }

    /// <summary>Pauses until the time has passed or <see cref="Wake"/> is called.</summary>
    public Task WaitAsync(TimeSpan pause, CancellationToken cancellation)
    {
        TaskCompletionSource waiter = new();
        lock (_lock)
        {
            _waiter = waiter;
            _timer.Change(_isWoken ? TimeSpan.Zero : pause, Timeout.InfiniteTimeSpan);
        }

        return waiter.Task.WaitAsync(cancellation);
    }

    public void Dispose() => _timer.Dispose();

    private void OnTimer()
    {
        TaskCompletionSource? waiter;
        lock (_lock)
        {
            waiter = _waiter;
            _waiter = null;
            _isWoken &= waiter is null;
        }

        waiter?.SetResult();
    }
}
