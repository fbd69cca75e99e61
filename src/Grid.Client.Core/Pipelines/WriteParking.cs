using System.Text;
using Grid.Client.Operations;
using Grid.Formats.Binary;
using Grid.Formats.Operations;
using Grid.Formats.Ordering;

namespace Grid.Client.Pipelines;

/// <summary>
/// Parks writes that were rejected because too few copies are in sync, and operations that the shard has deferred, for example while it
/// loads their keys. It retries them until their deadline. They are known not to have been applied.
/// </summary>
/// <remarks>
/// A later operation that conflicts with a parked one is parked too, and all others continue. Two kinds of write cannot be held back: one
/// that has been sent, and one that needs no replicas. Unless the shard rejects it as well, the parked operations before it fail.
/// The pipeline's lock guards all state.
/// </remarks>
/// <param name="state">The pipeline's state.</param>
/// <param name="unresolved">The pipeline's unresolved commands.</param>
/// <param name="onTimer">Calls <see cref="OnTimer"/> under the lock.</param>
internal sealed class WriteParking(PipelineState state, UnresolvedCommands unresolved, Action onTimer)
{
    private const int MaxDeferralMs = 30;

    /// <summary>Sending this many operations again is worth another millisecond of delay.</summary>
    private const int OperationsPerMs = 32;

    private readonly ParkedOperations _parked = new();
    private long _retryAtMs;
    private int _retries;

    /// <summary>
    /// The shard's reason for the first deferral since the last retry, or null if there was none or a write lacks replicas.
    /// </summary>
    private string? _deferral;
    private bool _lacksReplicas;

    /// <summary>Retries deferred operations sooner than a tick would. It is null while none waits.</summary>
    private ITimer? _timer;
    private long _timerMs;
    private bool _hasTimerElapsed;

    /// <summary>The latest batch with a deferral before the timer elapsed.</summary>
    private (long Epoch, long Number) _deferredIn;

    public bool IsEmpty => _parked.IsEmpty;

    /// <summary>Returns whether a new operation must follow a parked one.</summary>
    public bool Blocks(in Footprint operation) => !IsEmpty && _parked.Blocks(operation, state.Queue.NextOperation);

    /// <summary>Returns true, once, if operations were deferred and none is parked any longer.</summary>
    public bool TryEndDeferrals()
    {
        if (_deferral is null || !IsEmpty)
            return false;
        _deferral = null;
        return true;
    }

    /// <summary>Shortens the next delay again, because a write that needs replicas was accepted.</summary>
    public void ResetBackoff() => _retries = 0;

