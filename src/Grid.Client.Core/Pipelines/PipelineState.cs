using Grid.Client.Operations;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>The state that the parts of a <see cref="ShardPipeline"/> share, and the steps that change several pieces of it.</summary>
/// <remarks>The pipeline's lock guards all state.</remarks>
internal sealed class PipelineState
{
    private CompletionRun? _failed;

    public PipelineState(OperationDispatcher dispatcher, BatchAddress address)
    {
        Dispatcher = dispatcher;
        Shard = address.Shard;
        Pool = new BatchPool(address, dispatcher.Calls, dispatcher.FreeBatchesOf(Shard), Settings.BatchBytesMax);
        Queue = new SendQueue(Pool, Settings);
        Window = new SendWindow(Pool, Settings.BatchesInFlightMax);
        Retry = new RetryState(Settings);
    }

    public OperationDispatcher Dispatcher { get; }

    public int Shard { get; }

    public PipelineSettings Settings => Dispatcher.Settings;

    public BatchPool Pool { get; }

    public SendQueue Queue { get; }

    public SendWindow Window { get; }

    public ShardEpoch Epoch { get; } = new();

    public RetryState Retry { get; }

    public bool HasBatches => Queue.Head is not null || !Window.IsEmpty;

    /// <summary>The lowest operation number in a pending or queued batch, or the next number if there is none.</summary>
    public long OldestPending
    {
        get
        {
            long oldest = Queue.Head?.FirstOperation ?? Queue.NextOperation;
            foreach (Batch batch in Window.Pending)
                oldest = Math.Min(oldest, batch.FirstOperation);
            return oldest;
        }
    }

    /// <summary>Fails an operation. Its caller resumes when the run from <see cref="TakeFailed"/> is started.</summary>
    public void Fail(PendingOperation operation, int index, Exception error)
    {
        if (operation.Fail(index, error))
            (_failed ??= CompletionRun.Rent(Dispatcher.Work)).Add(operation);
    }

    /// <summary>Returns the calls that have failed in this step, or null.</summary>
    public CompletionRun? TakeFailed()
    {
        CompletionRun? failed = _failed;
        _failed = null;
        return failed;
    }

    /// <summary>Pauses sending after a failure. A pause in progress is not extended.</summary>
    public void Pause(Trouble failureReason)
    {
        (Retry.Trouble, Retry.IsProbing) = (failureReason, true);
        if (Retry.IsPaused)
            return;
        if (Retry.Pauses > 0)
            Dispatcher.Cluster.ScheduleCheck(isSure: false);
        Retry.Pause(Dispatcher.Clock.NowMs, Dispatcher.NextJitter());
    }

    /// <summary>Discards a dequeued batch that was never numbered or whose operations were moved.</summary>
    public void Discard(Batch batch)
    {
        Dispatcher.Admission.ReleaseLater(batch.Count, batch.Bytes);
        Pool.Release(batch);
    }

    /// <summary>Abandons a batch in the window whose calls have all completed.</summary>
    public void Abandon(Batch batch)
    {
        Dispatcher.Admission.ReleaseLater(batch.Count, batch.Bytes);
        batch.IsAbandoned = true;
        Window.MarkDone(batch);

        // Later batches may have been waiting for this batch's reply before being resent.
        Retry.HasResends = true;
    }

    /// <summary>Ends a batch whose operations have moved elsewhere. The window must be cleared next.</summary>
    public void Supersede(Batch batch)
    {
        Dispatcher.Admission.ReleaseLater(batch.Count, batch.Bytes);
        batch.IsDone = true;
    }

    /// <summary>Adds a numbered operation to a batch that will be passed to <see cref="Requeue"/>.</summary>
    public void CopyTo(ref Batch? copy, PendingOperation operation, int index, in Operation data) =>
        (copy ??= Pool.RentSmall(operation.Settings)).Add(operation, index, data);

    /// <summary>Queues a batch of operations that were sent before, in the order of their numbers, and reserves their capacity.</summary>
    public void Requeue(Batch? copy, bool repeats, bool mayBeApplied)
    {
        if (copy is null)
            return;
        (copy.IsSealed, copy.Repeats, copy.MayBeApplied) = (true, repeats, mayBeApplied);
        Dispatcher.Capacity.Add(copy.Count, copy.Bytes);
        Queue.Insert(copy);
    }
}
