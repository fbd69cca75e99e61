using System.Runtime.CompilerServices;
using Grid.Client.Operations;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>
/// Sends one client's operations to one shard. Preserves their order, batches them, and ensures that each answered operation takes effect
/// exactly once.
/// </summary>
/// <remarks>
/// <para>
/// Operations are appended to the open batch at the tail of the queue. While the window holds fewer than
/// <see cref="PipelineSettings.BatchesInFlightMax"/> batches, the pump numbers the head of the queue and sends it. There is no batching
/// timer: operations that arrive while batches are in flight form the next batch.
/// </para>
/// <para>
/// The window holds batches <c>_low</c> to <c>_next - 1</c> of epoch <c>_epoch</c>. A number always identifies the same content, and the
/// shard applies batches in number order, each at most once, however they are reordered or duplicated. A rejected or unanswered batch is
/// therefore resent under the same number. When the epoch changes or the shard has passed a number, all unanswered batches are renumbered
/// in their original order. Every batch below <c>_low</c> was answered or abandoned. Each request carries <c>_low</c>, and the shard
/// applies nothing below it.
/// </para>
/// <para>
/// Operations also have numbers, which they keep across batches. The shard and its later primaries remember the operations that took
/// effect. An operation with an unknown outcome is resent and marked as a repeat, and the shard returns the original result or executes it
/// now. To preserve the order on each key, the shard does not execute it if a later operation of this client that shares a key took effect,
/// and the client requests only a lookup if a later one that conflicts with it (<see cref="KeyOrderTracker"/>) was answered.
/// </para>
/// <para>
/// After a rejection or fault, the pipeline backs off and then sends only the oldest batch. A reply reopens the window. Until the first
/// reply the epoch is unknown (0) and only one batch is sent. The shard does not apply that batch and returns its epoch.
/// </para>
/// <para>
/// The epoch and numbers are valid for one cluster only. A cluster re-created at the same address has a new lineage with its own epochs. If
/// it also has a different shard count, the pipeline is retired; see <see cref="Leave"/>.
/// </para>
/// <para>One lock guards all state, and caller code never runs under it. <see cref="Tick"/> drives all timeouts.</para>
/// </remarks>
internal partial class ShardPipeline : IThreadPoolWorkItem
{
    private const int BatchesPooledMax = 8;
    private const int BlobCapacityMin = 256;

    private readonly Lock _gate = new();
    private readonly int _shard;
    private readonly OperationDispatcher _dispatcher;
    private readonly PipelineSettings _settings;
    private readonly Batch?[] _window;
    private readonly Stack<Batch> _freeBatches = new();
    private readonly Stack<Attempt> _freeAttempts = new();

    private Batch? _head;
    private Batch? _tail;
    private long _low = 1;
    private long _next = 1;
    private long _nextOperation = 1;
    private int _unanswered;
    private long _epoch;
    private long _epochToCome;
    private long _epochHeardAtMs;
    private long _resumeAtMs;
    private int _refusals;
    private bool _probing = true;
    private bool _pumping;
    private bool _resending;
    private int _blobCapacity = BlobCapacityMin;
    private Trouble? _trouble;

    public ShardPipeline(OperationDispatcher dispatcher, PipelineSettings settings, int shard)
    {
        _dispatcher = dispatcher;
        _settings = settings;
        _shard = shard;
        _window = new Batch?[settings.BatchesInFlightMax];
    }

    /// <summary>The address written to each batch. Must be set before the first operation.</summary>
    public BatchAddress Address { get; set; }

    /// <summary>Appends an operation to the pipeline.</summary>
    public void Enqueue(PendingOperation operation, int index, in Operation data)
    {
        int size = Batch.SizeOf(data);
        Batch? alone = size >= _settings.LargeOperationBytes ? BatchOfOne(operation, index, data, size) : null;
        bool pump;
        bool hasLeft;
        CompletionRun? over = null;
        lock (_gate)
        {
            hasLeft = _hasLeft;
            CloseGate();
            if (hasLeft || (!_parked.IsEmpty && JoinsParked(operation, index, data, ref over)))
                alone?.Close();
            else if (alone is null)
                AddToOpenBatch(operation, index, data, size);
            else
                AppendAlone(alone);
            pump = WantsPump();
        }

        if (hasLeft)
            _dispatcher.RerouteOperation(operation, index, data);
        AfterEnqueue(operation, pump);
        over?.StartElsewhere();
    }

