using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Grid.Client.Operations;
using Grid.Formats.Operations;
using Grid.Transport.Telemetry;

namespace Grid.Client.Pipelines;

/// <summary>Keeps the calls whose keys are on several shards in order with the client's other operations. Thread-safe.</summary>
/// <remarks>
/// <para>
/// Such a call goes through the pipeline of one shard, its <i>home</i>, which can't order it with the others. It therefore claims its keys
/// (<see cref="KeyClaims"/>), waits until the conflicting operations in the pipelines have ended (<see cref="EarlierOperations"/>), and
/// keeps the claim until it has ended itself. Any operation that conflicts with a claim is held, and claims its own keys until it starts.
/// </para>
/// <para>An operation on a shard without claims only reads one flag. The lock of the admission queue guards all other state.</para>
/// </remarks>
/// <param name="dispatcher">The client's dispatcher.</param>
/// <param name="shards">The pipelines. A call with keys in several sessions counts as being on several shards.</param>
internal sealed class CrossShardOrder(OperationDispatcher dispatcher, ShardSet shards) : IThreadPoolWorkItem
{
    private readonly KeyClaims _claims = new(KeyspaceSessions.KindCount * shards.Count);
    private readonly LinkedList<HeldCall> _held = new();

    /// <summary>By slot, the calls whose claims are granted and that wait for operations in its pipeline.</summary>
    private readonly Dictionary<int, List<HeldCall>> _awaiting = [];

    /// <summary>Pipelines report these events under their own locks, so they are handled later.</summary>
    private readonly ConcurrentQueue<KeyClaims.Claim> _released = new();
    private readonly ConcurrentQueue<int> _woken = new();
    private int _heldCount;
    private int _isQueued;

    /// <summary>The number of held operations.</summary>
    public int HeldCount => Volatile.Read(ref _heldCount);

    /// <summary>Returns whether an operation in a slot may have to wait, so that it must not bypass <see cref="TryTake"/>.</summary>
    public bool Involves(int slot) => _claims.IsClaimed(slot);

    /// <summary>Takes over an admitted operation if it is on several shards or must wait for one that is.</summary>
    /// <param name="slot">The pipeline of the operation's own key, or of the shard that the caller chose.</param>
    /// <param name="operation">The call.</param>
    /// <param name="index">The operation's index within the call.</param>
    /// <param name="data">The operation.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryTake(int slot, PendingOperation operation, int index, in Operation data) =>
        (operation.Keys is not null || Involves(slot)) && TryOrder(slot, operation, index, data);

    /// <summary>Returns whether a call on several shards, or one that waits for such a call, uses a key.</summary>
    public bool IsClaimed(int slot, string keyspace, ReadOnlySpan<byte> key)
    {
        if (!Involves(slot))
            return false;
        ShardFootprint anyUse = new(slot, OrderContext.FootprintOf(keyspace, key, isWrite: true));
        lock (dispatcher.Admission.Lock)
        {
            Advance();
            return _claims.Blocks([anyUse]);
        }
    }

    /// <summary>Claims the key of a read for <see cref="ReadDetours"/>, or returns null if the read must use its pipeline.</summary>
    public KeyClaims.Claim? TryClaimRead(int slot, string keyspace, ReadOnlySpan<byte> key, bool isBusy)
    {
        // The second session orders its reads itself, so they share their claims. Any earlier use of the key decides the session.
        ShardFootprint read = new(slot, OrderContext.FootprintOf(keyspace, key, isWrite: false));
        ShardFootprint anyUse = new(slot, OrderContext.FootprintOf(keyspace, key, isWrite: true));
        lock (dispatcher.Admission.Lock)
        {
            Advance();
            bool isNeeded = isBusy || _claims.Blocks([anyUse]);
            return isNeeded && !_claims.Blocks([read]) && !shards.PipelineAt(slot).HasEarlier([anyUse], closesGate: true, out _)
                ? _claims.Add([read])
                : null;
        }
    }

    /// <summary>Releases the claim of a call that has ended, if it has one. This takes no lock.</summary>
    public void Release(KeyClaims.Claim? claim)
    {
        if (claim is null)
            return;
        _released.Enqueue(claim);
        AdvanceLater();
    }

    /// <summary>Reports that operations for which calls wait have ended. This takes no lock.</summary>
    public void Wake(int slot)
    {
        _woken.Enqueue(slot);
        AdvanceLater();
    }

