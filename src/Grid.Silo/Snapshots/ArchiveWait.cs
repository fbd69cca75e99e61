using Grid.Node.Copies;
using Grid.Node.Time;
using Grid.Replication.Copies;
using Grid.Replication.Log;

namespace Grid.Silo.Snapshots;

/// <summary>Lets a backup wait for mutations that are in files, without holding a copy's lock.</summary>
internal sealed class ArchiveWait(ArchiveReads reads, TimeProvider time)
{
    /// <summary>A stalled disk sends no signal, so the wait also wakes at this interval.</summary>
    private const int StallCheckMs = 1000;

    /// <summary>
    /// Waits until no copy is loading. A load that stalls for <see cref="LogArchive.LoadTimeoutMs"/> drops the archived part of its log,
    /// which also ends the wait.
    /// </summary>
    /// <param name="findLoading">Requests the mutations, and returns the copies that still have them only in files.</param>
    /// <param name="maxWaitMs">Ends the wait sooner, for a reader that returns later. The loads continue.</param>
    public async ValueTask UntilLoadedAsync(Func<ShardCopy[]> findLoading, long maxWaitMs = long.MaxValue)
    {
        long beganMs = time.NowMs;
        Task nextRead = reads.Next;
        while (findLoading() is { Length: > 0 } loading)
        {
            foreach (ShardCopy copy in loading)
            {
                lock (copy.Gate)
                    copy.Log.Archive?.DropIfStalled(time.NowMs);
            }

            long remainingMs = maxWaitMs - (time.NowMs - beganMs);
            if (remainingMs <= 0)
                return;
            await nextRead.WaitAsync(TimeSpan.FromMilliseconds(Math.Min(remainingMs, StallCheckMs)), time)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
            nextRead = reads.Next;
        }
    }
}
