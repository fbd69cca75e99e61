namespace Grid.Client.Locks;

/// <summary>A caller that waits for a lock and can be woken early.</summary>
/// <remarks>Thread-safe. A wake-up fires the sleeper's timer, so the sleeper never continues on the waking thread.</remarks>
internal sealed class LockWaiter(TimeProvider time)
{
    private readonly Lock _lock = new();
    private ITimer? _timer;
    private bool _isWoken;
    private volatile GridException? _failure;

    /// <summary>The error that ended the wait of an earlier waiter for the same lock, or null.</summary>
    public GridException? Failure => _failure;

    /// <summary>Ends the current sleep, or the next one if the waiter is not sleeping.</summary>
    public void Wake()
    {
        lock (_lock)
        {
            _isWoken = true;
            _timer?.Change(TimeSpan.Zero, Timeout.InfiniteTimeSpan);
        }
    }

    public void Fail(GridException failure)
    {
        _failure = failure;
        Wake();
    }

    public async Task SleepAsync(TimeSpan duration, CancellationToken token)
    {
        TaskCompletionSource elapsed = new();
        lock (_lock)
        {
            // Timers round down to milliseconds, which would turn the end of a timeout into a busy loop.
            TimeSpan dueTime = _isWoken ? TimeSpan.Zero : TimeSpan.FromMilliseconds(Math.Ceiling(duration.TotalMilliseconds));
            _timer = time.CreateTimer(static state => ((TaskCompletionSource)state!).TrySetResult(), elapsed, dueTime, Timeout.InfiniteTimeSpan);
        }

        try
        {
            await elapsed.Task.WaitAsync(token).ConfigureAwait(false);
        }
        finally
        {
            lock (_lock)
            {
                _timer.Dispose();
                (_timer, _isWoken) = (null, false);
            }
        }
    }
}
