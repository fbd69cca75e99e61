using Grid.Client.Operations;
using Grid.Formats.Operations;
using Grid.Transport;

namespace Grid.Client.Pipelines;

/// <summary>
/// Sends one client's operations to one shard. Preserves their order, batches them, and ensures that each answered operation takes effect
/// exactly once.
/// </summary>
/// <remarks>
/// <para>
/// Operations join the <see cref="SendQueue"/>, and the <see cref="BatchSender"/> moves its batches to the <see cref="SendWindow"/>, which
/// numbers them. The shard applies batches in number order, each at most once, however they are reordered or duplicated. A rejected or
/// unanswered batch is therefore resent under the same number (<see cref="ReplyHandler"/>, <see cref="OverdueBatches"/>). When the epoch
/// changes or the shard has passed a number, all unanswered batches get new numbers in their original order (<see cref="Renumbering"/>).
/// </para>
/// <para>
/// Operations also have numbers, which they keep across batches. The shard and its later primaries remember the operations that took
/// effect. An operation with an unknown outcome is resent and marked as a repeat, and the shard returns the original result or executes it
/// now. To preserve the order on each key, the shard does not execute it if a later operation of this client that shares a key took effect,
/// and the client requests only a lookup if a later one that conflicts with it (<see cref="Formats.Ordering.Footprint"/>) was answered.
/// The shard therefore also records the result of an operation without effect before a write overtakes it.
/// </para>
/// <para>
/// This class owns the lock that guards all those parts, and everything that must happen outside it: sending, and running the caller's
/// code. <see cref="Tick"/> drives all timeouts.
/// </para>
/// </remarks>
internal sealed partial class ShardPipeline : IThreadPoolWorkItem
{
    /// <summary>The number of ticks after which a small batch is sent without waiting for the previous reply.</summary>
    private const int MaxTicksQueued = 2;

    private readonly Lock _lock = new();
    private readonly OperationDispatcher _dispatcher;
    private readonly PipelineState _state;
    private readonly BatchSender _sender;
    private readonly ReplyHandler _replies;
    private readonly UnresolvedCommands _unresolved;
    private readonly WriteParking _parking;
    private readonly BatchTimeouts _timeouts;
    private readonly OverdueBatches _overdue;
    private readonly EarlierOperations _earlier;
    private readonly ShardSet _shards;
    private readonly CrossShardOrder _crossShard;
    private PipelineGate _gate;
    private Phase _phase;
    private bool _isPumping;

    public ShardPipeline(OperationDispatcher dispatcher, BatchAddress address, ReadGates gates, ShardSet shards, int slot)
    {
        _dispatcher = dispatcher;
        _shards = shards;
        _crossShard = shards.CrossShard;
        Slot = slot;
        _gate = new PipelineGate(gates, address.Shard);
        _state = new PipelineState(dispatcher, address);
        _unresolved = new UnresolvedCommands(this, _state);
        _sender = new BatchSender(this, _state, _unresolved);
        _parking = new WriteParking(_state, _unresolved, RetryDeferred);
        BulkProgress bulk = new(_state);
        _overdue = new OverdueBatches(this, _state, bulk);
        _replies = new ReplyHandler(_state, _parking, _unresolved, bulk, expectsStores: slot >= shards.Count);
        _timeouts = new BatchTimeouts(_state, _unresolved);
        _earlier = new EarlierOperations(_state, _parking);
    }

    private enum Phase : byte
    {
        Active,

        /// <summary>The shard count has changed. The pipeline accepts operations, but sends nothing.</summary>
        Retiring,

        /// <summary>The operations have moved to other pipelines.</summary>
        Retired,
    }

    public int Shard => _state.Shard;

    /// <summary>The pipeline's number among those of all sessions.</summary>
    public int Slot { get; }

    public OutstandingKeys Keys { get; } = new();

    /// <inheritdoc cref="SendWindow.HasAbandonedWrite"/>
    public bool HasAbandonedWrite
    {
        get
        {
            lock (_lock)
                return _state.Window.HasAbandonedWrite;
        }
    }

    /// <summary>Whether a write that was enqueued so far can still take effect. A read that bypasses the pipeline could overtake it.</summary>
    public bool HasUnsettledWrites
    {
        get
        {
            lock (_lock)
            {
                bool hasWrites = _phase != Phase.Active || _crossShard.Involves(Slot) || !_parking.IsEmpty || _state.Window.HasUnsettledWrites;
                for (Batch? queued = _state.Queue.Head; queued is not null && !hasWrites; queued = queued.Next)
                    hasWrites = queued.HasWrites;
                return hasWrites;
            }
        }
    }