    /// <summary>Appends some operations of a call, none of which is large, in the order of <paramref name="indexes"/>.</summary>
    public void Enqueue(PendingOperation operation, in KeyOperations keys, scoped ReadOnlySpan<int> indexes)
    {
        Operation data = keys.Template;
        int added = 0;
        bool pump;
        lock (_gate)
        {
            CloseGate();
            for (; added < indexes.Length && !_hasLeft && _parked.IsEmpty; added++)
            {
                data.Key = keys.KeyAt(indexes[added]);
                data.Value = keys.ValueAt(indexes[added]);
                AddToOpenBatch(operation, indexes[added], data, Batch.SizeOf(data));
            }

            pump = WantsPump();
        }

        AfterEnqueue(operation, pump);

        // The pipeline has parked operations or is retired, so each operation needs its own decision.
        foreach (int index in indexes[added..])
            Enqueue(operation, index, data with { Key = keys.KeyAt(index), Value = keys.ValueAt(index) });
    }

    void IThreadPoolWorkItem.Execute() => Pump(inline: false);

    private void AfterEnqueue(PendingOperation operation, bool pump)
    {
        if (pump && _dispatcher.SendsInline(operation, _shard))
            Pump(inline: true);
        else if (pump)
            _dispatcher.Work.QueueShort(this);

        // The client may have been disposed since the call began, and nothing else would fail the call.
        if (_dispatcher.IsClosed)
            Close();
    }

    /// <summary>Sends every batch that is ready.</summary>
    private void Pump(bool inline)
    {
        for (bool hasMore = true; hasMore; inline = false)
        {
            Attempt? attempt;
            lock (_gate)
            {
                attempt = NextAttempt();
                hasMore = _pumping = attempt is not null && (_resending || MaySendNew());
            }

            attempt?.Start(_dispatcher.Transport, _dispatcher.Meter, _shard, inline);
        }
    }

    /// <summary>Copies a large operation to a batch of its own. This runs outside the lock.</summary>
    private Batch BatchOfOne(PendingOperation operation, int index, in Operation data, int size)
    {
        Batch alone = new();
        alone.Open(Address, operation.Settings, RequestHeader.Length + size + 256, _dispatcher.Calls.AbandonedStamp);
        alone.Add(operation, index, data);
        alone.IsSealed = true;
        return alone;
    }

