namespace Grid.DurableStreams.Delivery;

/// <summary>Runs asynchronous steps one at a time, in the order of the calls. Thread-safe.</summary>
internal sealed class AsyncTurns
{
    private Task _last = Task.CompletedTask;
    private int _steps;

    /// <summary>Whether a step waits for the running one.</summary>
    public bool HasWaiting => Volatile.Read(ref _steps) > 1;

    public async Task RunAsync(Func<Task> step)
    {
        TaskCompletionSource turn = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Interlocked.Increment(ref _steps);
        try
        {
            await Interlocked.Exchange(ref _last, turn.Task).ConfigureAwait(false);
            await step().ConfigureAwait(false);
        }
        finally
        {
            Interlocked.Decrement(ref _steps);
            turn.SetResult();
        }
    }
}