    /// <summary>Fails the held operations that have timed out or are no longer wanted, and checks the pipelines for the others.</summary>
    public void Tick(long now)
    {
        if (HeldCount == 0 && _released.IsEmpty)
            return;
        lock (dispatcher.Admission.Lock)
        {
            for (LinkedListNode<HeldCall>? node = _held.First, next; node is not null; node = next)
            {
                (HeldCall held, next) = (node.Value, node.Next);
                if (held.Call.Operation is var operation && (operation.DeadlineMs <= now || IsUnwanted(operation)))
                    Fail(held, PipelineErrors.WaitedForOrder(operation, held.Pipeline.Shard));
            }

            foreach (int slot in _awaiting.Keys)
                _woken.Enqueue(slot);
            Advance();
        }
    }

    /// <summary>Removes all held operations, and returns them in order without their capacity. Hold the lock.</summary>
    public List<QueuedCall> TakeHeld()
    {
        List<QueuedCall> calls = [.. _held.Select(static held => held.Call)];
        while (_held.Last?.Value is { } held)
        {
            Forget(held);
            _claims.Remove(held.Claim);
            dispatcher.Capacity.Remove(1, held.Call.Bytes);
        }

        return calls;
    }

    void IThreadPoolWorkItem.Execute()
    {
        Interlocked.Exchange(ref _isQueued, 0);
        lock (dispatcher.Admission.Lock)
            Advance();
    }

    private static bool IsUnwanted(PendingOperation operation) => operation.IsOver || operation.Recipient?.Interest >= Interest.Withdrawn;

    private bool TryOrder(int slot, PendingOperation operation, int index, in Operation data)
    {
        bool crossesShards = shards.CrossesPipelines(operation.Keys);
        if (!crossesShards && !Involves(slot))
            return false;
        ShardFootprint[]? keys = operation.Keys is null ? null : FootprintsOf(operation.Keys);
        ReadOnlySpan<ShardFootprint> footprints = keys is not null ? keys : [new(slot, OrderContext.FootprintOf(operation, data))];
        KeyClaims.Claim claim;
        lock (dispatcher.Admission.Lock)
        {
            Advance();
            if (!crossesShards && !_claims.Blocks(footprints))
                return false;
            claim = _claims.Add(footprints);
            if (!claim.IsGranted || FindBusySlot(operation, footprints, closesGates: true) is not null)
            {
                ShardPipeline pipeline = shards.PipelineAt(slot);
                ShardPipeline? chosen = operation.IsShardBound ? pipeline : null;
                QueuedCall call = QueuedCall.Of(operation, data) with { FirstIndex = index, Shard = chosen };
                Hold(new HeldCall(call, pipeline, claim, crossesShards ? keys : null) { HasClosedGates = claim.IsGranted });
                return true;
            }
        }

        SendToHome(operation, data, claim, mayRunInline: true);
        return true;
    }

    private ShardFootprint[] FootprintsOf(CallKey[] keys)
    {
        var footprints = new ShardFootprint[keys.Length];
        for (int i = 0; i < keys.Length; i++)
            footprints[i] = new(shards.PipelineOf(keys[i]).Slot, keys[i].Footprint);
        Array.Sort(footprints, static (one, other) => one.Slot.CompareTo(other.Slot));
        return footprints;
    }

    private void Hold(HeldCall held)
    {
        (held.Node, held.Claim.Waiter) = (_held.AddLast(held), held);

        // Events are queued without a work item while nothing is held, so some may have arrived since the last step.
        Interlocked.Increment(ref _heldCount);
        if (held.Claim.IsGranted)
            _claims.Granted.Enqueue(held.Claim);
        if (dispatcher.IsClosed)
            Tick(long.MaxValue);
        else
            Advance();
    }

    private void AdvanceLater()
    {
        Interlocked.MemoryBarrier();
        if (HeldCount > 0 && Interlocked.Exchange(ref _isQueued, 1) == 0)
            dispatcher.Work.Queue(this);
    }

    /// <summary>Handles the queued events, and starts the operations that no longer have to wait.</summary>
    private void Advance()
    {
        while (_released.TryDequeue(out KeyClaims.Claim? claim))
            _claims.Remove(claim);
        while (_woken.TryDequeue(out int slot))
        {
            if (_awaiting.Remove(slot, out List<HeldCall>? calls))
                calls.ForEach(held => _claims.Granted.Enqueue(held.Claim));
        }

        while (_claims.Granted.TryDequeue(out KeyClaims.Claim? claim))
        {
            if (claim.Waiter is HeldCall held)
                StartOrAwait(held);
        }
    }

