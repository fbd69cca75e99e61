namespace Grid.Client;

/// <summary>The state of a keyspace's backing store, on the primaries of one silo or of the whole cluster.</summary>
public sealed record BackingStoreStatus
{
    /// <summary>The keyspace.</summary>
    public required string Keyspace { get; init; }

    /// <summary>The number of keys whose latest write or delete is not stored yet, including those that are set aside.</summary>
    public long UnsavedEntries { get; init; }

    /// <summary>The age of the oldest unsaved write that is not set aside, or zero if there is none.</summary>
    public TimeSpan OldestUnsavedAge { get; init; }

    /// <summary>The number of keys that failed while the store accepted others. They are retried in the background.</summary>
    public long SetAsideEntries { get; init; }

    /// <summary>Whether a shard has unsaved entries, and its latest attempt to store a batch failed or timed out.</summary>
    public bool IsFailing { get; init; }

    /// <summary>The number of shards that have reached <see cref="BackingStoreOptions.MaxUnsavedEntriesPerShard"/>.</summary>
    public int FullShards { get; init; }

    /// <summary>
    /// The latest error of loading or storing, which may have passed since, or null if the current primaries have had none.
    /// </summary>
    public string? LastError { get; init; }

    /// <summary>The time of <see cref="LastError"/>, or null.</summary>
    public DateTimeOffset? LastErrorAt { get; init; }

    /// <summary>
    /// The reason why a silo refuses to load and write keys, such as a missing registration, with its remedy; otherwise null.
    /// </summary>
    public string? Problem { get; init; }

    /// <summary>Whether a silo is still running its <see cref="BackingStoreOptions.Preload"/>.</summary>
    public bool IsPreloading { get; init; }

    /// <summary>The number of keys that the preload has processed. For several silos, it is the highest.</summary>
    public long PreloadedKeys { get; init; }

    /// <summary>When writes are stored.</summary>
    public BackingStoreMode Mode { get; init; }

    /// <summary>The value of <see cref="BackingStoreOptions.MaxUnsavedEntriesPerShard"/>, or 0 if the store is not registered.</summary>
    public int MaxUnsavedEntriesPerShard { get; init; }

    /// <summary>The reason why the store refuses all writes, such as a save hook that would store a wrong row; otherwise null.</summary>
    public string? Refusal { get; init; }

    /// <summary>Combines this status with that of other shards or silos for the same keyspace.</summary>
    /// <param name="other">The other status.</param>
    public BackingStoreStatus Combine(BackingStoreStatus other)
    {
        ArgumentNullException.ThrowIfNull(other);
        BackingStoreStatus latest = LastErrorAt is null || other.LastErrorAt > LastErrorAt ? other : this;
        return new BackingStoreStatus
        {
            Keyspace = Keyspace,
            UnsavedEntries = UnsavedEntries + other.UnsavedEntries,
            OldestUnsavedAge = OldestUnsavedAge > other.OldestUnsavedAge ? OldestUnsavedAge : other.OldestUnsavedAge,
            SetAsideEntries = SetAsideEntries + other.SetAsideEntries,
            IsFailing = IsFailing || other.IsFailing,
            FullShards = FullShards + other.FullShards,
            LastError = latest.LastError,
            LastErrorAt = latest.LastErrorAt,
            Problem = Problem ?? other.Problem,
            Refusal = Refusal ?? other.Refusal,
            IsPreloading = IsPreloading || other.IsPreloading,
            PreloadedKeys = Math.Max(PreloadedKeys, other.PreloadedKeys),
            Mode = MaxUnsavedEntriesPerShard > 0 ? Mode : other.Mode,
            MaxUnsavedEntriesPerShard = Math.Max(MaxUnsavedEntriesPerShard, other.MaxUnsavedEntriesPerShard),
        };
    }
}

/// <summary>An unsaved write or delete that failed while the backing store accepted others.</summary>
/// <param name="Key">The entry's key.</param>
/// <param name="IsDelete">Whether the unsaved change is a delete.</param>
/// <param name="UnsavedSince">The time of the oldest unsaved write of the key.</param>
/// <param name="Error">The store's error.</param>
public sealed record SetAsideEntry(GridKey Key, bool IsDelete, DateTimeOffset UnsavedSince, string Error)
{
    /// <summary>
    /// Gets whether another writer has changed the row first. The key then has the row again, and the value is never retried.
    /// </summary>
    public bool IsConflict { get; init; }

    /// <summary>
    /// Gets the rejected value. It is empty for a delete, and beyond 1 MiB of values in one shard.
    /// </summary>
    public ReadOnlyMemory<byte> Value { get; init; }

    /// <summary>Returns whether two entries describe the same rejection. It does not compare their values.</summary>
    public bool Equals(SetAsideEntry? other) =>
        other is not null && Key == other.Key && IsDelete == other.IsDelete && UnsavedSince == other.UnsavedSince && Error == other.Error;

    /// <inheritdoc/>
    public override int GetHashCode() => HashCode.Combine(Key, UnsavedSince);
}

/// <summary>The progress of a preload.</summary>
/// <param name="Keys">The number of keys processed.</param>
/// <param name="Found">The number of those that exist.</param>
public readonly record struct PreloadProgress(long Keys, long Found);
