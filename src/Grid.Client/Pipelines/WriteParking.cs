using Grid.Client.Operations;
using Grid.Formats.Binary;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>
/// Parks writes that were rejected because too few copies are in sync, and retries them until their deadline. They are known not to have
/// been applied.
/// </summary>
/// <remarks>
/// A later operation that conflicts with a parked one is parked too, and all others continue. Two kinds of write cannot be held back: one
/// that has been sent, and one that needs no replicas. Unless the shard rejects it as well, the parked operations before it fail.
/// The pipeline's lock guards all state.
/// </remarks>
internal sealed class WriteParking(PipelineState state, UnresolvedCommands unresolved)
{
    private readonly ParkedOperations _parked = new();
    private long _retryAtMs;
    private int _retries;

    public bool IsEmpty => _parked.IsEmpty;

    /// <inheritdoc cref="ParkedOperations.Blocks"/>
    public bool Blocks(in Footprint operation) => !IsEmpty && _parked.Blocks(operation);

    /// <summary>Shortens the next delay again, because a write that needs replicas was accepted.</summary>
    public void ResetBackoff() => _retries = 0;

    /// <summary>Parks the rejected writes of an answered batch, and the operations that they block. The batch is still in the window.</summary>
    public void ParkRejected(Batch batch, ReadOnlySpan<byte> reply)
    {
        KeyOrderTracker effects = FindLaterEffects(batch);
        SpanReader results = new(reply[ReplyHeader.Length..]);
        OperationReader operations = new(batch.Request.Span, batch.Count);
        for (int i = 0; operations.TryRead(out Operation data); i++)
        {
            if (OperationResult.Read(ref results).Status != OperationStatus.NotEnoughReplicas)
            {
                ParkIfBlocked(batch, i, data, isSent: true);
                continue;
            }

            _parked.RemoveOvertaker(data.Number);
            if (batch.Entries[i] is ({ IsOver: false } operation, int index) && effects.HasLater(Footprint.Of(data)))
            {
                state.Fail(operation, index, PipelineErrors.TooFewReplicas(operation, state.Shard, isOvertaken: true));
                batch.Withdraw(i);
            }
            else
            {
                Park(batch, i, data);
            }
        }

        foreach (Batch sent in state.Window.After(batch))
            ParkBlocked(sent, isSent: true);
        for (Batch? queued = state.Queue.Head; queued is not null; queued = queued.Next)
            ParkBlocked(queued, isSent: queued.MayBeApplied);

        if (!_parked.IsEmpty && _retryAtMs == 0)
            _retryAtMs = state.Dispatcher.Clock.NowMs + Math.Max(state.Settings.RetryDelayMs(_retries++), 1);
    }

    /// <summary>Orders a new operation after the parked ones. Returns true if it was parked.</summary>
    public bool TryPark(PendingOperation operation, int index, in Operation data)
    {
        Footprint footprint = Footprint.Of(data, operation.Keyspace, state.Queue.NextOperation);
        if (!_parked.Blocks(footprint))
            return false;
        if (footprint.IsWrite && operation.Settings.Durability == Durability.Primary)
        {
            MakeWayFor(footprint);
            return false;
        }

        state.Queue.ReserveNumbers(1);
        _parked.Add(operation, index, data, footprint);
        return true;
    }

    /// <summary>Fails the parked operations that have timed out, and retries the rest after the backoff delay.</summary>
    public void Tick(long now)
    {
        if (now >= _parked.EarliestDeadlineMs)
        {
            foreach (ParkedOperation late in _parked.Take(parked => parked.Operation.DeadlineMs <= now))
            {
                GridException error = late.Footprint.IsWrite
                    ? PipelineErrors.TooFewReplicas(late.Operation, state.Shard, isOvertaken: false)
                    : PipelineErrors.WaitedForWrite(late.Operation, state.Shard);
                FailParked(late, error);
            }
        }

        // An overtaker that is still in flight is likely to be rejected too.
        if (now >= _retryAtMs && _parked.LastOvertaker < unresolved.SettledBelow())
            RetryAll();
    }

