namespace Grid.Testing;

/// <summary>
/// Another clock with adjustments that <c>FakeTimeProvider</c> cannot make: a wall clock that is set independently of the timestamps, and
/// timers that run in real time with other delays.
/// </summary>
/// <param name="inner">The clock to adjust.</param>
internal sealed class AdjustedTime(TimeProvider inner) : TimeProvider
{
    private readonly TaskCompletionSource _firstTimer = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _skipped;

    /// <summary>Gets or sets the error of the wall clock.</summary>
    public TimeSpan WallOffset { get; set; }

    /// <summary>Gets the function that replaces the due time and the period of each new timer.</summary>
    public Func<TimeSpan, TimeSpan> MapDelay { get; init; } = static delay => delay;

    /// <summary>Gets the observer of new timers. It receives the requested due time and an action that fires the timer.</summary>
    public Action<TimeSpan, Action>? OnTimer { get; init; }

    /// <summary>Gets a task that completes when a timer has been created.</summary>
    public Task FirstTimer => _firstTimer.Task;

    public override long TimestampFrequency => inner.TimestampFrequency;

    /// <summary>Moves the timestamps forward without firing timers, as a stall of the process does.</summary>
    public void Skip(TimeSpan by) => Interlocked.Add(ref _skipped, (long)(by.TotalSeconds * TimestampFrequency));

    public override long GetTimestamp() => inner.GetTimestamp() + Volatile.Read(ref _skipped);

    public override DateTimeOffset GetUtcNow() => inner.GetUtcNow() + WallOffset;

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        ITimer timer = inner.CreateTimer(callback, state, Map(dueTime), Map(period));
        OnTimer?.Invoke(dueTime, () => callback(state));
        _firstTimer.TrySetResult();
        return timer;
    }

    private TimeSpan Map(TimeSpan delay) => delay == Timeout.InfiniteTimeSpan ? delay : MapDelay(delay);
}
