namespace Grid.Following.Psync;

/// <summary>Publishes the applied offset of a stream, and lets a comparison stop the stream at an offset. Thread-safe.</summary>
internal sealed class OffsetGate
{
    private readonly Lock _lock = new();
    private TaskCompletionSource? _changed;
    private long _applied;
    private long _limit = long.MaxValue;

    /// <summary>The offset up to which the stream is committed, or 0 during a full sync.</summary>
    public long Applied
    {
        get => Volatile.Read(ref _applied);
        set => Change(ref _applied, value);
    }

    /// <summary>The offset at which the stream must pause.</summary>
    public long Limit
    {
        get => Volatile.Read(ref _limit);
        set => Change(ref _limit, value);
    }

    public Task WaitUntilAppliedAsync(long offset, CancellationToken cancellation) => WaitAsync(() => _applied >= offset, cancellation);

    public Task WaitUntilOpenAsync(CancellationToken cancellation) =>
        Limit > Applied ? Task.CompletedTask : WaitAsync(() => _limit > _applied, cancellation);

    private void Change(ref long offset, long value)
    {
        lock (_lock)
        {
            Volatile.Write(ref offset, value);
            _changed?.SetResult();
            _changed = null;
        }
    }

    private async Task WaitAsync(Func<bool> condition, CancellationToken cancellation)
    {
        while (true)
        {
            Task changed;
            lock (_lock)
            {
                if (condition())
                    return;
                changed = (_changed ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
            }

            await changed.WaitAsync(cancellation).ConfigureAwait(false);
        }
    }
}