    /// <summary>Requeues the parked operations with new numbers, and fails those that were overtaken.</summary>
    public void RetryAll()
    {
        _retryAtMs = 0;
        KeyOrderTracker overtakers = _parked.Overtakers();
        foreach (ParkedOperation parked in _parked.Take(static _ => true))
            Unpark(parked, !overtakers.HasLater(parked.Footprint));
    }

    /// <summary>Finds the operations after a batch that were answered already, or that do not wait for replicas.</summary>
    private KeyOrderTracker FindLaterEffects(Batch batch)
    {
        KeyOrderTracker effects = new();
        foreach (Batch sent in state.Window.After(batch))
        {
            if (sent.IsAnswered)
                effects.Add(sent);
            else
                AddUnreplicatedWrites(effects, sent);
        }

        for (Batch? queued = state.Queue.Head; queued is not null; queued = queued.Next)
            AddUnreplicatedWrites(effects, queued);
        return effects;
    }

    private static void AddUnreplicatedWrites(KeyOrderTracker effects, Batch batch)
    {
        if (batch.Count == 0 || batch.Settings.Durability != Durability.Primary)
            return;
        for (OperationReader operations = new(batch.Request.Span, batch.Count); operations.TryRead(out Operation data);)
        {
            if (Footprint.Of(data) is { IsWrite: true } write)
                effects.Add(write);
        }
    }

    private void ParkBlocked(Batch batch, bool isSent)
    {
        if (batch.Count == 0 || _parked.IsEmpty)
            return;
        OperationReader operations = new(batch.Request.Span, batch.Count);
        for (int i = 0; operations.TryRead(out Operation data); i++)
            ParkIfBlocked(batch, i, data, isSent);
    }

    /// <summary>Parks a blocked operation, or records it as an overtaker. A read can be parked until its result is delivered.</summary>
    private void ParkIfBlocked(Batch batch, int position, in Operation data, bool isSent)
    {
        Footprint footprint = Footprint.Of(data);
        if (batch.Entries[position].IsWithdrawn || !_parked.Blocks(footprint))
            return;
        if (footprint.IsWrite && (isSent || batch.Settings.Durability == Durability.Primary || data.Flags.HasFlag(OperationFlags.OnlyLookUp)))
            _parked.AddOvertaker(footprint);
        else if (!batch.IsDone)
            Park(batch, position, data);
    }

    /// <summary>Withdraws an operation from its batch, and parks it if its call is still waiting.</summary>
    private void Park(Batch batch, int position, in Operation data)
    {
        if (batch.Entries[position] is ({ IsOver: false } operation, int index))
        {
            _parked.Add(operation, index, data, Footprint.Of(data));
            state.Dispatcher.Capacity.Add(1, Batch.SizeOf(data));
        }

        batch.Withdraw(position);
    }

    /// <summary>Fails the parked operations that a new write overtakes. A read of one key then waits for nothing, and runs first.</summary>
    private void MakeWayFor(in Footprint write)
    {
        KeyOrderTracker later = new(), overtakers = _parked.Overtakers();
        later.Add(write);
        foreach (ParkedOperation parked in _parked.Take(parked => later.HasLater(parked.Footprint)))
            Unpark(parked, parked.Footprint is { IsWrite: false, Scope: OperationScope.Key } && !overtakers.HasLater(parked.Footprint));
    }

    private void Unpark(in ParkedOperation parked, bool isInOrder)
    {
        if (isInOrder && !parked.Operation.IsOver)
        {
            state.Queue.Add(parked.Operation, parked.Index, parked.Data);
            parked.Request.Release();
            return;
        }

        GridException error = parked.Footprint.IsWrite
            ? PipelineErrors.TooFewReplicas(parked.Operation, state.Shard, isOvertaken: true)
            : PipelineErrors.OvertakenWhileWaiting(parked.Operation, state.Shard);
        FailParked(parked, error);
    }

    private void FailParked(in ParkedOperation parked, GridException error)
    {
        state.Fail(parked.Operation, parked.Index, error);
        state.Dispatcher.Admission.ReleaseLater(1, Batch.SizeOf(parked.Data));
        parked.Request.Release();
    }
}