    private bool MaySend => _phase == Phase.Active && !_gate.AwaitsReads;

    /// <summary>Returns the pipeline that carries a keyspace's operations to this shard.</summary>
    public ShardPipeline For(string keyspace) => _shards.SessionOf(keyspace).Pipelines[Shard];

    /// <summary>Appends an admitted operation to the pipeline for its keyspace, unless <see cref="CrossShardOrder"/> takes it.</summary>
    public void Start(PendingOperation operation, int index, in Operation data)
    {
        ShardPipeline own = For(operation.Keyspace);
        if (!_crossShard.TryTake(own.Slot, operation, index, data))
            own.Enqueue(operation, index, data);
    }

    /// <summary>Appends an operation to the pipeline. A caller that holds a lock must not let it run inline.</summary>
    public void Enqueue(PendingOperation operation, int index, in Operation data, bool mayRunInline = true)
    {
        bool isLarge = Batch.SizeOf(data) >= _dispatcher.Settings.LargeOperationBytes;
        Batch? single = isLarge ? _state.Pool.CreateSingle(operation, index, data) : null;
        bool pump, isRetired;
        lock (_lock)
        {
            isRetired = _phase == Phase.Retired;
            _gate.Close(_state.Queue);
            Track(operation, data, _state.Queue.NextOperation);
            if (isRetired || (!_parking.IsEmpty && _parking.TryPark(operation, index, data)))
                single?.Close();
            else if (single is null)
                _state.Queue.Add(operation, index, data);
            else
                _state.Queue.AddSingle(single);
            pump = EndStep();
        }

        if (isRetired)
            _dispatcher.Cluster.Redirect(operation, index, data);
        AfterEnqueue(operation, data.Scope, pump, mayRunInline);
    }

    /// <summary>Appends some operations of a call, none of which is large, in the order of <paramref name="indexes"/>.</summary>
    public void Enqueue(PendingOperation operation, in KeyOperations keys, scoped ReadOnlySpan<int> indexes)
    {
        Operation data = keys.Template;
        bool pump, isAdded;
        lock (_lock)
        {
            SendQueue queue = _state.Queue;
            _gate.Close(queue);
            isAdded = _phase != Phase.Retired && _parking.IsEmpty;
            foreach (int index in isAdded ? indexes : [])
            {
                data.Key = keys.KeyAt(index);
                data.Value = keys.ValueAt(index);
                Track(operation, data, queue.NextOperation);
                queue.Add(operation, index, data);
            }

            pump = EndStep();
        }

        AfterEnqueue(operation, data.Scope, pump);

        // The pipeline has parked operations or is retired, so each operation needs its own decision.
        foreach (int index in isAdded ? [] : indexes)
            Enqueue(operation, index, data with { Key = keys.KeyAt(index), Value = keys.ValueAt(index) });
    }

    /// <summary>Queues a lookup under the number of its command. Returns false if the pipeline is retired.</summary>
    public bool TryEnqueueLookup(PendingOperation lookup, in Operation data)
    {
        bool pump;
        lock (_lock)
        {
            if (_phase == Phase.Retired)
                return false;
            _gate.Close(_state.Queue);
            Batch? batch = null;
            _state.CopyTo(ref batch, lookup, 0, data);
            _state.Requeue(batch, repeats: true, mayBeApplied: true);
            pump = EndStep();
        }

        AfterEnqueue(lookup, data.Scope, pump);
        return true;
    }

    /// <summary>Returns whether a call on several shards must wait for operations here. <see cref="CrossShardOrder.Wake"/> follows.</summary>
    /// <param name="keys">The call's keys on this shard.</param>
    /// <param name="closesGate">Whether the direct reads in flight may be earlier than the call.</param>
    /// <param name="needsProbe">Whether only the reply to a new operation can end the wait.</param>
    public bool HasEarlier(ReadOnlySpan<ShardFootprint> keys, bool closesGate, out bool needsProbe)
    {
        lock (_lock)
        {
            if (closesGate && _gate.HasReads)
                _gate.Close(_state.Queue);
            needsProbe = _state.Window.HasAbandonedWrite && !_state.HasBatches;
            if (_earlier.Conflict(keys, _gate.AwaitsReads))
                return true;
            OpenGateIfIdle();
            return false;
        }
    }

    /// <inheritdoc cref="UnresolvedCommands.Settle"/>
    public void Settle(long operation)
    {
        lock (_lock)
            _unresolved.Settle(operation);
    }

