using Grid.Client;

namespace Grid.WorkQueues.Storage;

/// <summary>Lists, finds and cancels jobs. It reads the queue instead of an index, so that other jobs pay nothing. Thread-safe.</summary>
internal sealed class JobSearch(IGrid grid, QueueStore store)
{
    /// <summary>A pass misses a job only if the job becomes ready, fails and is delayed again during it.</summary>
    private const int MaxPasses = 4;
    private const int PageSize = QueueStore.MaxBatchJobs;

    public async Task<IReadOnlyList<JobInfo>> GetWaitingAsync(int count, CancellationToken token)
    {
        StreamEntryId delivered = await ReadLastDeliveredAsync(store.Jobs, token).ConfigureAwait(false);
        List<JobInfo> jobs = await store.Jobs.ScanAsync(delivered, Math.Min(count, PageSize), default, token)
            .Take(count)
            .Select(static entry => Found.In(entry, JobState.Ready).ToInfo())
            .ToListAsync(token)
            .ConfigureAwait(false);
        for (long rank = 0; jobs.Count < count; rank += PageSize)
        {
            long last = rank + Math.Min(count - jobs.Count, PageSize) - 1;
            ScoredMember<byte[]>[] page = await store.Delayed.RangeByRankAsync(rank, last, false, default, token).ConfigureAwait(false);
            jobs.AddRange(page.Select(member => AmongDelayed(member).ToInfo()));
            if (page.Length < PageSize)
                break;
        }

        return jobs;
    }

    public async Task<JobInfo?> GetAsync(Guid id, CancellationToken token) => (await FindAsync(id, token).ConfigureAwait(false))?.ToInfo();

    public async Task<bool> CancelAsync(Guid id, CancellationToken token)
    {
        for (int attempt = 0; attempt < QueueStore.MaxGuardAttempts; attempt++)
        {
            if (await FindAsync(id, token).ConfigureAwait(false) is not { State: JobState.Ready or JobState.Delayed } found)
                return false;
            if (await grid.RunTransactionAsync(transaction => TryRemoveAsync(transaction, found, token), null, token).ConfigureAwait(false))
                return true;
        }

        throw new GridConflictException($"Job {id} of queue '{store.Name}' was not canceled, because it kept moving. Pause the queue first.");
    }

    private static async Task<StreamEntryId> ReadLastDeliveredAsync(GridStream<byte[]> jobs, CancellationToken token)
    {
        GridConsumerGroupInfo[] groups = await jobs.GetGroupsAsync(default, token).ConfigureAwait(false);
        return Array.Find(groups, static group => group.Name == QueueStore.GroupName).LastDeliveredId;
    }

    /// <summary>Removes a job unless it has moved. The transaction conflicts with a worker that takes the job meanwhile.</summary>
    private async Task<bool> TryRemoveAsync(IGridTransaction transaction, Found found, CancellationToken token)
    {
        if (found.Member is { } member)
        {
            if (!await transaction.Enlist(store.Delayed).RemoveAsync(member, default, token).ConfigureAwait(false))
                return false;
            store.DelayedGuard.Invalidate(transaction);
        }
        else
        {
            GridStream<byte[]> jobs = transaction.Enlist(store.Jobs);
            if (found.Entry <= await ReadLastDeliveredAsync(jobs, token).ConfigureAwait(false))
                return false;
            if (await jobs.RemoveManyAsync([found.Entry], default, token).ConfigureAwait(false) == 0)
                return false;
        }

        transaction.Add(store.Keys.MarkerOf(found.Job.Id), static marker => marker.DeleteAsync());
        return true;
    }

    private async Task<Found?> FindAsync(Guid id, CancellationToken token)
    {
        if ((await store.Keys.MarkerOf(id).GetAsync(JobKeys.DueField, default, token).ConfigureAwait(false)).TryGet(out long due))
        {
            ScoredMember<byte[]>[] candidates =
                await store.Delayed.RangeByScoreAsync(new ScoreRange(due, due), take: PageSize, cancellationToken: token).ConfigureAwait(false);
            if (candidates.Select(AmongDelayed).FirstOrDefault(found => found.Job.Id == id) is { } delayed)
                return delayed;
        }

        // The search follows a job's way. A job that moves back gets a new entry, which the next pass reads.
        StreamEntryId searched = default;
        for (int pass = 0; pass < MaxPasses; pass++)
        {
            StreamEntryId end = await ReadLastIdAsync(token).ConfigureAwait(false);
            Found? found = await store.Jobs.ScanAsync(searched, PageSize, default, token)
                .TakeWhile(entry => entry.Id <= end)
                .Select(static entry => Found.In(entry, JobState.Ready))
                .Concat(store.Delayed.ScanAsync(PageSize, default, token).Select(AmongDelayed))
                .Concat(store.DeadLetters.ScanAsync(default, PageSize, default, token).Select(Found.AsDeadLetter))
                .FirstOrDefaultAsync(found => found.Job.Id == id, token)
                .ConfigureAwait(false);
            if (found is { State: JobState.Ready, Member: null })
            {
                bool isDelivered = found.Entry <= await ReadLastDeliveredAsync(store.Jobs, token).ConfigureAwait(false);
                return isDelivered ? found with { State = JobState.Running } : found;
            }

            if (found is not null || end == await ReadLastIdAsync(token).ConfigureAwait(false))
                return found;
            searched = end;
        }

        return null;
    }

    private async Task<StreamEntryId> ReadLastIdAsync(CancellationToken token) =>
        (await store.Jobs.GetInfoAsync(default, token).ConfigureAwait(false)).LastId;

    private Found AmongDelayed(ScoredMember<byte[]> member)
    {
        JobState state = member.Score <= store.Time.GetUtcNow().ToUnixTimeMilliseconds() ? JobState.Ready : JobState.Delayed;
        return new Found(StoredJob.FromBytes(member.Member), state, (long)member.Score, Entry: default, member.Member);
    }

    /// <summary>A job, and its entry in a stream or its member among the delayed jobs.</summary>
    private sealed record Found(StoredJob Job, JobState State, long DueMs, StreamEntryId Entry, byte[]? Member)
    {
        public static Found In(GridStreamEntry<byte[]> entry, JobState state) =>
            new(StoredJob.From(entry), state, (long)entry.Id.Milliseconds, entry.Id, Member: null);

        public static Found AsDeadLetter(GridStreamEntry<byte[]> entry) => In(entry, JobState.DeadLetter);

        public JobInfo ToInfo() => new()
        {
            Id = Job.Id,
            State = State,
            EnqueuedAt = Job.EnqueuedAt,
            DueAt = DateTimeOffset.FromUnixTimeMilliseconds(DueMs),
            Attempts = Job.Attempts,
            LastError = Job.Error.Length == 0 ? null : Job.Error,
            Payload = Job.Payload,
        };
    }
}
