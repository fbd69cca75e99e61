using System.Runtime.CompilerServices;
using Grid.Client.Operations;
using Grid.Client.Routing;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>The pipelines and direct reads for the shards of one cluster. Passes admitted operations to them. Thread-safe.</summary>
internal sealed class ShardSet
{
    /// <summary>The number of consecutive writes that are grouped by shard.</summary>
    private const int GroupedWrites = 256;

    private readonly OperationDispatcher _dispatcher;
    private readonly DirectReads _reads;

    /// <summary>Whether each shard has had a write-through since it was last seen idle.</summary>
    private readonly bool[] _hasWriteThrough;

    /// <param name="dispatcher">The client's dispatcher.</param>
    /// <param name="address">The address of every batch, except for its shard.</param>
    public ShardSet(OperationDispatcher dispatcher, BatchAddress address)
    {
        _dispatcher = dispatcher;
        _hasWriteThrough = new bool[address.ShardCount];
        Gates = new ReadGates(address.ShardCount);
        Pipelines = new ShardPipeline[address.ShardCount];
        CrossShard = new CrossShardOrder(dispatcher, Pipelines);
        for (int shard = 0; shard < Pipelines.Length; shard++)
            Pipelines[shard] = new ShardPipeline(dispatcher, address with { Shard = shard }, Gates, CrossShard);
        _reads = new DirectReads(dispatcher, Pipelines, Gates);
    }

    public ShardPipeline[] Pipelines { get; }

    public ReadGates Gates { get; }

    public CrossShardOrder CrossShard { get; }

    public int Count => Pipelines.Length;

    /// <summary>Returns whether no admitted operation involves a shard, so that a read of its primary overtakes none.</summary>
    public bool IsIdle(int shard) => !CrossShard.Involves(shard) && Gates.IsIdle(shard);

    /// <summary>Starts an operation on the shard of its key.</summary>
    public void Start(PendingOperation operation, int index, in Operation data)
    {
        int shard = _dispatcher.Routing.ShardOf(operation.Keyspace, data.Key, Count);
        if (_dispatcher.Detours.AreNeeded && TryDetour(shard, operation, index, data))
            return;
        if (!CrossShard.TryTake(shard, operation, index, data) && !_reads.TryStart(shard, operation, index, data))
            Pipelines[shard].Enqueue(operation, index, data);
    }

    /// <summary>Starts the operations of a multi-key call. Operations on the same key keep their order.</summary>
    public void Start(PendingOperation operation, in KeyOperations keys)
    {
        if (operation.IsWrite && keys.LargestBytes < _dispatcher.Settings.LargeOperationBytes && !_dispatcher.Detours.WaitsForDatabase(operation))
        {
            for (int first = 0; first < keys.Count; first += GroupedWrites)
                EnqueueGrouped(operation, keys, first, Math.Min(GroupedWrites, keys.Count - first));
            return;
        }

        Operation data = keys.Template;
        bool readsLocally = _dispatcher.Router.HasLocalShards && DirectReads.Allows(operation), isLast = false;
        (int Operations, long Bytes) answered = default;
        for (int i = 0; i < keys.Count; i++)
        {
            data.Key = keys.KeyAt(i);
            data.Value = keys.ValueAt(i);
            if (readsLocally && TryReadLocally(_dispatcher.Routing, operation, i, data.Key, out isLast))
                answered = (answered.Operations + 1, answered.Bytes + Batch.SizeOf(data));
            else
                Start(operation, i, data);
        }

        if (answered.Operations > 0)
            _dispatcher.Admission.Release(answered.Operations, answered.Bytes);
        if (isLast)
            CompletionRun.CompleteStarting(_dispatcher.Work, operation);
    }

    /// <summary>Reads a key with <see cref="LeasedReads.TryRead"/>, if its primary is in this process and its gate is idle.</summary>
    public bool TryReadLocally(KeyspaceRouting routing, PendingOperation operation, int index, ReadOnlySpan<byte> key, out bool isLast)
    {
        int shard = routing.ShardOf(operation.Keyspace, key, Count);
        isLast = false;
        return _dispatcher.Router.FindLocal(shard) is { } local && IsIdle(shard)
            && LeasedReads.TryRead(local, shard, routing.Version, operation, index, key, out isLast);
    }

    public void Tick(long now)
    {
        _reads.Tick(now);
        CrossShard.Tick(now);
        for (int shard = 0; shard < Count; shard++)
        {
            // A pipeline whose gate is open has no operations.
            if (Gates.IsClosed(shard))
                Pipelines[shard].Tick(now);
        }
    }

    /// <summary>Fails all pending operations at client shutdown.</summary>
    public void Close()
    {
        CrossShard.Tick(long.MaxValue);
        _reads.Tick(long.MaxValue);
        foreach (ShardPipeline pipeline in Pipelines)
            pipeline.Close();
    }

    private bool TryDetour(int shard, PendingOperation operation, int index, in Operation data)
    {
        if (_dispatcher.Detours.WaitsForDatabase(operation))
            _hasWriteThrough[shard] = true;
        else if (_hasWriteThrough[shard] && IsIdle(shard))
            _hasWriteThrough[shard] = false;
        return _hasWriteThrough[shard] && operation is { Kind: OperationKind.Get or OperationKind.Peek, CanCompleteInline: true }
            && _dispatcher.Detours.TryStart(CrossShard, shard, operation, index, data, Gates.IsClosed(shard));
    }

    /// <summary>Passes each pipeline all its operations at once, because taking its lock costs as much as appending an operation.</summary>
    private void EnqueueGrouped(PendingOperation operation, in KeyOperations keys, int first, int count)
    {
        KeyspaceRouting routing = _dispatcher.Routing;

        // A stable counting sort by the low bits of the shard.
        Group shards = default, order = default;
        Buckets starts = default;
        for (int i = 0; i < count; i++)
        {
            shards[i] = routing.ShardOf(operation.Keyspace, keys.KeyAt(first + i), Count);
            starts[shards[i] & Buckets.Mask]++;
        }

        for (int bucket = 1; bucket <= Buckets.Mask; bucket++)
            starts[bucket] += starts[bucket - 1];
        for (int i = count - 1; i >= 0; i--)
            order[--starts[shards[i] & Buckets.Mask]] = first + i;

        for (int from = 0, to = 1; from < count; from = to++)
        {
            int shard = shards[order[from] - first];
            while (to < count && shards[order[to] - first] == shard)
                to++;
            if (!CrossShard.Involves(shard))
            {
                Pipelines[shard].Enqueue(operation, keys, order[from..to]);
                continue;
            }

            foreach (int index in order[from..to])
                Pipelines[shard].Start(operation, index, keys.Template with { Key = keys.KeyAt(index), Value = keys.ValueAt(index) });
        }
    }

    [InlineArray(GroupedWrites)]
    private struct Group
    {
        private int _first;
    }

    [InlineArray(Mask + 1)]
    private struct Buckets
    {
        public const int Mask = 63;

        private int _first;
    }
}
