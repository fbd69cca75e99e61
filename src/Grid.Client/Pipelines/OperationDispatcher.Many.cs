using System.Runtime.CompilerServices;
using Grid.Client.Operations;
using Grid.Client.Routing;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>Starts multi-key calls.</summary>
internal sealed partial class OperationDispatcher
{
    /// <summary>The number of consecutive writes that are grouped by shard.</summary>
    private const int GroupedWrites = 256;

    /// <summary>Starts a multi-key call. Operations on the same key keep their order.</summary>
    public void StartMany(PendingOperation operation, in KeyOperations keys)
    {
        bool isReserved = !NeedsFormatLevel(operation) && TryReserve(keys.Count, keys.Bytes);
        BeginCall(operation, OperationScope.Key);
        if (!isReserved)
        {
            Wait(operation, keys);
        }
        else if (operation.IsWrite && keys.LargestBytes < _settings.LargeOperationBytes)
        {
            for (int first = 0; first < keys.Count; first += GroupedWrites)
                EnqueueGrouped(operation, keys, first, Math.Min(GroupedWrites, keys.Count - first));
        }
        else
        {
            RouteEach(operation, keys);
        }
    }

    private void Wait(PendingOperation operation, in KeyOperations keys)
    {
        PooledBuffer blob = Batch.NewRequest(keys.Bytes);
        OperationWriter writer = new(blob);
        Operation data = keys.Template;
        for (int i = 0; i < keys.Count; i++)
        {
            data.Key = keys.KeyAt(i);
            data.Value = keys.ValueAt(i);
            writer.Write(operation.Keyspace, data);
        }

        Wait(new Waiting(operation, blob, keys.Count, keys.Bytes));
    }

    private void RouteEach(PendingOperation operation, in KeyOperations keys)
    {
        Operation data = keys.Template;
        for (int i = 0; i < keys.Count; i++)
        {
            data.Key = keys.KeyAt(i);
            data.Value = keys.ValueAt(i);
            Route(operation, i, data);
        }
    }

    /// <summary>Passes each pipeline all its operations at once, because taking its lock costs as much as appending an operation.</summary>
    private void EnqueueGrouped(PendingOperation operation, in KeyOperations keys, int first, int count)
    {
        ShardPipeline[] pipelines = Volatile.Read(ref _reads)!.Pipelines;

        // A stable counting sort by the low bits of the shard.
        Group shards = default, order = default;
        Buckets starts = default;
        for (int i = 0; i < count; i++)
        {
            shards[i] = _routing.ShardOf(operation.Keyspace, keys.KeyAt(first + i), pipelines.Length);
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
            pipelines[shard].Enqueue(operation, keys, order[from..to]);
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
