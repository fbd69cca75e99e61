using Grid.Storage.Index;

namespace Grid.Storage;

/// <summary>The outcome of <see cref="Keyspace.LookupShared"/>.</summary>
internal enum SharedLookup
{
    /// <summary>A concurrent write interfered.</summary>
    Torn,
    Found,
    NotFound,

    /// <summary>The entry is a collection, which only the writer can read.</summary>
    Collection,
}

/// <summary>An entry that was found without the writer's lock. It may have expired.</summary>
/// <remarks>The writer can change <see cref="Value"/> at any time. Copy it, and use the copy only if <see cref="IsUnchanged"/> is true.</remarks>
internal readonly ref struct SharedEntry(SequenceStripes stripes, uint page, long sequence)
{
    public ReadOnlySpan<byte> Value { get; init; }

    public ulong Version { get; init; }

    /// <summary>Gets the expiry in Unix milliseconds, or 0 for none.</summary>
    public long ExpiryUnixMs { get; init; }

    /// <summary>Gets whether the entry has been left alone since it was found.</summary>
    public bool IsUnchanged => stripes.IsUnchanged(page, sequence);

    public bool IsExpiredAt(long nowMs) => ExpiryUnixMs != 0 && ExpiryUnixMs <= nowMs;
}
