using System.Diagnostics;
using Grid.Replication.Primary;
using Grid.Replication.Time;

namespace Grid.Node.Primaries;

/// <content>Runs the steps in which the Redis port executes commands without a batch.</content>
internal sealed partial class ShardHost
{
    /// <summary>Most steps hold the lock for some microseconds, which is much less than a batch and a turn would cost.</summary>
    /// <remarks>It must outlast a turn of the inbox. Otherwise, declined commands fill the next turn, which declines more.</remarks>
    private const int MaxDirectWaitMs = 10;

    /// <summary>Enough for another socket loop to execute a window of commands on a large collection.</summary>
    private static readonly TimeSpan MaxLockPolling = TimeSpan.FromMicroseconds(500);

    /// <summary>
    /// Runs a step that calls <see cref="ShardPrimary.ExecuteDirectly"/> on the calling thread. It doesn't run if the shard stays busy, or
    /// has new settings to apply first.
    /// </summary>
    /// <param name="step">The step.</param>
    /// <param name="argument">Its argument.</param>
    /// <param name="arrivedAt">A time after the commands arrived. It can save reading the clock for each shard.</param>
    public void RunDirectly<T>(Func<ShardPrimary, T, Instant, bool> step, T argument, Instant arrivedAt)
    {
        if (_parked.IsBlocked || Copy.Gate.IsHeldByCurrentThread || !(Copy.Gate.TryEnter() || WaitForLock()))
            return;
        try
        {
            if (!_parked.IsBlocked && !_effects.HasDeferred && Volatile.Read(ref _changedOptions) is null)
                RunLocked(step, argument, Primary.AcceptsEarlierTime ? arrivedAt : _scheduling.Now());
        }
        finally
        {
            ExitLock();
        }
    }

    /// <summary>Polls before it sleeps. Waking a sleeper delays the holder, and leaves a busy shard unused until the sleeper runs.</summary>
    private bool WaitForLock()
    {
        for (long began = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(began) < MaxLockPolling;)
        {
            Thread.Yield();
            if (Copy.Gate.TryEnter())
                return true;
        }

        return Copy.Gate.TryEnter(MaxDirectWaitMs);
    }
}
