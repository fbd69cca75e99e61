using Grid.Client;
using Grid.WorkQueues.Storage;
using Grid.WorkQueues.Telemetry;

namespace Grid.WorkQueues.Workers;

/// <summary>Moves due and recurring jobs into the queue, and recovers the jobs of lost workers. Every worker runs it.</summary>
internal sealed class QueueMaintenance(WorkerContext context) : IDisposable
{
    /// <summary>How often to look for jobs that other processes have delayed.</summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ReportInterval = TimeSpan.FromMinutes(1);

    /// <summary>
    /// The minimum time between the checks of any workers, because each reads all leases. It is shorter than the
    /// <see cref="PollInterval"/>, so that a worker's own check does not suppress the one at its next poll.
    /// </summary>
    private static readonly TimeSpan LeaseCheckSpacing = PollInterval / 2;

    private readonly WakeSignal _wake = new(context.Time);
    private long? _reportedAt;

    private QueueStore Store => context.Store;

    public void Wake() => _wake.Set();

    public async Task RunAsync(CancellationToken stopping)
    {
        using CancellationTokenRegistration onStopping = stopping.Register(_wake.Set);
        long? recoveredAt = null;
        while (!stopping.IsCancellationRequested)
        {
            try
            {
                DateTimeOffset now = context.Time.GetUtcNow();
                long start = context.Time.GetTimestamp();
                if (recoveredAt is null || context.Time.GetElapsedTime(recoveredAt.Value) >= context.RenewalInterval)
                {
                    // A new worker always checks, because it often replaces a lost one.
                    bool isNew = recoveredAt is null;
                    recoveredAt = start;
                    if (isNew || await Store.TryBeginLeaseCheckAsync(LeaseCheckSpacing, stopping).ConfigureAwait(false))
                        await RecoverAsync(stopping).ConfigureAwait(false);
                }

                TimeSpan untilDue = (await Store.PromoteAsync(stopping).ConfigureAwait(false) - now) ?? PollInterval;
                if (!await Store.Schedules.EnqueueDueAsync(OnScheduleFailed, stopping).ConfigureAwait(false))
                    await _wake.WaitAsync(start, untilDue < PollInterval ? untilDue : PollInterval).ConfigureAwait(false);
            }
            catch (Exception error)
            {
                await context.BackOffAsync(error, stopping).ConfigureAwait(false);
            }
        }
    }

    public void Dispose() => _wake.Dispose();

    private void OnScheduleFailed(string name, Exception error)
    {
        if (_reportedAt is { } last && context.Time.GetElapsedTime(last) < ReportInterval)
            return;
        _reportedAt = context.Time.GetTimestamp();
        context.Logger.ScheduleFailed(error, name, Store.Name);
    }

    private async Task RecoverAsync(CancellationToken token)
    {
        GridConsumerGroupInfo[] groups = await Store.Jobs.GetGroupsAsync(default, token).ConfigureAwait(false);
        if (!Array.Exists(groups, static group => group.Name == QueueStore.GroupName))
            return;
        GridConsumerInfo[] consumers = await Store.Group.GetConsumersAsync(default, token).ConfigureAwait(false);
        IEnumerable<Task<bool>> leases = consumers.Select(consumer => Store.LeaseOf(consumer.Name).ExistsAsync(default, token).AsTask());
        bool[] isAlive = await Task.WhenAll(leases).ConfigureAwait(false);
        foreach (GridConsumerInfo lost in consumers.Where((_, index) => !isAlive[index]))
        {
            bool hasMore = true;
            while (hasMore)
                hasMore = await RecoverBatchAsync(lost.Name, token).ConfigureAwait(false);
        }
    }

    /// <summary>Settles some jobs of a lost worker, and removes its consumer with the last ones.</summary>
    /// <returns>Whether the worker may have more jobs.</returns>
    private async Task<bool> RecoverBatchAsync(string consumer, CancellationToken token)
    {
        MoveGuard guard = Store.RecoveryGuard;
        GridBatch read = new();
        read.RequireAbsent(Store.LeaseOf(consumer));
        GridBatchValue<GridStreamEntry<byte[]>[]> pending =
            read.Add(Store.Jobs, jobs => jobs.GetGroup(QueueStore.GroupName).ReadPendingAsync(consumer, count: QueueStore.MaxBatchJobs));
        GridBatchValue<GridValue<string>> ranAlone = read.Add(Store.Isolated, isolated => isolated.GetAsync(consumer));
        GridBatchValue<ulong> version = guard.Read(read);
        if (!(await read.ExecuteAsync(default, token).ConfigureAwait(false)).Applied)
            return false;

        Settlement[] settlements = [.. pending.Value.Select(entry => SettleLost(entry, entry.Id.ToString() == ranAlone.Value.Value))];
        bool isLast = settlements.Length < QueueStore.MaxBatchJobs;
        GridBatch move = new();
        move.RequireAbsent(Store.LeaseOf(consumer));
        Store.Settle(move, settlements);
        if (isLast)
        {
            move.Add(Store.Jobs, jobs => jobs.GetGroup(QueueStore.GroupName).RemoveConsumerAsync(consumer));
            move.Add(Store.Isolated, isolated => isolated.RemoveAsync(consumer));
        }

        if (!await guard.TryCommitAsync(move, version.Value, token).ConfigureAwait(false))
            return true;
        if (settlements.Length > 0)
            context.Logger.Recovered(settlements.Length, Store.Name, consumer);
        foreach ((_, JobOutcome outcome, StoredJob job, _) in settlements)
        {
            context.Telemetry.OnSettled(outcome);
            if (outcome == JobOutcome.DeadLettered)
                context.Logger.DeadLettered(null, job.Id, Store.Name, job.Error);
        }

        return !isLast;
    }

    /// <summary>
    /// A job that kills its worker takes the worker's other jobs with it. A job whose last attempt was lost therefore gets one more, alone.
    /// </summary>
    private Settlement SettleLost(GridStreamEntry<byte[]> entry, bool ranAlone)
    {
        StoredJob job = StoredJob.From(entry);
        if (job.IsCorrupt)
            return new Settlement(entry.Id, JobOutcome.DeadLettered, job);
        if (job.IsIsolated && !ranAlone)
            return new Settlement(entry.Id, JobOutcome.Requeued, job);
        StoredJob lost = job.WithError("The worker crashed or lost its lease while it ran the job.") with
        {
            Attempts = job.Attempts + 1,
            IsIsolated = job.Attempts + 1 >= context.Options.MaxAttempts,
        };
        return new Settlement(entry.Id, ranAlone ? JobOutcome.DeadLettered : JobOutcome.Requeued, lost);
    }
}
