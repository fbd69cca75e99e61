using Grid.Client.Operations;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>An operation that is known not to have been applied and waits for a retry. It owns its buffer and its reserved capacity.</summary>
internal readonly record struct ParkedOperation(PendingOperation Operation, int Index, Footprint Footprint, PooledBuffer Request)
{
    public Operation Data => new OperationReader(Request.Span, 1).TryRead(out Operation data) ? data : default;
}

/// <summary>A pipeline's parked operations in the order of their numbers, and the later writes that may overtake them.</summary>
/// <remarks>Not thread-safe.</remarks>
internal sealed class ParkedOperations
{
    private readonly SortedDictionary<long, ParkedOperation> _operations = [];
    private readonly Dictionary<long, Footprint> _overtakers = [];
    private KeyOrderTracker _conflicts = new();

    public bool IsEmpty => _operations.Count == 0;

    public int Count => _operations.Count;

    /// <summary>No parked operation times out before this time.</summary>
    public long EarliestDeadlineMs { get; private set; } = long.MaxValue;

    /// <summary>The highest number of a write that may overtake a parked operation, or 0.</summary>
    public long LastOvertaker => _overtakers.Keys.DefaultIfEmpty().Max();

    /// <summary>Returns whether an operation must not take effect before a parked one.</summary>
    public bool Blocks(in Footprint operation) => _conflicts.HasEarlier(operation) || _conflicts.HasEarlierRead(operation);

    public void Add(PendingOperation operation, int index, in Operation data, in Footprint footprint)
    {
        PooledBuffer request = Batch.Encode(operation.Keyspace, data);
        _operations.Add(footprint.Number, new ParkedOperation(operation, index, footprint, request));
        _conflicts.Add(footprint);
        EarliestDeadlineMs = Math.Min(EarliestDeadlineMs, operation.DeadlineMs);
    }

    /// <summary>Records a blocked write that cannot be held back. It counts as applied unless the shard rejects it too.</summary>
    public void AddOvertaker(in Footprint write) => _overtakers[write.Number] = write;

    public void RemoveOvertaker(long number) => _overtakers.Remove(number);

    /// <summary>Returns the writes that may have overtaken parked operations.</summary>
    public KeyOrderTracker Overtakers()
    {
        KeyOrderTracker writes = new();
        foreach (Footprint write in _overtakers.Values)
            writes.Add(write);
        return writes;
    }

    /// <summary>Removes and returns the matching operations, in order.</summary>
    public List<ParkedOperation> Take(Func<ParkedOperation, bool> matches)
    {
        List<ParkedOperation> taken = [.. _operations.Values.Where(matches)];
        foreach (ParkedOperation operation in taken)
            _operations.Remove(operation.Footprint.Number);
        if (IsEmpty)
        {
            (_conflicts, EarliestDeadlineMs) = (new(), long.MaxValue);
            _overtakers.Clear();
        }

        return taken;
    }
}
