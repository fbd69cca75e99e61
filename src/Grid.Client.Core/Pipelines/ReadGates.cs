namespace Grid.Client.Pipelines;

/// <summary>Keeps a client's direct reads in order with its other operations. Each shard has a gate, which is one word.</summary>
/// <remarks>
/// <para>
/// A gate is open while the shard's pipeline has nothing to do, and counts the direct reads that have passed it. They all use the same
/// queue, which keeps their order. The pipeline closes the gate when it gets an operation, and sends nothing until those reads have ended.
/// A read that was declined can therefore still run ahead of every later operation.
/// </para>
/// <para>Thread-safe. Only a shard's pipeline closes and opens its gate, under its lock.</para>
/// </remarks>
internal sealed class ReadGates(int shards)
{
    private const int QueueShift = 32;
    private const long ClosedBit = 1L << 31;
    private const long ReturnedBit = 1L << 30;
    private const long CountMask = ReturnedBit - 1;

    private readonly long[] _gates = new long[shards];

    public bool IsClosed(int shard) => (Volatile.Read(ref _gates[shard]) & ClosedBit) != 0;

    /// <summary>Returns whether the client has no operation and no direct read outstanding for the shard.</summary>
    public bool IsIdle(int shard) => (Volatile.Read(ref _gates[shard]) & (ClosedBit | CountMask)) == 0;

    /// <summary>Counts a read. Returns false if the gate is closed or the shard has reads in another queue.</summary>
    public bool TryEnter(int shard, int queue)
    {
        ref long gate = ref _gates[shard];
        for (long seen = Volatile.Read(ref gate); (seen & ClosedBit) == 0;)
        {
            long count = seen & CountMask;
            if (count > 0 && seen >> QueueShift != queue)
                return false;
            long found = Interlocked.CompareExchange(ref gate, ((long)queue << QueueShift) | (count + 1), seen);
            if (found == seen)
                return true;
            seen = found;
        }

        return false;
    }

    /// <summary>Ends a read. Returns true if the pipeline was waiting for it and for no other.</summary>
    public bool Exit(int shard) => (Interlocked.Decrement(ref _gates[shard]) & (ClosedBit | CountMask)) == ClosedBit;

    /// <summary>Closes the gate and returns the number of reads in flight.</summary>
    public int Close(int shard) => (int)(Interlocked.Or(ref _gates[shard], ClosedBit) & CountMask);

    /// <summary>Opens the gate. No read may be in flight.</summary>
    public void Open(int shard) => Volatile.Write(ref _gates[shard], 0);

    /// <summary>Records that a read went back to the pipeline. The gate must be closed.</summary>
    public void NoteReturned(int shard) => Interlocked.Or(ref _gates[shard], ReturnedBit);

    /// <summary>Returns whether a read went back to the pipeline. Later reads must follow it, or they could return older values.</summary>
    public bool HasReturned(int shard) => (Volatile.Read(ref _gates[shard]) & ReturnedBit) != 0;
}
