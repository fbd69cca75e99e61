using Grid.Node.Time;
using Grid.Replication.Copies;
using Grid.Replication.Log;

namespace Grid.Silo.Snapshots;

/// <summary>Lets a backup wait for mutations that are in files, without holding a copy's lock.</summary>
internal static class ArchiveWait
{
    private static readonly TimeSpan PollPeriod = TimeSpan.FromMilliseconds(2);

    /// <summary>
    /// Polls until no copy is loading. A load that stalls for <see cref="LogArchive.LoadTimeoutMs"/> drops the archived part of its log,
    /// which also ends the wait.
    /// </summary>
    /// <param name="findLoading">Requests the mutations, and returns the copies that still have them only in files.</param>
    /// <param name="time">The silo's clock.</param>
    /// <param name="maxWaitMs">Ends the wait sooner, for a reader that returns later. The loads continue.</param>
    public static async ValueTask UntilLoadedAsync(Func<ShardCopy[]> findLoading, TimeProvider time, long maxWaitMs = long.MaxValue)
    {
        long beganMs = time.NowMs;
        while (findLoading() is { Length: > 0 } loading)
        {
            foreach (ShardCopy copy in loading)
            {
                lock (copy.Gate)
                    copy.Log.Archive?.DropIfStalled(time.NowMs);
            }

            if (time.NowMs - beganMs >= maxWaitMs)
                return;
            await Task.Delay(PollPeriod, time);
        }
    }
}
