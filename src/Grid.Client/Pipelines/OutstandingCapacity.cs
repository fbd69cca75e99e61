namespace Grid.Client.Pipelines;

/// <summary>Counts the operations and bytes that a client has admitted and not yet finished. Thread-safe and lock-free.</summary>
internal sealed class OutstandingCapacity(int maxOperations, long maxBytes)
{
    private const int BytesBits = 40;
    private const long BytesMask = (1L << BytesBits) - 1;

    /// <summary>The operation count in the high bits and the byte count in the low bits, so one atomic add reserves both.</summary>
    private long _used;

    public int MaxOperations => maxOperations;

    public long MaxBytes => maxBytes;

    public (int Operations, long Bytes) Used => Unpack(Volatile.Read(ref _used));

    public bool IsUnused => Volatile.Read(ref _used) == 0;

    /// <summary>Reserves capacity within the limits. A call that exceeds them on its own fits when nothing else is outstanding.</summary>
    public bool TryAdd(int operations, long bytes)
    {
        (int Operations, long Bytes) used = Unpack(Interlocked.Add(ref _used, Pack(operations, bytes)));
        if ((used.Operations <= maxOperations && used.Bytes <= maxBytes) || used == (operations, bytes))
            return true;
        Remove(operations, bytes);
        return false;
    }

    /// <summary>Reserves capacity regardless of the limits, for parts of admitted calls and for shard-wide operations.</summary>
    public void Add(int operations, long bytes) => Interlocked.Add(ref _used, Pack(operations, bytes));

    /// <summary>Releases capacity without admitting queued calls; see <see cref="AdmissionQueue.Release"/>.</summary>
    public void Remove(int operations, long bytes) => Interlocked.Add(ref _used, -Pack(operations, bytes));

    private static long Pack(int operations, long bytes) => ((long)operations << BytesBits) + bytes;

    private static (int Operations, long Bytes) Unpack(long packed) => ((int)(packed >> BytesBits), packed & BytesMask);
}
