using Grid.Client.Operations;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Formats.Ordering;

namespace Grid.Client.Pipelines;

/// <summary>An operation that is known not to have been applied and waits for a retry. It owns its buffer and its reserved capacity.</summary>
internal readonly record struct ParkedOperation(
    PendingOperation Operation, int Index, long Number, Footprint Footprint, PooledBuffer Request)
{
    public Operation Data => new OperationReader(Request.Span, 1).TryRead(out Operation data) ? data : default;

    public bool MustPrecede(FootprintSet others) => others.HasLater(Footprint, Number);
}

/// <summary>A pipeline's parked operations in the order of their numbers, and the later writes that may overtake them.</summary>
/// <remarks>Not thread-safe.</remarks>
internal sealed class ParkedOperations
{
    private readonly SortedDictionary<long, ParkedOperation> _operations = [];
    private readonly Dictionary<long, Footprint> _overtakers = [];
    private FootprintSet _conflicts = new();

    public bool IsEmpty => _operations.Count == 0;

    public int Count => _operations.Count;

    /// <summary>No parked operation times out before this time.</summary>
    public long EarliestDeadlineMs { get; private set; } = long.MaxValue;

    /// <summary>The highest number of a write that may overtake a parked operation, or 0.</summary>
    public long LastOvertaker => _overtakers.Keys.DefaultIfEmpty().Max();

    /// <summary>Returns whether an operation must not take effect before a parked one.</summary>
    public bool Blocks(in Footprint operation, long number) => _conflicts.HasEarlier(operation, number);

    public void Add(PendingOperation operation, int index, in Operation data, in Footprint footprint, long number)
    {
        ParkedOperation parked = new(operation, index, number, footprint, Batch.Encode(operation.Keyspace, data));
        _operations.Add(number, parked);
        _conflicts.Add(footprint, number);
        EarliestDeadlineMs = Math.Min(EarliestDeadlineMs, operation.DeadlineMs);
    }

    /// <summary>Records a blocked write that cannot be held back. It counts as applied unless the shard rejects it too.</summary>
    public void AddOvertaker(in Footprint write, long number) => _overtakers[number] = write;

    public void RemoveOvertaker(long number) => _overtakers.Remove(number);

    /// <summary>Returns the writes that may have overtaken parked operations.</summary>
    public FootprintSet Overtakers()
    {
        FootprintSet writes = new();
        foreach ((long number, Footprint write) in _overtakers)
            writes.Add(write, number);
        return writes;
    }

    /// <summary>Removes and returns the matching operations, in order.</summary>
    public List<ParkedOperation> Take(Func<ParkedOperation, bool> matches)
    {
        List<ParkedOperation> taken = [.. _operations.Values.Where(matches)];
        foreach (ParkedOperation operation in taken)
            _operations.Remove(operation.Number);
        if (IsEmpty)
        {
            (_conflicts, EarliestDeadlineMs) = (new(), long.MaxValue);
            _overtakers.Clear();
        }

        return taken;
    }
}
