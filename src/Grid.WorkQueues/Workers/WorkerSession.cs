using System.Collections.Concurrent;
using Grid.Client;
using Grid.WorkQueues.Storage;
using Grid.WorkQueues.Telemetry;

namespace Grid.WorkQueues.Workers;

/// <summary>Receives and settles jobs under one lease. One batch stores the finished jobs' outcomes and fills their slots.</summary>
internal sealed class WorkerSession(WorkerContext context, WorkerLease lease, JobRunner runner, Action wakeMaintenance) : IDisposable
{
    private static readonly TimeSpan WatchTimeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan PausePollInterval = TimeSpan.FromSeconds(1);

    /// <summary>Follows the system's clock, so that a test can abort a job under a fake one.</summary>
    private static readonly TimeSpan AbortPollInterval = TimeSpan.FromSeconds(1);

    private readonly WakeSignal _wake = new(context.Time);
    private readonly ConcurrentQueue<Settlement> _finished = new();

    /// <summary>The entries that are pending for this lease, as far as it knows, and the sources that abort their jobs.</summary>
    private readonly Dictionary<StreamEntryId, CancellationTokenSource> _held = [];

    /// <summary>The settlements of the current batch. They stay here until it is known whether the batch was applied.</summary>
    private readonly List<Settlement> _sending = [];

    /// <summary>The received jobs that wait to run alone.</summary>
    private readonly Queue<(StreamEntryId Entry, StoredJob Job)> _isolated = new();

    private StreamEntryId? _runningAlone;

    /// <summary>Whether the entries that are pending for this lease may differ from <see cref="_held"/>.</summary>
    private bool _isInDoubt;

    private volatile bool _mayHaveJobs = true;
    private volatile bool _mayHaveAborts;
    private volatile bool _isWatching;
    private volatile bool _isPaused;
    private CancellationToken _interrupted;

    /// <summary>Set by a watch that has ended. The loop completes it when it has tried to receive, which ends the watch's turn.</summary>
    private TaskCompletionSource? _reaction;

    private QueueStore Store => context.Store;

