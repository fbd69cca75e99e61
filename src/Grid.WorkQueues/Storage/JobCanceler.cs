using Grid.Client;

namespace Grid.WorkQueues.Storage;

/// <summary>Removes unfinished jobs, in transactions that conflict with a worker that moves the job meanwhile. Thread-safe.</summary>
internal sealed class JobCanceler(IGrid grid, QueueStore store)
{
    /// <summary>Outlasts any lease, which cannot be renewed until its worker has read the notice.</summary>
    private static readonly TimeSpan NoticeLifetime = TimeSpan.FromDays(2);

    /// <summary>Returns the state in which the job was removed, or null if it was not.</summary>
    public async Task<JobState?> CancelAsync(Guid id, bool includesRunning, CancellationToken token)
    {
        for (int attempt = 0; attempt < QueueStore.MaxGuardAttempts; attempt++)
        {
            FoundJob? found = await store.Search.FindAsync(id, token).ConfigureAwait(false);
            if (found is null or { State: JobState.DeadLetter } || (found.State == JobState.Running && !includesRunning))
                return null;
            if (await grid.RunTransactionAsync(transaction => TryRemoveAsync(transaction, found, token), null, token).ConfigureAwait(false))
                return found.State;
        }

        throw new GridConflictException(
            $"Job {id} of queue '{store.Name}' was not canceled, because it kept moving. Pause the queue first.");
    }

    private async Task<bool> TryRemoveAsync(IGridTransaction transaction, FoundJob found, CancellationToken token)
    {
        Task<bool> removing = found switch
        {
            { Member: { } member } => TryRemoveDelayedAsync(transaction, member, token),
            { State: JobState.Ready } => TryRemoveReadyAsync(transaction, found.Entry, token),
            _ => TryRemoveRunningAsync(transaction, found, token),
        };
        if (!await removing.ConfigureAwait(false))
            return false;
        bool isRunning = found.State == JobState.Running;
        store.Keys.ReleaseCanceled(transaction, found.Job.Id, lingers: isRunning && found.Job.Tag.IsRecurring);
        store.Runs.OnCanceled(transaction, found.Job, isRunning);
        return true;
    }

    private async Task<bool> TryRemoveDelayedAsync(IGridTransaction transaction, byte[] member, CancellationToken token)
    {
        if (!await transaction.Enlist(store.Delayed).RemoveAsync(member, default, token).ConfigureAwait(false))
            return false;
        store.DelayedGuard.Invalidate(transaction);
        return true;
    }

    private async Task<bool> TryRemoveReadyAsync(IGridTransaction transaction, StreamEntryId entry, CancellationToken token)
    {
        GridStream<byte[]> jobs = transaction.Enlist(store.Jobs);
        return entry > await QueueStore.ReadLastDeliveredAsync(jobs, token).ConfigureAwait(false)
            && await jobs.RemoveManyAsync([entry], default, token).ConfigureAwait(false) > 0;
    }

    /// <summary>Removes the entry, so that no recovery finds it, and leaves a notice that keeps its worker from storing a retry.</summary>
    private async Task<bool> TryRemoveRunningAsync(IGridTransaction transaction, FoundJob found, CancellationToken token)
    {
        GridConsumerGroup<byte[]> group = transaction.Enlist(store.Jobs).GetGroup(QueueStore.GroupName);
        GridPendingEntry[] pending = await group.GetPendingAsync(null, found.Entry, 1, default, token).ConfigureAwait(false);
        if (pending is not [var held] || held.Id != found.Entry)
            return false;
        transaction.Add(store.Jobs, jobs => jobs.GetGroup(QueueStore.GroupName).AcknowledgeAsync(held.Id));
        transaction.Add(store.Jobs, jobs => jobs.RemoveManyAsync([held.Id]));
        transaction.Add(store.AbortedOf(held.Consumer), aborted => aborted.AddAsync(held.Id.ToString()));
        transaction.Add(store.AbortedOf(held.Consumer), static aborted => aborted.ExpireAsync(NoticeLifetime));
        store.RecoveryGuard.Invalidate(transaction);
        return true;
    }
}
