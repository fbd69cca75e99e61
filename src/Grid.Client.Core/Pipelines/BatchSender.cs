namespace Grid.Client.Pipelines;

/// <summary>Chooses the batch that a pipeline sends next, and owns its attempts. The pipeline's lock guards all state.</summary>
/// <remarks>
/// There is no batching timer. A small batch waits for the one in flight only while the client is busy, because that adds a round trip.
/// </remarks>
internal sealed class BatchSender(ShardPipeline pipeline, PipelineState state, UnresolvedCommands unresolved)
{
    /// <summary>A client is busy if its outstanding operations would fill this many batches of the minimum size.</summary>
    private const int BusyBatches = 16;

    private readonly SendQueue _queue = state.Queue;
    private readonly SendWindow _window = state.Window;
    private readonly RetryState _retry = state.Retry;
    private readonly ShardEpoch _epoch = state.Epoch;

    /// <summary>The highest operation number in the batches with writes that have been sent.</summary>
    private long _latestWrites;

    /// <summary>Whether <see cref="NextAttempt"/> is likely to return an attempt.</summary>
    public bool HasWork => (_retry.HasResends || MaySendNew()) && !IsHeld;

    private bool IsHeld => _retry.IsPaused || _epoch.IsRenumbering;

    private bool IsClientBusy => state.Dispatcher.Capacity.RecentOperations >= BusyBatches * state.Settings.BatchOperationsMin;

    /// <summary>Returns the attempt to start next, or null. Resends come first.</summary>
    public Attempt? NextAttempt()
    {
        if (IsHeld)
            return null;
        if (_retry.HasResends && NextResend() is { } again)
            return CreateAttempt(again);
        while (MaySendNew())
        {
            Batch batch = _queue.TakeHead();
            unresolved.RemoveUnwanted(batch, batch.MayBeApplied);
            if (RemoveAbandoned(batch))
            {
                _window.Add(batch);
                return CreateAttempt(batch);
            }

            state.Discard(batch);
        }

        return null;
    }

    /// <summary>Recycles an attempt. The caller takes over its reference to the batch.</summary>
    /// <param name="attempt">The attempt.</param>
    /// <param name="isBufferFree">Whether the transport has finished reading the request. Otherwise its buffer is never reused.</param>
    /// <param name="error">The error type for the attempt's span, or null.</param>
    /// <returns>False if the batch is done or has been renumbered, so that the outcome no longer matters.</returns>
    public bool EndAttempt(Attempt attempt, bool isBufferFree, string? error)
    {
        Batch batch = attempt.Batch;
        bool isCurrent = !batch.IsDone && attempt.Epoch == _epoch.Current && batch.Number != 0;
        batch.AttemptsOut--;
        if (isBufferFree)
        {
            if (ReferenceEquals(attempt.Request, batch.Request))
                batch.Lent--;
            attempt.Request.Release();
        }

        attempt.Clear(error);
        batch.SpareAttempt = attempt;
        return isCurrent;
    }

    private bool MaySendNew()
    {
        if (_queue.Head is not { } head || _window.IsFull)
            return false;
        if (_retry.IsProbing)
            return _window.IsEmpty;

        // A large call waits for all its shards, so holding back its share of one would delay all its operations by a round trip.
        return _window.PendingCount == 0
            || !IsClientBusy
            || head.IsSealed
            || head.Count >= state.Settings.BatchOperationsMin
            || (_window.PendingCount == 1 && head.LargestCall >= state.Settings.BatchOperationsMin);
    }

    private Batch? NextResend()
    {
        foreach (Batch batch in _window.Pending)
        {
            if (batch.NeedsSend)
            {
                bool unknown = _epoch.IsOutcomeUnknown(batch);
                unresolved.RemoveUnwanted(batch, unknown);
                if (unknown || RemoveAbandoned(batch))
                    return batch;
                state.Abandon(batch);
            }
            else if (_retry.IsProbing)
            {
                break;
            }
        }

        _retry.HasResends = false;
        return null;
    }

    /// <summary>Removes abandoned operations from a batch that was not applied. Returns false if the batch is then empty.</summary>
    private bool RemoveAbandoned(Batch batch)
    {
        int stamp = state.Dispatcher.Calls.AbandonedStamp;
        if (batch.CleanOfAbandoned == stamp)
            return true;
        batch.CleanOfAbandoned = stamp;
        bool hasAbandoned = false;
        foreach (ref readonly BatchEntry entry in batch.Entries.AsSpan(0, batch.Count))
            hasAbandoned |= entry.Operation is not { IsOver: false };
        if (!hasAbandoned)
            return true;
        (int operations, long bytes) = batch.DropAbandoned();
        state.Dispatcher.Admission.ReleaseLater(operations, bytes);
        return batch.Count > 0;
    }

    private Attempt CreateAttempt(Batch batch)
    {
        long now = state.Dispatcher.Clock.NowMs;
        batch.Repeats = _epoch.IsRepetition(batch);
        _epoch.OnSending(batch);
        if (batch.Settings.IsBulk)
            batch.RefreshDeadlines();
        if (batch.HasWrites)
            _latestWrites = Math.Max(_latestWrites, batch.LastOperation);

        // Reads that nothing can have overtaken are sent as new ones, because a shard that has evicted sessions could reject their retry.
        bool needsSession = batch.HasLookups || _latestWrites >= batch.FirstOperation;
        int timeoutMs = (int)Math.Clamp(batch.LatestDeadlineMs - now, 1, int.MaxValue);
        batch.Address(_epoch.Current, _window.Low, unresolved.SettledBelow(), timeoutMs, needsSession);
        batch.NeedsSend = false;
        batch.AttemptsOut++;
        batch.Users++;
        batch.Sends++;
        batch.LastSentMs = now;
        Attempt attempt = batch.SpareAttempt ?? new Attempt();
        batch.SpareAttempt = null;
        attempt.Prepare(pipeline, batch, state.Shard, _epoch.Current);
        if (attempt.Span is not null && state.Dispatcher.Router.FindSilo(state.Shard) is { } silo)
            attempt.NoteSilo(silo);
        return attempt;
    }
}