    private void AppendAlone(Batch alone)
    {
        alone.NumberOnly(_nextOperation++);
        Append(alone);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private void AddToOpenBatch(PendingOperation operation, int index, in Operation data, int size)
    {
        Batch batch = OpenBatch(operation.Settings, size);
        batch.Add(operation, index, data, _nextOperation++);
        if (batch.Count >= _settings.BatchOperationsMax)
            batch.IsSealed = true;
    }

    private Batch OpenBatch(in CallSettings settings, int size)
    {
        Batch? batch = _tail;
        if (batch is not null && !batch.IsSealed && batch.Settings.SharesBatchWith(settings)
            && batch.Request.Length + size <= _settings.BatchBytesMax)
        {
            return batch;
        }

        batch = NewBatch(settings, _blobCapacity);
        Append(batch);
        return batch;
    }

    private Batch NewBatch(in CallSettings settings, int capacity)
    {
        if (!_freeBatches.TryPop(out Batch? batch))
            batch = new();
        batch.Open(Address, settings, capacity, _dispatcher.Calls.AbandonedStamp);
        return batch;
    }

    private void Append(Batch batch)
    {
        if (_tail is null)
        {
            _head = batch;
        }
        else
        {
            _tail.IsSealed = true;
            _tail.Next = batch;
        }

        _tail = batch;
    }

    private Batch TakeHead()
    {
        Batch batch = _head!;
        _head = batch.Next;
        if (_head is null)
            _tail = null;
        batch.Next = null;
        batch.IsSealed = true;
        return batch;
    }

    /// <summary>Returns true if the caller must queue the pump after releasing the lock.</summary>
    private bool WantsPump()
    {
        if (_pumping || _isLeaving || _awaitsDirectReads || _resumeAtMs != 0 || _epochToCome != 0 || (!_resending && !MaySendNew()))
            return false;
        _pumping = true;
        return true;
    }

    private bool MaySendNew()
    {
        if (_head is null || _next - _low >= _window.Length)
            return false;
        if (_probing)
            return _next == _low;

        // A large call waits for all its shards, so holding back its share of one would delay all its operations by a round trip.
        return _unanswered == 0
            || _head.IsSealed
            || _head.Count >= _settings.BatchOperationsMin
            || (_unanswered == 1 && _head.LargestCall >= _settings.BatchOperationsMin);
    }

    private Attempt? NextAttempt()
    {
        if (_isLeaving || _awaitsDirectReads || _resumeAtMs != 0 || _epochToCome != 0)
            return null;
        if (_resending && NextResend() is { } again)
            return MakeAttempt(again);
        while (MaySendNew())
        {
            Batch batch = TakeHead();
            RemoveUnwanted(batch, batch.MayBeApplied);
            if (!Clean(batch))
            {
                Drop(batch);
                continue;
            }

            batch.Number = _next++;
            _isLatestAnswered = false;
            batch.NeedsSend = true;
            _window[batch.Number % _window.Length] = batch;
            _unanswered++;
            return MakeAttempt(batch);
        }

        return null;
    }

    private Batch? NextResend()
    {
        for (long n = _low; n < _next; n++)
        {
            if (_window[n % _window.Length] is not { IsDone: false } batch)
                continue;
            if (batch.NeedsSend)
                RemoveUnwanted(batch, IsOutcomeUnknown(batch));
            if (batch.NeedsSend && (IsOutcomeUnknown(batch) || Clean(batch)))
                return batch;
            if (batch.NeedsSend)
                GiveUp(batch);
            else if (_probing)
                break;
        }

        _resending = false;
        return null;
    }

    /// <summary>Removes abandoned operations from a batch that was not applied. Returns false if the batch is then empty.</summary>
    private bool Clean(Batch batch)
    {
        int stamp = _dispatcher.Calls.AbandonedStamp;
        if (batch.CleanOfAbandoned == stamp)
            return true;
        batch.CleanOfAbandoned = stamp;
        bool abandoned = false;
        foreach (ref readonly BatchEntry entry in batch.Entries.AsSpan(0, batch.Count))
            abandoned |= entry.Operation is not { IsOver: false };
        if (!abandoned)
            return true;
        (int operations, long bytes) = batch.DropAbandoned();
        _dispatcher.ReleaseLater(operations, bytes);
        return batch.Count > 0;
    }

    private Attempt MakeAttempt(Batch batch)
    {
        long now = _dispatcher.Clock.NowMs;
        batch.Repeats = IsRepetition(batch);
        batch.Address(_epoch, _low, SettledBelow(), (int)Math.Clamp(batch.LatestDeadlineMs - now, 1, int.MaxValue));
        batch.NeedsSend = false;
        batch.AttemptsOut++;
        batch.Lent++;
        batch.Users++;
        batch.Sends++;
        batch.LastSentMs = now;
        if (!_freeAttempts.TryPop(out Attempt? attempt))
            attempt = new(this);
        attempt.Prepare(batch, _shard, _epoch);
        return attempt;
    }

    /// <summary>Returns the number below which every operation was answered or abandoned.</summary>
    private long SettledBelow()
    {
        long settled = _head?.FirstOperation ?? _nextOperation;
        for (long n = _low; n < _next; n++)
        {
            if (_window[n % _window.Length] is { IsDone: false } batch)
                settled = Math.Min(settled, batch.FirstOperation);
        }

        return _unresolved.Count == 0 ? settled : Math.Min(settled, _unresolved.Min);
    }

    /// <summary>Releases one reference to a batch. The last release returns it to the pool.</summary>
    private void EndUse(Batch batch)
    {
        if (--batch.Users > 0)
            return;
        _blobCapacity = Math.Clamp(batch.Request.Length + (batch.Request.Length / 4), BlobCapacityMin, _settings.BatchBytesMax);
        batch.Close();
        if (_freeBatches.Count < BatchesPooledMax)
            _freeBatches.Push(batch);
    }

    /// <summary>Discards a dequeued batch that was never numbered or whose operations were moved.</summary>
    private void Drop(Batch batch)
    {
        _dispatcher.ReleaseLater(batch.Count, batch.Bytes);
        EndUse(batch);
    }

    /// <summary>Abandons a batch in the window whose calls have all completed.</summary>
    private void GiveUp(Batch batch)
    {
        _dispatcher.ReleaseLater(batch.Count, batch.Bytes);
        MarkDone(batch);

        // Later batches may have been waiting for this batch's reply before being resent.
        _resending = true;
    }

    private void MarkDone(Batch batch)
    {
        batch.IsDone = true;
        batch.NeedsSend = false;
        _unanswered--;
        while (_low < _next && _window[_low % _window.Length] is { IsDone: true } oldest)
        {
            _window[_low % _window.Length] = null;
            _low++;
            EndUse(oldest);
        }
    }
}
