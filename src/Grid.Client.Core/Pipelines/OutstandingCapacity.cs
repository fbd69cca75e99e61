using System.Runtime.InteropServices;

namespace Grid.Client.Pipelines;

/// <summary>Counts the operations and bytes that a client has admitted and not yet finished. Thread-safe and lock-free.</summary>
/// <remarks>
/// The lanes of the Redis port share a client, so each thread counts in a stripe, and a busy one reads the others only occasionally. With
/// several stripes, each can therefore exceed the limits by about 256 operations or 1 MiB. With one, the limits are exact.
/// </remarks>
internal sealed class OutstandingCapacity(int maxOperations, long maxBytes, int stripes = 1)
{
    private const int BytesBits = 40;
    private const long BytesMask = (1L << BytesBits) - 1;

    /// <summary>How often a stripe reuses a total for each concurrent operation in it. A client with a single one reuses nothing.</summary>
    private const int ReusesPerOperation = 4;
    private const int MaxReuses = 256;

    /// <summary>A reservation of this size counts as another reuse.</summary>
    private const int BytesPerReuse = 4096;

    private readonly Stripe[] _stripes = new Stripe[stripes];

    public int MaxOperations => maxOperations;

    public long MaxBytes => maxBytes;

    /// <summary>The reserved capacity. It can include operations that end during the call, but misses none that outlasts it.</summary>
    public (int Operations, long Bytes) Used => Unpack(Sum());

    public bool IsUnused => Sum() == 0;

    /// <summary>A recent number of operations, for decisions that affect only speed.</summary>
    public int RecentOperations
    {
        get
        {
            ref Stripe own = ref Own;
            return own.TryReuse(1) ? own.RecentOperations : Refresh(ref own).Operations;
        }
    }

    private ref Stripe Own => ref _stripes[_stripes.Length == 1 ? 0 : Environment.CurrentManagedThreadId % _stripes.Length];

    /// <summary>Reserves capacity within the limits. A call that exceeds them on its own fits when nothing else is outstanding.</summary>
    public bool TryAdd(int operations, long bytes)
    {
        ref Stripe own = ref Own;
        Interlocked.Add(ref own.Added, Pack(operations, bytes));
        if (own.TryReuse(operations + (bytes / BytesPerReuse)))
            return true;
        (int Operations, long Bytes) used = Refresh(ref own);
        if (Fits(used) || used == (operations, bytes))
            return true;
        Remove(operations, bytes);
        return false;
    }

    /// <summary>Reserves capacity regardless of the limits, for parts of admitted calls and for shard-wide operations.</summary>
    public void Add(int operations, long bytes) => Interlocked.Add(ref Own.Added, Pack(operations, bytes));

    /// <summary>Releases capacity, on any thread, without admitting queued calls; see <see cref="AdmissionQueue.Release"/>.</summary>
    public void Remove(int operations, long bytes) => Interlocked.Add(ref Own.Removed, Pack(operations, bytes));

    /// <summary>Puts the operation count in the high bits and the byte count in the low bits, so one atomic add reserves both.</summary>
    private static long Pack(int operations, long bytes) => ((long)operations << BytesBits) + bytes;

    private static (int Operations, long Bytes) Unpack(long packed) => ((int)(packed >> BytesBits), packed & BytesMask);

    private bool Fits((int Operations, long Bytes) used) => used.Operations <= maxOperations && used.Bytes <= maxBytes;

    private (int Operations, long Bytes) Refresh(ref Stripe own)
    {
        (int Operations, long Bytes) used = Used;
        if (_stripes.Length > 1)
        {
            own.RecentOperations = used.Operations;
            own.ReusesLeft = Fits(used) ? Math.Min((used.Operations - 1) * ReusesPerOperation, MaxReuses) : 0;
        }

        return used;
    }

    /// <summary>Reads the releases first. A release without its reservation could otherwise hide another operation.</summary>
    private long Sum()
    {
        long sum = 0;
        foreach (ref Stripe stripe in _stripes.AsSpan())
            sum = unchecked(sum - Volatile.Read(ref stripe.Removed));
        foreach (ref Stripe stripe in _stripes.AsSpan())
            sum = unchecked(sum + Volatile.Read(ref stripe.Added));
        return sum;
    }

    /// <summary>Totals that wrap around. The padding keeps them off the cache lines of other stripes and of the array's length.</summary>
    [StructLayout(LayoutKind.Explicit, Size = 128)]
    private struct Stripe
    {
        [FieldOffset(64)]
        public long Added;

        [FieldOffset(72)]
        public long Removed;

        [FieldOffset(80)]
        public long ReusesLeft;

        [FieldOffset(88)]
        public int RecentOperations;

        public bool TryReuse(long cost) => ReusesLeft > 0 && (ReusesLeft -= cost) >= 0;
    }
}
