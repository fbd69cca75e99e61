using Grid.Replication.Copies;

namespace Grid.Node.FullSync;

/// <summary>Runs read steps under a specific copy's lock, even if its owner has since lost the copy or it has been replaced.</summary>
/// <param name="copy">The copy.</param>
/// <param name="turns">The owner's turns.</param>
internal sealed class CopyTurns(ShardCopy copy, TaskScheduler turns)
{
    private static readonly TimeSpan MaxLockWait = TimeSpan.FromMilliseconds(2);

    /// <summary>
    /// Runs a step, which must not call the owner's state machine. It runs on the calling thread, whose cache then holds its output. If the
    /// lock stays taken, as during a slow script, the step waits for a turn instead of blocking the thread. An exception faults the task.
    /// </summary>
    public Task<bool> RunAsync(Func<bool> step)
    {
        if (copy.Gate.IsHeldByCurrentThread || !copy.Gate.TryEnter(MaxLockWait))
            return RunOnTurnAsync(step);
        try
        {
            return Task.FromResult(step());
        }
        catch (Exception failure)
        {
            return Task.FromException<bool>(failure);
        }
        finally
        {
            copy.Gate.Exit();
        }
    }

    private Task<bool> RunOnTurnAsync(Func<bool> step) => Task.Factory.StartNew(
        () =>
        {
            lock (copy.Gate)
                return step();
        },
        CancellationToken.None,
        TaskCreationOptions.DenyChildAttach,
        turns);
}
