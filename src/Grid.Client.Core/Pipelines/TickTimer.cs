namespace Grid.Client.Pipelines;

/// <summary>Ticks every <see cref="PipelineSettings.TickMs"/> while a client has work, and once more afterward.</summary>
/// <remarks>Thread-safe. Ticks never overlap.</remarks>
internal sealed class TickTimer : IAsyncDisposable
{
    private static readonly TimeSpan Period = TimeSpan.FromMilliseconds(PipelineSettings.TickMs);

    private readonly Action _tick;
    private readonly Action _started;
    private readonly Func<bool> _isIdle;
    private readonly ITimer _timer;
    private volatile bool _isRunning;
    private int _isTicking;

    public TickTimer(TimeProvider time, Action started, Action tick, Func<bool> isIdle)
    {
        _started = started;
        _tick = tick;
        _isIdle = isIdle;
        _timer = time.CreateTimer(static timer => ((TickTimer)timer!).OnTimer(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Starts the timer if it has stopped. Call this after the client has ceased to be idle.</summary>
    public void EnsureRunning()
    {
        if (_isRunning)
            return;
        _isRunning = true;
        _started();
        _timer.Change(Period, Period);
    }

    public ValueTask DisposeAsync() => _timer.DisposeAsync();

    private void OnTimer()
    {
        if (Interlocked.Exchange(ref _isTicking, 1) != 0)
            return;
        bool wasIdle = _isIdle();
        _tick();
        if (wasIdle)
            Stop();
        Volatile.Write(ref _isTicking, 0);
    }

    private void Stop()
    {
        _timer.Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        _isRunning = false;
        Interlocked.MemoryBarrier();

        // An operation reserves capacity before it checks the timer, so at least one side sees the other.
        if (!_isIdle())
            EnsureRunning();
    }
}