    /// <summary>Runs until the lease is lost, or the worker has stopped and settled its jobs.</summary>
    public async Task RunAsync(ShutdownTokens shutdown)
    {
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(lease.Lost, shutdown.Abandon);
        using CancellationTokenSource interrupted = CancellationTokenSource.CreateLinkedTokenSource(ended.Token, shutdown.CancelJobs);
        using CancellationTokenRegistration onEnded = ended.Token.Register(_wake.Set);
        using CancellationTokenRegistration onStopping = shutdown.Stopping.Register(_wake.Set);
        using Timer abortPoll = new(_ => RequestAbortCheck(), null, AbortPollInterval, AbortPollInterval);
        _interrupted = interrupted.Token;
        runner.SlotFreed += _wake.Set;
        await ServeAsync(shutdown.Stopping, ended.Token).ConfigureAwait(false);
        runner.SlotFreed -= _wake.Set;
        if (_held.Count > 0 && lease.Lost.IsCancellationRequested)
            context.Logger.LeaseLost(Store.Name, _held.Count);
        else if (_held.Count > 0)
            context.Logger.Abandoned(Store.Name, _held.Count);

        // Disposing of the sources before their cancellation has spread would leave the handlers and the watch running.
        await interrupted.CancelAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    public void Dispose() => _wake.Dispose();

    private static GridConsumerGroup<byte[]> GroupOf(GridStream<byte[]> jobs) => jobs.GetGroup(QueueStore.GroupName);

    private async Task ServeAsync(CancellationToken stopping, CancellationToken ended)
    {
        while (!ended.IsCancellationRequested && !lease.Lost.IsCancellationRequested)
        {
            TaskCompletionSource? reaction = Interlocked.Exchange(ref _reaction, null);
            try
            {
                if (_isInDoubt)
                    await ReconcileAsync(ended).ConfigureAwait(false);
                if (_mayHaveAborts && _held.Count > 0)
                    await TakeAbortsAsync(ended).ConfigureAwait(false);
                if (stopping.IsCancellationRequested && _held.Count == 0)
                {
                    await lease.ReleaseAsync(ended).ConfigureAwait(false);
                    return;
                }

                bool hasSent = await TryExchangeAsync(stopping, ended).ConfigureAwait(false);
                reaction?.TrySetResult();
                if (!hasSent)
                    await _wake.WaitAsync(lease.RenewedAt, context.RenewalInterval).ConfigureAwait(false);
            }
            catch (GridCommandException error) when (error.Code is "NOGROUP" or "LOADING")
            {
                // The queue was deleted or is being restored, so the held jobs are void. The next lease creates a missing queue.
                lease.MarkLost();
            }
            catch (Exception error)
            {
                _isInDoubt = true;
                reaction?.TrySetResult();
                if (!lease.Lost.IsCancellationRequested)
                    await context.BackOffAsync(error, ended).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Sends one batch, or returns false if there is nothing to send.</summary>
    private async Task<bool> TryExchangeAsync(CancellationToken stopping, CancellationToken token)
    {
        while (stopping.IsCancellationRequested && _isolated.TryDequeue(out (StreamEntryId Entry, StoredJob Job) waiting))
            _finished.Enqueue(new Settlement(waiting.Entry, JobOutcome.Requeued, waiting.Job));
        while (_sending.Count < QueueStore.MaxBatchJobs && _finished.TryDequeue(out Settlement settlement))
            _sending.Add(settlement);

        int unsettled = _held.Count - _sending.Count;
        int free = Math.Min(runner.FreeSlots, context.Options.MaxConcurrency - unsettled);
        bool isIsolating = _isolated.Count > 0 || (_runningAlone is { } alone && _held.ContainsKey(alone));
        bool startsAlone = _isolated.Count > 0 && unsettled == _isolated.Count && runner.FreeSlots > 0;

        // Check this after counting the slots, so that one that is freed after the stop request isn't filled.
        int wanted = stopping.IsCancellationRequested || isIsolating || _isPaused ? 0 : Math.Min(free, QueueStore.MaxBatchJobs);
        if (_sending.Count == 0 && !startsAlone && !lease.IsRenewalDue && !(wanted > 0 && _mayHaveJobs))
        {
            if (wanted > 0 && !_isWatching)
                _ = WatchAsync();
            return false;
        }

        DiscardAbortedResults();
        GridBatch batch = new();
        Store.Settle(batch, _sending);
        await Store.Keys.ReleaseCompletedAsync(batch, _sending, token).ConfigureAwait(false);
        GridBatchValue<GridStreamEntry<byte[]>[]>? received = null;
        if (wanted > 0)
        {
            _mayHaveJobs = false;
            received = batch.Add(Store.Jobs, jobs => GroupOf(jobs).ReadAsync(lease.Name, wanted));
        }

        if (startsAlone)
            RecordIsolation(batch, _isolated.Peek().Entry);
        GridBatchValue<GridPendingEntry[]>? pending = lease.IsRenewalDue ? ListPending(batch, _held.Count + wanted + 1) : null;
        if (!await TryExecuteAsync(batch, receives: wanted > 0, token).ConfigureAwait(false))
            return true;

        _sending.ForEach(OnSettled);
        _sending.Clear();
        Array.ForEach(received?.Value ?? [], OnReceived);
        _isInDoubt = pending is not null && Array.Exists(pending.Value, entry => !_held.ContainsKey(entry.Id));
        if (startsAlone)
        {
            (StreamEntryId entry, StoredJob job) = _isolated.Dequeue();
            _runningAlone = entry;
            runner.Start(entry, job, OnFinished, _interrupted, _held[entry].Token);
        }

        // Let short handlers finish first, so that their outcomes share the next batch.
        await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        return true;
    }

    /// <summary>Executes a batch, or handles the reason why it was not applied.</summary>
    private async Task<bool> TryExecuteAsync(GridBatch batch, bool receives, CancellationToken token)
    {
        switch (await lease.ExecuteAsync(batch, receives, token).ConfigureAwait(false))
        {
            case LeaseResult.HasAbortedJobs:
                _mayHaveJobs = true;
                await TakeAbortsAsync(token).ConfigureAwait(false);
                return false;
            case LeaseResult.Paused:
                _ = PauseAsync();
                return false;
            default:
                return true;
        }
    }

    private void RequestAbortCheck()
    {
        _mayHaveAborts = true;
        _wake.Set();
    }

    /// <summary>Cancels the handlers of aborted jobs. It removes the notices last, so that a failed call loses none.</summary>
    private async Task TakeAbortsAsync(CancellationToken token)
    {
        _mayHaveAborts = false;
        string[] notices = await lease.Aborted.GetAllAsync(default, token).ConfigureAwait(false);
        foreach (string notice in notices)
        {
            if (StreamEntryId.TryParse(notice, out StreamEntryId entry) && _held.TryGetValue(entry, out CancellationTokenSource? abort))
                _ = abort.CancelAsync();
        }

        if (notices.Length > 0)
            await lease.Aborted.RemoveManyAsync(notices, default, token).ConfigureAwait(false);
    }

    /// <summary>An aborted job must not be retried, and its key may already belong to another job.</summary>
    private void DiscardAbortedResults()
    {
        for (int i = 0; i < _sending.Count; i++)
        {
            if (_held[_sending[i].Entry].IsCancellationRequested)
                _sending[i] = _sending[i] with { Outcome = JobOutcome.Canceled };
        }
    }

    /// <summary>
    /// A restart of all silos can undo settlements that were not persisted, without a failed call. Their jobs are then pending for a live
    /// lease, so no other worker would recover them.
    /// </summary>
    private GridBatchValue<GridPendingEntry[]> ListPending(GridBatch batch, int count) =>
        batch.Add(Store.Jobs, jobs => GroupOf(jobs).GetPendingAsync(lease.Name, count: count));

    private void RecordIsolation(GridBatch batch, StreamEntryId entry)
    {
        // The claim changes no owner. It marks the batch as one that drains the queue, which a memory limit admits.
        batch.Add(Store.Jobs, jobs => GroupOf(jobs).ClaimAsync(lease.Name, TimeSpan.Zero, [entry]));
        batch.Add(Store.Isolated, isolated => isolated.SetAsync(lease.Name, entry.ToString()));
    }

    /// <summary>
    /// Finds out what a failed batch did, from the lease's pending entries. The client keeps the order of calls on a key, so that batch
    /// cannot take effect after this read.
    /// </summary>
    private async Task ReconcileAsync(CancellationToken token)
    {
        HashSet<StreamEntryId> pending = [];
        List<GridStreamEntry<byte[]>> unknown = [];
        StreamEntryId after = default;
        while (true)
        {
            GridBatch batch = new();
            GridBatchValue<GridStreamEntry<byte[]>[]> page =
                batch.Add(Store.Jobs, jobs => GroupOf(jobs).ReadPendingAsync(lease.Name, after, QueueStore.MaxBatchJobs));
            if (!await TryExecuteAsync(batch, receives: false, token).ConfigureAwait(false))
                continue;
            pending.UnionWith(page.Value.Select(static entry => entry.Id));
            unknown.AddRange(page.Value.Where(entry => !_held.ContainsKey(entry.Id)));
            if (page.Value.Length < QueueStore.MaxBatchJobs)
                break;
            after = page.Value[^1].Id;
        }

        _sending.FindAll(settlement => !pending.Contains(settlement.Entry)).ForEach(OnSettled);
        _sending.RemoveAll(settlement => !pending.Contains(settlement.Entry));
        unknown.ForEach(OnReceived);
        _isInDoubt = false;
        _mayHaveJobs = true;
    }

    private void OnReceived(GridStreamEntry<byte[]> entry)
    {
        _mayHaveJobs = true;

        // If the cluster has lost recent writes, it can deliver a running job again, or hold more jobs for the lease than it has slots.
        if (!_held.TryAdd(entry.Id, new CancellationTokenSource()))
            return;
        StoredJob job = StoredJob.From(entry);
        if (job.IsIsolated)
            _isolated.Enqueue((entry.Id, job));
        else if (runner.FreeSlots > 0)
            runner.Start(entry.Id, job, OnFinished, _interrupted, _held[entry.Id].Token);
        else
            OnFinished(new Settlement(entry.Id, JobOutcome.Requeued, job));
    }

    private void OnFinished(Settlement settlement)
    {
        _finished.Enqueue(settlement);
        _wake.Set();
    }

    private void OnSettled(Settlement settlement)
    {
        _held.Remove(settlement.Entry);
        context.Telemetry.OnSettled(settlement.Outcome);
        if (settlement.Outcome == JobOutcome.Retried || settlement.Job.Tag.IsRecurring)
            wakeMaintenance();
    }

    /// <summary>Stops receiving for a moment. It uses the system's clock, so that a test can resume a queue under a fake one.</summary>
    private async Task PauseAsync()
    {
        _isPaused = true;
        await Task.Delay(PausePollInterval, _interrupted).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _mayHaveJobs = true;
        _isPaused = false;
        _wake.Set();
    }

    /// <summary>Wakes the session when the queue has an undelivered job. It takes none, because only a fenced batch may do that.</summary>
    private async Task WatchAsync()
    {
        _isWatching = true;
        try
        {
            await WatchInTurnAsync().ConfigureAwait(false);
        }
        catch (Exception error)
        {
            await context.BackOffAsync(error, _interrupted).ConfigureAwait(false);
            EndWatch(reaction: null);
        }
    }

    /// <summary>Keeps the turn until the session has reacted. The next worker then finds only the jobs that this one has left.</summary>
    private async Task WatchInTurnAsync()
    {
        await Store.WatchTurn.WaitAsync(_interrupted).ConfigureAwait(false);
        try
        {
            StreamEntryId delivered = await QueueStore.ReadLastDeliveredAsync(Store.Jobs, _interrupted).ConfigureAwait(false);
            await Store.Jobs.WaitAndReadAsync(delivered, WatchTimeout, count: 1, cancellationToken: _interrupted).ConfigureAwait(false);
            TaskCompletionSource reaction = new(TaskCreationOptions.RunContinuationsAsynchronously);
            EndWatch(reaction);
            await reaction.Task.WaitAsync(_interrupted).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        finally
        {
            Store.WatchTurn.Release();
        }
    }

    private void EndWatch(TaskCompletionSource? reaction)
    {
        _isWatching = false;
        _mayHaveJobs = true;
        if (reaction is not null)
            Volatile.Write(ref _reaction, reaction);
        _wake.Set();
    }
}
