using Grid.Storage;

namespace Grid.Replication.Primary;

/// <summary>The limits and eviction policy of a keyspace. The limits apply to all of its shards together.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record KeyspaceBounds
{
    /// <summary>The maximum number of entries.</summary>
    public long EntriesMax { get; init; } = long.MaxValue;

    /// <summary>The maximum sum of <see cref="Keyspace.EntryBytes"/>.</summary>
    public long BytesMax { get; init; } = long.MaxValue;

    /// <summary>
    /// The policy applied at these limits and when a silo with a copy is low on memory. Without one, writes are rejected.
    /// </summary>
    public EvictionPolicy Eviction { get; init; }

    /// <summary>The default time to live in milliseconds, or 0 for none.</summary>
    public long TimeToLiveMs { get; init; }

    /// <summary>
    /// The time in milliseconds without a read or write at the primary after which an entry is removed, or 0 to disable this.
    /// </summary>
    public long IdleMs { get; init; }

    /// <summary>Whether one shard has all entries, so that its primary needs no other silo to enforce the limits.</summary>
    internal bool IsSingleShard { get; init; }
}