    /// <summary>Queues a direct read that got no result ahead of the operations that started after it. It keeps its reserved capacity.</summary>
    public void TakeBack(PendingOperation operation, int index, in Operation data)
    {
        lock (_lock)
        {
            _gate.Close(_state.Queue);
            long number = _gate.TakeBack();
            Track(operation, data, number);
            _state.Queue.Insert(operation, index, data, number);
        }

        if (_dispatcher.IsClosed)
            Close();
    }

    /// <summary>Starts sending, because the direct reads that were in flight when the gate closed have ended.</summary>
    public void OnDirectReadsEnded()
    {
        bool pump;
        lock (_lock)
        {
            _gate.OnReadsEnded();
            SettleKeys();
            pump = EndStep();
        }

        QueuePumpIf(pump);
    }

    /// <summary>Runs the timed work. Called every <see cref="PipelineSettings.TickMs"/>.</summary>
    public void Tick(long now)
    {
        bool pump;
        lock (_lock)
        {
            OpenGateIfIdle();
            SettleKeys();
            if (!_state.HasBatches && _parking.IsEmpty)
                return;
            if (!_parking.IsEmpty)
                _parking.Tick(now);
            _timeouts.Expire(now);
            _overdue.Tick(now);
            if (_state.Epoch.IsRenumbering)
                Renumbering.TryComplete(_state, now);
            _state.Retry.Tick(now);
            if (_state.Queue.Head is { } head && ++head.TicksWaited >= MaxTicksQueued && !_state.Retry.IsProbing)
                head.IsSealed = true;
            pump = EndStep();
        }

        QueuePumpIf(pump);
    }

    /// <summary>Sets the routing version of later operations.</summary>
    public void UseRouting(long version)
    {
        lock (_lock)
        {
            _state.Pool.Address = _state.Pool.Address with { RoutingVersion = version };
            _state.Queue.Seal();
        }
    }

    /// <summary>Stops sending, because the shard count has changed. The pipeline still accepts operations.</summary>
    public void BeginRetiring()
    {
        lock (_lock)
        {
            if (_phase == Phase.Active)
                _phase = Phase.Retiring;
            _gate.Close(_state.Queue);
        }
    }

    /// <summary>Returns whether every attempt and direct read in flight has completed or timed out.</summary>
    public bool IsSettled(long now)
    {
        lock (_lock)
            return !_gate.AwaitsReads && !_state.Window.HasAttemptAfter(now - _dispatcher.Settings.ResendAfterMs);
    }

    /// <summary>Moves the pending operations to the new pipelines. Returns the calls that failed, which the caller must complete.</summary>
    public CompletionRun? Retire(ShardSet next)
    {
        lock (_lock)
        {
            _phase = Phase.Retired;
            Retirement.MoveAll(_state, _parking, next);
            return _state.TakeFailed();
        }
    }

    /// <summary>Fails all pending operations at client shutdown.</summary>
    public void Close()
    {
        lock (_lock)
        {
            _state.Retry.Trouble ??= Trouble.ShuttingDown;
            _parking.Tick(BatchTimeouts.Closing);
            _timeouts.Expire(BatchTimeouts.Closing);
            _state.TakeFailed()?.StartElsewhere();
        }
    }

    void IThreadPoolWorkItem.Execute()
    {
        for (bool hasMore = true; hasMore;)
            TakeAttempt(out hasMore)?.Start(_dispatcher.Router, _dispatcher.Meter, Shard, inline: false);
    }

    private void AfterEnqueue(PendingOperation operation, OperationScope scope, bool pump, bool mayRunInline = true)
    {
        IContinuations? answered = pump && mayRunInline && _dispatcher.SendsInline(operation, scope, Shard)
            ? TakeAttempt(out pump)?.Start(_dispatcher.Router, _dispatcher.Meter, Shard, inline: true)
            : null;
        QueuePumpIf(pump);
        ((CompletionRun?)answered)?.StartFrom(operation);

        // The client may have been disposed since the call began, and nothing else would fail the call.
        if (_dispatcher.IsClosed)
            Close();
    }

    /// <summary>Takes the next attempt for the thread that pumps. That thread must continue if <paramref name="hasMore"/> is true.</summary>
    private Attempt? TakeAttempt(out bool hasMore)
    {
        lock (_lock)
        {
            Attempt? attempt = MaySend ? _sender.NextAttempt() : null;
            _isPumping = false;
            hasMore = EndStep();
            return attempt;
        }
    }
}
