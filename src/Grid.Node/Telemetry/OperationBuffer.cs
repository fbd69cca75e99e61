using Grid.Formats.Operations;

namespace Grid.Node.Telemetry;

/// <summary>Collects answered operations, and publishes many at a time.</summary>
/// <remarks>
/// A metrics library's code and tables leave the CPU's caches between two requests, so that a single measurement costs about as much as
/// executing a small request. Equal operations share a measurement if they arrived in one read and took about as long. Thread-safe.
/// </remarks>
/// <param name="publish">Receives the measurements, under the buffer's lock.</param>
internal sealed class OperationBuffer(Action<ReadOnlySpan<OperationBuffer.Entry>> publish)
{
    /// <summary>The number of measurements that can wait.</summary>
    public const int Capacity = 64;

    private const int BatchStatuses = 16;

    private readonly Lock _lock = new();
    private readonly long[] _batches = new long[BatchStatuses];
    private readonly Entry[] _entries = new Entry[Capacity];
    private int _count;

    /// <summary>The entries from <see cref="_firstOfRead"/> on arrived at this time.</summary>
    private long _arrivedAt;
    private int _firstOfRead;

    /// <summary>A group of operations, and the time from their arrival to their reply.</summary>
    public readonly record struct Entry(BatchTally.Group Group, TimeSpan Elapsed);

    /// <summary>The number of batches that have been added.</summary>
    public long BatchCount => _batches.Sum();

    /// <summary>Returns the number of batches that have been added with a status.</summary>
    public long CountBatches(BatchStatus status) => Volatile.Read(ref _batches[(int)status]);

    /// <summary>Adds an answered batch. The operations of a batch that did not succeed count as indeterminate.</summary>
    public void Add(in BatchTally batch, BatchStatus status, TimeSpan elapsed)
    {
        lock (_lock)
        {
            _batches[Math.Min((int)status, BatchStatuses - 1)]++;
            if (_arrivedAt != batch.ArrivedAt)
            {
                _arrivedAt = batch.ArrivedAt;
                _firstOfRead = _count;
            }

            for (int i = 0; i < batch.Count; i++)
                Add(status == BatchStatus.Ok ? batch[i] : batch[i] with { Status = OperationStatus.Indeterminate }, elapsed);
        }
    }

    /// <summary>Publishes the waiting measurements.</summary>
    public void Flush()
    {
        lock (_lock)
        {
            int count = _count;
            _count = 0;
            _firstOfRead = 0;
            if (count > 0)
                publish(_entries.AsSpan(0, count));
        }
    }

    private void Add(in BatchTally.Group group, TimeSpan elapsed)
    {
        foreach (ref Entry entry in _entries.AsSpan(_firstOfRead.._count))
        {
            // One slow shard must not make the other batches of its read look slow.
            if (entry.Group.IsLike(group) && elapsed.Ticks <= entry.Elapsed.Ticks * 5 / 4)
            {
                entry = entry with { Group = group with { Count = entry.Group.Count + group.Count } };
                return;
            }
        }

        if (_count == Capacity)
            Flush();
        _entries[_count++] = new Entry(group, elapsed);
    }
}
