using Grid.Formats.Operations;

namespace Grid.Storage;

/// <summary>The sizes and counters of a keyspace. Counters start at zero when the copy is created.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct KeyspaceStatistics
{
    /// <summary>The number of entries, including expired entries that have not been deleted yet.</summary>
    public long Entries { get; init; }

    /// <summary>The total size of the keys, in bytes.</summary>
    public long KeyBytes { get; init; }

    /// <summary>The total size of the values, in bytes.</summary>
    public long ValueBytes { get; init; }

    /// <summary>The number of entries that have an expiry.</summary>
    public long EntriesWithExpiry { get; init; }

    /// <summary>The total memory of the keyspace's pages, index, large values and tables, in bytes.</summary>
    public long MemoryBytes { get; init; }

    /// <summary>The part of <see cref="MemoryBytes"/> in record pages.</summary>
    public long PageBytes { get; init; }

    /// <summary>The part of <see cref="PageBytes"/> in occupied slots.</summary>
    public long UsedSlotBytes { get; init; }

    /// <summary>The part of <see cref="MemoryBytes"/> in the index, including its directory.</summary>
    public long IndexBytes { get; init; }

    /// <summary>The part of <see cref="MemoryBytes"/> in records that are too large for a slot.</summary>
    public long LargeBytes { get; init; }

    /// <summary>The number of lookups that found a live entry.</summary>
    public long Hits { get; init; }

    /// <summary>The number of lookups that found no live entry.</summary>
    public long Misses { get; init; }

    /// <summary>The number of entries deleted because they expired.</summary>
    public long Expired { get; init; }

    /// <summary>The number of records moved by compaction.</summary>
    public long Moved { get; init; }

    /// <summary>Returns the part that clients receive.</summary>
    internal KeyspaceCounts ToCounts() => new(Entries, KeyBytes, ValueBytes, MemoryBytes, EntriesWithExpiry, Hits, Misses, Expired);
}