    /// <summary>
    /// Parks the rejected writes of an answered batch, and the operations that they block. The batch is still in the window.
    /// </summary>
    public void ParkRejected(Batch batch, ReadOnlySpan<byte> reply)
    {
        long retryMs = NoteReasons(batch.Count, reply);
        FootprintSet effects = FindLaterEffects(batch);
        SpanReader results = new(reply[ReplyHeader.Length..]);
        OperationReader operations = new(batch.Request.Span, batch.Count);
        for (int i = 0; operations.TryRead(out Operation data); i++)
        {
            if (OperationResult.Read(ref results).Status != OperationStatus.NotEnoughReplicas)
            {
                ParkIfBlocked(batch, i, data, isSent: true);
                continue;
            }

            // The shard also rejects the operations that may have to follow this one, until a batch acknowledges all those rejections.
            // If it orders more operations than this client holds back, a steady load would never let that happen.
            if (_lacksReplicas || data.Scope != OperationScope.Key || batch.ContextAt(i) is not null)
                state.Window.Drain();
            _parked.RemoveOvertaker(data.Number);
            if (batch.Entries[i] is ({ IsOver: false } operation, int index) && effects.HasLater(batch.FootprintAt(i, data), data.Number))
            {
                state.Fail(operation, index, Overtaken(operation));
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

        if (!_parked.IsEmpty && _deferral is not null)
            StartTimer(batch, Math.Clamp(Math.Max(retryMs, _parked.Count / OperationsPerMs), 1, MaxDeferralMs));
        else if (!_parked.IsEmpty && _retryAtMs == 0)
            _retryAtMs = state.Dispatcher.Clock.NowMs + state.Settings.Backoff.GetDelayMs(++_retries);
    }

    /// <summary>Orders a new operation after the parked ones. Returns true if it was parked.</summary>
    public bool TryPark(PendingOperation operation, int index, in Operation data)
    {
        Footprint footprint = OrderContext.FootprintOf(operation, data);
        long number = state.Queue.NextOperation;
        if (!Blocks(footprint))
            return false;
        if (data.IsWrite && MustNotWait(operation.Settings))
        {
            MakeWayFor(footprint, number);
            return false;
        }

        state.Queue.ReserveNumbers(1);
        _parked.Add(operation, index, data, footprint, number);
        return true;
    }

    /// <summary>Fails the parked operations that have timed out, and retries the rest after the backoff delay.</summary>
    public void Tick(long now)
    {
        if (now >= _parked.EarliestDeadlineMs)
        {
            foreach (ParkedOperation late in _parked.Take(parked => parked.Operation.DeadlineMs <= now))
            {
                GridException error = _deferral is not null
                    ? PipelineErrors.Deferred(late.Operation, state.Shard, _deferral, hasTimedOut: true)
                    : late.Operation.IsWrite ? PipelineErrors.TooFewReplicas(late.Operation, state.Shard, isOvertaken: false)
                    : PipelineErrors.WaitedForWrite(late.Operation, state.Shard);
                FailParked(late, error);
            }
        }

        // An overtaker that is still in flight is likely to be rejected too.
        if (_deferral is not null)
            RetryDeferredIfDue();
        else if (now >= _retryAtMs && _parked.LastOvertaker < unresolved.SettledBelow())
            RetryAll();
    }

    public void OnTimer()
    {
        StopTimer();
        _hasTimerElapsed = !IsEmpty;
        RetryDeferredIfDue();
    }

    /// <summary>
    /// Retries the deferred operations once their batches have left the window. Until then, the shard would defer them again.
    /// </summary>
    public void RetryDeferredIfDue()
    {
        if (!_hasTimerElapsed || _deferral is null || (_deferredIn.Epoch == state.Epoch.Current && state.Window.Low <= _deferredIn.Number))
            return;
        if (_parked.LastOvertaker < unresolved.SettledBelow())
            RetryAll();
    }

    /// <summary>Requeues the parked operations with new numbers, and fails those that were overtaken.</summary>
    public void RetryAll()
    {
        _retryAtMs = 0;
        _hasTimerElapsed = false;
        StopTimer();
        FootprintSet overtakers = _parked.Overtakers();
        foreach (ParkedOperation parked in _parked.Take(static _ => true))
            Unpark(parked, !parked.MustPrecede(overtakers));
    }

    /// <summary>Records why a reply's operations were rejected, and returns the shortest delay that its deferrals suggest.</summary>
    private long NoteReasons(int count, ReadOnlySpan<byte> reply)
    {
        if (IsEmpty)
        {
            _deferral = null;
            _lacksReplicas = false;
            _hasTimerElapsed = false;
        }

        long retryMs = MaxDeferralMs;
        for (SpanReader results = new(reply[ReplyHeader.Length..]); count > 0; count--)
        {
            if (OperationResult.Read(ref results) is not { Status: OperationStatus.NotEnoughReplicas } rejection)
                continue;
            _lacksReplicas |= !rejection.HasValue;
            _deferral = _lacksReplicas ? null : _deferral ?? Encoding.UTF8.GetString(rejection.Value);
            retryMs = Math.Min(retryMs, rejection.Number);
        }

        return retryMs;
    }

    /// <summary>
    /// Returns whether a write must go ahead of the parked operations, because it needs none of the replicas that they wait for.
    /// </summary>
    private bool MustNotWait(in CallSettings write) => write.Durability == Durability.Primary && _deferral is null;

    private GridException Overtaken(PendingOperation operation) =>
        _deferral is not null ? PipelineErrors.Deferred(operation, state.Shard, _deferral, hasTimedOut: false)
        : operation.IsWrite ? PipelineErrors.TooFewReplicas(operation, state.Shard, isOvertaken: true)
        : PipelineErrors.OvertakenWhileWaiting(operation, state.Shard);

    /// <summary>A running timer is replaced only by a much shorter one, so that a slow key does not delay the others.</summary>
    private void StartTimer(Batch batch, long delayMs)
    {
        if (_hasTimerElapsed)
            return;
        if (_deferredIn.Epoch != state.Epoch.Current || _deferredIn.Number < batch.Number)
            _deferredIn = (state.Epoch.Current, batch.Number);
        if (_timer is not null && 4 * delayMs > _timerMs)
            return;
        StopTimer();
        _timerMs = delayMs;
        using AsyncFlowControl flow = ExecutionContext.SuppressFlow();
        _timer = state.Dispatcher.Clock.Time.CreateTimer(
            static elapsed => ((Action)elapsed!)(), onTimer, TimeSpan.FromMilliseconds(delayMs), Timeout.InfiniteTimeSpan);
    }

    private void StopTimer()
    {
        _timer?.Dispose();
        _timer = null;
    }

    /// <summary>Finds the operations after a batch that were answered already, or that do not wait for replicas.</summary>
    private FootprintSet FindLaterEffects(Batch batch)
    {
        FootprintSet effects = new();
        foreach (Batch sent in state.Window.After(batch))
        {
            if (sent.IsAnswered)
                sent.AddTo(effects);
            else
                AddUnreplicatedWrites(effects, sent);
        }

        for (Batch? queued = state.Queue.Head; queued is not null; queued = queued.Next)
            AddUnreplicatedWrites(effects, queued);
        return effects;
    }

    private void AddUnreplicatedWrites(FootprintSet effects, Batch batch)
    {
        if (MustNotWait(batch.Settings))
            batch.AddTo(effects, onlyWrites: true);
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
        Footprint footprint = batch.FootprintAt(position, data);
        if (batch.Entries[position].IsWithdrawn || !_parked.Blocks(footprint, data.Number))
            return;
        bool isLookup = data.Flags.HasFlag(OperationFlags.OnlyLookUp);
        if (data.IsWrite && (isSent || MustNotWait(batch.Settings) || isLookup))
            _parked.AddOvertaker(footprint, data.Number);
        else if (!batch.IsDone && !isLookup)
            Park(batch, position, data);
    }

    /// <summary>Withdraws an operation from its batch, and parks it if its call is still waiting.</summary>
    private void Park(Batch batch, int position, in Operation data)
    {
        if (batch.Entries[position] is ({ IsOver: false } operation, int index))
        {
            _parked.Add(operation, index, data, batch.FootprintAt(position, data), data.Number);
            state.Dispatcher.Capacity.Add(1, Batch.SizeOf(data));
        }

        batch.Withdraw(position);
    }

    /// <summary>Fails the parked operations that a new write overtakes. A read of one key then waits for nothing, and runs first.</summary>
    private void MakeWayFor(in Footprint write, long number)
    {
        FootprintSet later = new(), overtakers = _parked.Overtakers();
        later.Add(write, number);
        foreach (ParkedOperation parked in _parked.Take(parked => parked.MustPrecede(later)))
            Unpark(parked, parked.Data is { IsWrite: false, Scope: OperationScope.Key } && !parked.MustPrecede(overtakers));
    }

    private void Unpark(in ParkedOperation parked, bool isInOrder)
    {
        if (isInOrder && !parked.Operation.IsOver)
        {
            state.Queue.Add(parked.Operation, parked.Index, parked.Data);
            parked.Request.Release();
            return;
        }

        FailParked(parked, Overtaken(parked.Operation));
    }

    private void FailParked(in ParkedOperation parked, GridException error)
    {
        state.Fail(parked.Operation, parked.Index, error);
        state.Dispatcher.Admission.ReleaseLater(1, Batch.SizeOf(parked.Data));
        parked.Request.Release();
    }
}
