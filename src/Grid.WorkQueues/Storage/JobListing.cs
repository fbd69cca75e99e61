using Grid.Client;
using Grid.Client.Operations;

namespace Grid.WorkQueues.Storage;

/// <summary>Lists the jobs of a queue, a page at a time.</summary>
internal static class JobListing
{
    private const int PageSize = QueueStore.MaxBatchJobs;

    public static async Task<IReadOnlyList<JobInfo>> GetWaitingAsync(QueueStore store, int count, CancellationToken token)
    {
        CallbackContext.Enter();
        StreamEntryId delivered = await QueueStore.ReadLastDeliveredAsync(store.Jobs, token).ConfigureAwait(false);
        List<JobInfo> jobs = await store.Jobs.ScanAsync(delivered, Math.Min(count, PageSize), default, token)
            .Take(count)
            .Select(static entry => FoundJob.In(entry, JobState.Ready).ToInfo())
            .ToListAsync(token)
            .ConfigureAwait(false);
        for (long rank = 0; jobs.Count < count; rank += PageSize)
        {
            long last = rank + Math.Min(count - jobs.Count, PageSize) - 1;
            ScoredMember<byte[]>[] page = await store.Delayed.RangeByRankAsync(rank, last, false, default, token).ConfigureAwait(false);
            jobs.AddRange(page.Select(member => FoundJob.AmongDelayed(member, store.Time).ToInfo()));
            if (page.Length < PageSize)
                break;
        }

        return jobs;
    }

    /// <summary>Finished jobs are removed, so the running ones are the first entries of the stream.</summary>
    public static async Task<IReadOnlyList<RunningJob>> GetRunningAsync(QueueStore store, int count, CancellationToken token)
    {
        if (await QueueStore.ReadLastDeliveredAsync(store.Jobs, token).ConfigureAwait(false) == default)
            return [];
        GridPendingEntry[] pending = await store.Group.GetPendingAsync(count: count, cancellationToken: token).ConfigureAwait(false);
        List<RunningJob> jobs = [];
        foreach (GridPendingEntry[] page in pending.Chunk(PageSize))
        {
            GridStreamEntry<byte[]>[] entries =
                await store.Jobs.RangeAsync(page[0].Id, page[^1].Id, PageSize, cancellationToken: token).ConfigureAwait(false);
            jobs.AddRange(
                from held in page
                join entry in entries on held.Id equals entry.Id
                select new RunningJob(FoundJob.In(entry, JobState.Running).ToInfo(), held.Consumer, held.Idle));
        }

        return jobs;
    }
}
