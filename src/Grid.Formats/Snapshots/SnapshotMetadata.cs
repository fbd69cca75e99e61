using Grid.Formats.Mutations;

namespace Grid.Formats.Snapshots;

/// <summary>Identifies the shard and position of a snapshot. Immutable.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record SnapshotMetadata
{
    /// <summary>The current snapshot format version.</summary>
    public const int CurrentFormat = 1;

    /// <summary>The shard's number, 0 or more.</summary>
    public required int Shard { get; init; }

    /// <summary>The lineage of the data. Positions from different lineages are not comparable.</summary>
    public required string Lineage { get; init; }

    /// <summary>The last mutation that the snapshot contains.</summary>
    public required LogPosition BasePosition { get; init; }

    /// <summary>Where each epoch up to the base position began, ascending.</summary>
    public required IReadOnlyList<EpochStart> History { get; init; }
}

/// <summary>The size of a snapshot.</summary>
/// <param name="Entries">The number of entries in all keyspaces.</param>
/// <param name="RawBytes">The length of the uncompressed RDB file in bytes, checksum included.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct SnapshotTotals(long Entries, long RawBytes);

/// <summary>The compression of a snapshot's RDB file.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum SnapshotCodec
{
    /// <summary>No compression.</summary>
    None,

    /// <summary>LZ4, in a VCS frame.</summary>
    Lz4,

    /// <summary>Zstandard, in a VCS frame.</summary>
    Zstd,
}