    private void StartOrAwait(HeldCall held)
    {
        PendingOperation operation = held.Call.Operation;
        if (IsUnwanted(operation))
        {
            Fail(held, PipelineErrors.WaitedForOrder(operation, held.Pipeline.Shard));
            return;
        }

        if (FindBusySlot(operation, held.CrossShardKeys, closesGates: !held.HasClosedGates) is { } busy)
        {
            held.HasClosedGates = true;
            if (!_awaiting.TryAdd(busy, [held]))
                _awaiting[busy].Add(held);
            return;
        }

        Forget(held);
        if (held.CrossShardKeys is null)
        {
            // The pipeline orders it from now on. Later operations may pass only once it is there.
            held.Pipeline.Enqueue(operation, held.Call.FirstIndex, held.Data, mayRunInline: false);
            _claims.Remove(held.Claim);
        }
        else
        {
            SendToHome(operation, held.Data, held.Claim, mayRunInline: false);
        }

        held.Call.Request.Release();
    }

    /// <summary>Returns a slot in which an earlier operation that conflicts with the keys can still take effect, or null.</summary>
    private int? FindBusySlot(PendingOperation operation, ReadOnlySpan<ShardFootprint> keys, bool closesGates)
    {
        int? busy = null;
        for (int from = 0, to = 1; from < keys.Length; from = to++)
        {
            int slot = keys[from].Slot;
            while (to < keys.Length && keys[to].Slot == slot)
                to++;
            if (!shards.PipelineAt(slot).HasEarlier(keys[from..to], closesGates, out bool needsProbe))
                continue;
            busy ??= slot;
            if (needsProbe)
                Probe(shards.PipelineAt(slot), operation);
        }

        return busy;
    }

    /// <summary>Sends an operation without effect. Once the shard has answered it, no write that was abandoned before can take effect.</summary>
    private void Probe(ShardPipeline pipeline, PendingOperation waiting)
    {
        Operation data = new() { Kind = OperationKind.Statistics };
        var probe = SingleOperation<bool>.Rent(
            dispatcher.Calls, waiting.Keyspace, data.Kind, waiting.Settings, static (_, in _) => true, null, default);
        (probe.DeadlineMs, probe.IsShardBound) = (waiting.DeadlineMs, true);
        _ = probe.Task.AsTask().ContinueWith(static probed => probed.Exception, TaskScheduler.Default);
        dispatcher.Capacity.Add(1, Batch.SizeOf(data));
        pipeline.Enqueue(probe, 0, data, mayRunInline: false);
    }

    private void SendToHome(PendingOperation operation, in Operation data, KeyClaims.Claim claim, bool mayRunInline)
    {
        CallKey home = ChooseHome(operation.Keys!);
        ShardPipeline pipeline = shards.PipelineOf(home);
        Operation sent = data with { Key = home.Key, Scope = OperationScope.Independent };
        dispatcher.Capacity.Add(0, Batch.SizeOf(sent) - Batch.SizeOf(data));
        operation.Span?.SetTag(GridAttributes.Shard, pipeline.Shard);
        pipeline.Enqueue(new CrossShardCall(operation, data.Scope, home.Keyspace, this, claim), 0, sent, mayRunInline);
    }

    /// <summary>
    /// The home logs the decision together with its own changes, so a written key saves a participant. A primary in this process saves a hop.
    /// </summary>
    /// <remarks>A key that may be written through must be on the home, and its call must not wait in another session.</remarks>
    private CallKey ChooseHome(CallKey[] keys)
    {
        CallKey best = keys[0];
        if (best.IsWritten && shards.KindOf(best.Keyspace) == SessionKind.Storing)
            return best;
        int bestRank = -1;
        foreach (CallKey key in keys)
        {
            int rank = (key.IsWritten ? 2 : 0) + (dispatcher.Router.FindLocal(shards.PipelineOf(key).Shard) is null ? 0 : 1);
            if (rank > bestRank)
                (best, bestRank) = (key, rank);
        }

        foreach (CallKey key in keys)
        {
            bool waitsLonger = key.IsWritten == best.IsWritten && shards.KindOf(key.Keyspace) > shards.KindOf(best.Keyspace);
            if (waitsLonger && shards.PipelineOf(key).Shard == shards.PipelineOf(best).Shard)
                best = key;
        }

        return best;
    }

    private void Fail(HeldCall held, GridException error)
    {
        Forget(held);
        _claims.Remove(held.Claim);
        dispatcher.Admission.ReleaseLater(1, held.Call.Bytes);
        held.Call.Fail(error, dispatcher.Work);
    }

    private void Forget(HeldCall held)
    {
        _held.Remove(held.Node!);
        (held.Node, held.Claim.Waiter) = (null, null);
        Interlocked.Decrement(ref _heldCount);
    }
}
