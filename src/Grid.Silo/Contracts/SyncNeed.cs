namespace Grid.Silo.Contracts;

/// <summary>Why a shard needs a new replica, which decides how much memory the replica may take.</summary>
[GenerateSerializer, Alias("Grid.SyncPurpose")]
internal enum SyncPurpose
{
    /// <summary>A move, or a copy that the shard can do without. It must leave memory for writes.</summary>
    Optional = 0,

    /// <summary>The replacement of a lost copy that the shard needs. It may exceed <c>Grid:MemoryMax</c>, but must fit the heap.</summary>
    LostCopy = 1,

    /// <summary>All copies are on silos that are leaving. The sync is always attempted.</summary>
    LastCopy = 2,
}

/// <summary>The memory that a primary asks of the silo of a new replica.</summary>
/// <param name="Bytes">The size of the shard's non-evictable data.</param>
/// <param name="Purpose">Why the shard needs the replica.</param>
[GenerateSerializer, Immutable, Alias("Grid.SyncNeed")]
internal sealed record SyncNeed([property: Id(0)] long Bytes, [property: Id(1)] SyncPurpose Purpose);
