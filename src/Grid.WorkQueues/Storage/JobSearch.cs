using Grid.Client;
using Grid.Client.Operations;

namespace Grid.WorkQueues.Storage;

/// <summary>Finds a job by its ID. Thread-safe.</summary>
/// <remarks>A job in a stream is found by its marker, or else by reading the stream, so jobs without a key pay for no index.</remarks>
internal sealed class JobSearch(QueueStore store)
{
    /// <summary>A pass misses a job only if the job moves during it.</summary>
    private const int MaxPasses = 4;
    private const int PageSize = QueueStore.MaxBatchJobs;
    private const int FirstPageSize = 16;

    public async Task<FoundJob?> FindAsync(Guid id, CancellationToken token)
    {
        FoundJob? found = await LocateAsync(id, token).ConfigureAwait(false);
        bool isDelivered = found is { State: JobState.Ready, Member: null }
            && found.Entry <= await QueueStore.ReadLastDeliveredAsync(store.Jobs, token).ConfigureAwait(false);
        return isDelivered ? found! with { State = JobState.Running } : found;
    }

    private async Task<FoundJob?> LocateAsync(Guid id, CancellationToken token)
    {
        bool needsMarker = RecentKeyIds.Contains(id);
        JobMarker? tried = null;
        for (int pass = 0; pass < MaxPasses && JobKeys.HasMarker(id); pass++)
        {
            JobMarker? current = await store.Keys.ReadAsync(id, token).ConfigureAwait(false);
            if (current is { Stage: JobStage.Finished } || (current is null && needsMarker))
                return null;
            if (current is not { } marker || marker == tried)
                break;
            FoundJob? found = await FindDelayedAsync(id, token).ConfigureAwait(false)
                ?? await FindAroundAsync(id, marker, token).ConfigureAwait(false);
            if (found is not null)
                return found;
            tried = marker;
            needsMarker = true;
        }

        return await ScanAsync(id, token).ConfigureAwait(false);
    }

    /// <summary>Seeks to the ID, with which a member begins. Only corrupt members, whose ID is empty, can be anywhere.</summary>
    private async Task<FoundJob?> FindDelayedAsync(Guid id, CancellationToken token)
    {
        CallbackContext.Enter();
        IAsyncEnumerable<ScoredMember<byte[]>> candidates = id == Guid.Empty
            ? store.Delayed.ScanAsync(PageSize, default, token)
            : StoredJob.PrefixesOf(id).ToAsyncEnumerable().SelectMany(prefix => store.Delayed.SeekAsync(prefix, token).Take(1));
        return await candidates.Select(member => FoundJob.AmongDelayed(member, store.Time))
            .FirstOrDefaultAsync(found => found.Job.Id == id, token).ConfigureAwait(false);
    }

    /// <summary>Reads a stream in both directions from the marker's time, because an entry's ID comes from a silo's clock.</summary>
    private async Task<FoundJob?> FindAroundAsync(Guid id, JobMarker marker, CancellationToken token)
    {
        (GridStream<byte[]> stream, JobState state) =
            marker.Stage == JobStage.DeadLetter ? (store.DeadLetters, JobState.DeadLetter) : (store.Jobs, JobState.Ready);
        StreamEntryId low = new((ulong)marker.TimeMs, 0);
        StreamEntryId high = low;
        for (int count = FirstPageSize; ; count = PageSize / 2)
        {
            GridBatch read = new();
            GridBatchValue<GridStreamEntry<byte[]>[]> earlier = read.Add(stream, all => all.RangeAsync(null, low, count, descending: true));
            GridBatchValue<GridStreamEntry<byte[]>[]> later = read.Add(stream, all => all.ReadAsync(high, count));
            await read.ExecuteAsync(default, token).ConfigureAwait(false);
            IEnumerable<FoundJob> jobs = later.Value.Concat(earlier.Value).Select(entry => FoundJob.In(entry, state));
            if (jobs.FirstOrDefault(job => job.Job.Id == id) is { } found)
                return found;
            bool hasMore = earlier.Value.Length == count || later.Value.Length == count;
            if (!hasMore || marker != await store.Keys.ReadAsync(id, token).ConfigureAwait(false))
                return null;
            low = earlier.Value is [.., var lowest] ? lowest.Id : low;
            high = later.Value is [.., var highest] ? highest.Id : high;
        }
    }

    /// <summary>Follows a job's way through the collections. A job that moves back gets a new entry, which the next pass reads.</summary>
    private async Task<FoundJob?> ScanAsync(Guid id, CancellationToken token)
    {
        CallbackContext.Enter();
        StreamEntryId searched = default;
        for (int pass = 0; pass < MaxPasses; pass++)
        {
            StreamEntryId end = await ReadLastIdAsync(token).ConfigureAwait(false);
            FoundJob? found =
                await FindInAsync(store.Jobs.ScanAsync(searched, PageSize, default, token).TakeWhile(job => job.Id <= end), JobState.Ready)
                    .ConfigureAwait(false)
                ?? await FindDelayedAsync(id, token).ConfigureAwait(false)
                ?? await FindInAsync(store.DeadLetters.ScanAsync(default, PageSize, default, token), JobState.DeadLetter)
                    .ConfigureAwait(false);
            if (found is not null || end == await ReadLastIdAsync(token).ConfigureAwait(false))
                return found;
            searched = end;
        }

        return null;

        ValueTask<FoundJob?> FindInAsync(IAsyncEnumerable<GridStreamEntry<byte[]>> entries, JobState state) =>
            entries.Select(entry => FoundJob.In(entry, state)).FirstOrDefaultAsync(found => found.Job.Id == id, token);
    }

    private async Task<StreamEntryId> ReadLastIdAsync(CancellationToken token) =>
        (await store.Jobs.GetInfoAsync(default, token).ConfigureAwait(false)).LastId;
}
