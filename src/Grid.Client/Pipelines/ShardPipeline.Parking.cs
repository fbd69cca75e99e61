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
/// </remarks>
internal partial class ShardPipeline
{
    private readonly ParkedOperations _parked = new();
    private long _parkedUntilMs;
    private int _parkedRetries;

    /// <summary>Parks the rejected writes of an answered batch, and the operations that they block. The batch is still in the window.</summary>
    private void ParkRejected(Batch batch, ReadOnlySpan<byte> reply, ref CompletionRun? over)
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
                Fail(operation, index, PipelineErrors.TooFewReplicas(operation, _shard, isOvertaken: true), ref over);
                batch.Withdraw(i);
            }
            else
            {
                Park(batch, i, data);
            }
        }

        for (long n = batch.Number + 1; n < _next; n++)
            ParkBlocked(_window[n % _window.Length]!, isSent: true);
        for (Batch? queued = _head; queued is not null; queued = queued.Next)
            ParkBlocked(queued, isSent: queued.MayBeApplied);

        if (_parked.IsEmpty || _parkedUntilMs != 0)
            return;
        long pause = Math.Min((long)_settings.RetryDelayMinMs << Math.Min(_parkedRetries++, 20), _settings.RetryDelayMaxMs);
        _parkedUntilMs = _dispatcher.Clock.NowMs + Math.Max(pause, 1);
    }

    /// <summary>Finds the operations after a batch that were answered already, or that do not wait for replicas.</summary>
    private KeyOrderTracker FindLaterEffects(Batch batch)
    {
        KeyOrderTracker effects = new();
        for (long n = batch.Number + 1; n < _next; n++)
        {
            if (_window[n % _window.Length] is { IsAnswered: true } answered)
                effects.Add(answered);
            else
                AddUnreplicatedWrites(effects, _window[n % _window.Length]!);
        }

        for (Batch? queued = _head; queued is not null; queued = queued.Next)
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
            _dispatcher.ReserveMore(1, Batch.SizeOf(data));
        }

        batch.Withdraw(position);
    }

    /// <summary>Orders a new operation after the parked ones. Returns true if it was parked.</summary>
    private bool JoinsParked(PendingOperation operation, int index, in Operation data, ref CompletionRun? over)
    {
        Footprint footprint = Footprint.Of(data, operation.Keyspace, _nextOperation);
        if (!_parked.Blocks(footprint))
            return false;
        if (footprint.IsWrite && operation.Settings.Durability == Durability.Primary)
        {
            MakeWayFor(footprint, ref over);
            return false;
        }

        _nextOperation++;
        _parked.Add(operation, index, data, footprint);
        return true;
    }

    /// <summary>Fails the parked operations that a new write overtakes. A read of one key then waits for nothing, and runs first.</summary>
    private void MakeWayFor(in Footprint write, ref CompletionRun? over)
    {
        KeyOrderTracker later = new(), overtakers = _parked.Overtakers();
        later.Add(write);
        foreach (ParkedOperation parked in _parked.Take(parked => later.HasLater(parked.Footprint)))
            Unpark(parked, parked.Footprint is { IsWrite: false, Scope: OperationScope.Key } && !overtakers.HasLater(parked.Footprint), ref over);
    }

    /// <summary>Fails the parked operations that have timed out, and retries the rest after the backoff delay.</summary>
    private void TickParked(long now, ref CompletionRun? over)
    {
        if (now >= _parked.EarliestDeadlineMs)
        {
            foreach (ParkedOperation late in _parked.Take(parked => parked.Operation.DeadlineMs <= now))
            {
                GridException error = late.Footprint.IsWrite
                    ? PipelineErrors.TooFewReplicas(late.Operation, _shard, isOvertaken: false)
                    : PipelineErrors.WaitedForWrite(late.Operation, _shard);
                FailParked(late, error, ref over);
            }
        }

        // An overtaker that is still in flight is likely to be rejected too.
        if (now >= _parkedUntilMs && _parked.LastOvertaker < SettledBelow())
            RetryParked(ref over);
    }

    /// <summary>Requeues the parked operations with new numbers, and fails those that were overtaken.</summary>
    private void RetryParked(ref CompletionRun? over)
    {
        _parkedUntilMs = 0;
        KeyOrderTracker overtakers = _parked.Overtakers();
        foreach (ParkedOperation parked in _parked.Take(static _ => true))
            Unpark(parked, !overtakers.HasLater(parked.Footprint), ref over);
    }

    private void Unpark(in ParkedOperation parked, bool isInOrder, ref CompletionRun? over)
    {
        if (isInOrder && !parked.Operation.IsOver)
        {
            AddToOpenBatch(parked.Operation, parked.Index, parked.Data, Batch.SizeOf(parked.Data));
            parked.Request.Release();
            return;
        }

        GridException error = parked.Footprint.IsWrite
            ? PipelineErrors.TooFewReplicas(parked.Operation, _shard, isOvertaken: true)
            : PipelineErrors.OvertakenWhileWaiting(parked.Operation, _shard);
        FailParked(parked, error, ref over);
    }

    private void FailParked(in ParkedOperation parked, GridException error, ref CompletionRun? over)
    {
        Fail(parked.Operation, parked.Index, error, ref over);
        _dispatcher.ReleaseLater(1, Batch.SizeOf(parked.Data));
        parked.Request.Release();
    }
}
