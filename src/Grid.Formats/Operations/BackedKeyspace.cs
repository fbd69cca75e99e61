namespace Grid.Formats.Operations;

/// <summary>When writes reach a backing store. The numbers are those of the public enumeration, and are part of the protocol.</summary>
internal enum StoreMode
{
    WriteBehind = 0,
    WriteThrough = 1,
    ReadOnly = 2,
}

/// <summary>How one silo serves a keyspace that has a backing store in the cluster, or whose store is registered on that silo.</summary>
/// <param name="Mode">When writes are stored.</param>
internal sealed record BackedKeyspace(StoreMode Mode)
{
    /// <summary>
    /// Whether the cluster has yet to record the store. Misses and writes then wait, unless there is a <see cref="Problem"/>.
    /// </summary>
    public bool IsPending { get; init; }

    /// <summary>The reason why the silo refuses misses and writes, with its remedy, or null.</summary>
    public string? Problem { get; init; }

    public int WriteDelayMs { get; init; }

    public int MaxBatchSize { get; init; }

    /// <summary>The limit for each shard, or 0 if the silo has no usable registration.</summary>
    public int MaxUnsavedEntries { get; init; }

    public int AbsenceMs { get; init; }

    /// <summary>How long before its expiry a read reloads an entry, or 0.</summary>
    public int RefreshAheadMs { get; init; }

    public bool AllowsScans { get; init; }

    /// <summary>How long a write-through is retried while its row is locked.</summary>
    public int TimeoutMs { get; init; }

    /// <summary>The rules of a tracking store, or null for a store that replaces whole rows.</summary>
    public IRowRules? Rules { get; init; }

    /// <summary>Whether each write must be marked as unsaved.</summary>
    public bool MarksWrites => Mode != StoreMode.ReadOnly && !IsPending;

    /// <summary>Whether the silo can store the entries that are marked.</summary>
    public bool CanStore => Mode != StoreMode.ReadOnly && MaxUnsavedEntries > 0;

    /// <summary>Whether writes must have the concurrency tokens of their rows.</summary>
    public bool ChecksTokens => MarksWrites && Rules is { HasConcurrencyTokens: true };

    /// <summary>Whether any write can wait for the database.</summary>
    public bool MayWriteThrough => WritesThrough(isDelete: true) || (Mode == StoreMode.WriteBehind && Rules is { MayNeedVerdict: true });

    /// <summary>Returns the error for a scan or query, starting with its code.</summary>
    public static string ScanError(string keyspace) =>
        $"{StoreErrorCodes.Unsupported} Keyspace '{keyspace}' has a backing store, so a scan or query would miss the rows that are not in "
        + "memory. Query the database, or set AllowPartialScans in the store's options";

    /// <summary>Returns whether a change is stored before it takes effect.</summary>
    public bool WritesThrough(bool isDelete) =>
        Mode == StoreMode.WriteThrough || (isDelete && Mode == StoreMode.WriteBehind && Rules is { DeletesCascade: true });

    /// <summary>Returns whether a read of an entry with this expiry should start to reload it.</summary>
    public bool IsRefreshDue(long expiryUnixMs, long nowMs) =>
        RefreshAheadMs > 0 && expiryUnixMs != 0 && expiryUnixMs - nowMs <= RefreshAheadMs;
}
