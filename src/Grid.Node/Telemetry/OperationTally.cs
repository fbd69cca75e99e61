using Grid.Formats.Operations;

namespace Grid.Node.Telemetry;

/// <summary>Counts the operations on one keyspace in this silo's primaries, by kind and outcome.</summary>
/// <remarks>Thread-safe. Striped, so that primaries rarely share a cache line.</remarks>
internal sealed class OperationTally(string keyspace)
{
    /// <summary>The number of operation kinds, including 0.</summary>
    public const int Kinds = 13;

    /// <summary>The number of outcomes, rounded up to whole cache lines.</summary>
    public const int Statuses = 16;

    private const int Stripes = 8;
    private const int Cells = Kinds * Statuses;

    private readonly long[] _counts = new long[Stripes * Cells];
    private long _expired;
    private long _evicted;

    /// <summary>The keyspace name, or the placeholder for all other keyspaces.</summary>
    public string Keyspace { get; } = keyspace;

    /// <summary>The number of expired entries.</summary>
    public long Expired => Volatile.Read(ref _expired);

    /// <summary>The number of evicted entries.</summary>
    public long Evicted => Volatile.Read(ref _evicted);

    /// <summary>Counts operations.</summary>
    public void Add(OperationKind kind, OperationStatus status, int count, int stripe) =>
        Interlocked.Add(ref _counts[((stripe & (Stripes - 1)) * Cells) + ((int)kind * Statuses) + (int)status], count);

    /// <summary>Counts an expired entry.</summary>
    public void AddExpired() => Interlocked.Increment(ref _expired);

    /// <summary>Counts an evicted entry.</summary>
    public void AddEvicted() => Interlocked.Increment(ref _evicted);

    /// <summary>Returns the number of operations with a kind and outcome.</summary>
    public long Of(OperationKind kind, OperationStatus status)
    {
        long sum = 0;
        for (int at = ((int)kind * Statuses) + (int)status; at < _counts.Length; at += Cells)
            sum += Volatile.Read(ref _counts[at]);
        return sum;
    }

    /// <summary>Adds all counts to <paramref name="cells"/>.</summary>
    public void AddTo(long[] cells)
    {
        for (int i = 0; i < _counts.Length; i++)
            cells[i % Cells] += Volatile.Read(ref _counts[i]);
    }

    /// <summary>Allocates an array for <see cref="AddTo"/>.</summary>
    public static long[] NewCells() => new long[Cells];
}
