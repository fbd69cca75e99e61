namespace Grid.DurableStreams.Delivery;

/// <summary>Runs asynchronous steps one at a time, in the order of the calls. Thread-safe.</summary>
internal sealed class AsyncTurns
{
    private Task _last = Task.CompletedTask;

    public async Task RunAsync(Func<Task> step)
    {
        TaskCompletionSource turn = new(TaskCreationOptions.RunContinuationsAsynchronously);
        try
        {
            await Interlocked.Exchange(ref _last, turn.Task).ConfigureAwait(false);
            await step().ConfigureAwait(false);
        }
        finally
        {
            turn.SetResult();
        }
    }
}
