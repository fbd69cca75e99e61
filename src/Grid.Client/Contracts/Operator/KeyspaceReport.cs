using System.ComponentModel;

namespace Grid.Client.Contracts.Operator;

/// <summary>A keyspace's size, and its operation counts since the silos started.</summary>
[GenerateSerializer, Immutable, Alias("Grid.KeyspaceReport")]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record KeyspaceReport
{
    /// <summary>The keyspace name.</summary>
    [Id(0)] public required string Name { get; init; }

    /// <summary>The number of entries, excluding replicas.</summary>
    [Id(1)] public long Entries { get; init; }

    /// <summary>The total size of the keys and values, in bytes.</summary>
    [Id(2)] public long DataBytes { get; init; }

    /// <summary>The memory used at the primaries, in bytes.</summary>
    [Id(3)] public long MemoryBytes { get; init; }

    /// <summary>The memory used at the replicas, in bytes.</summary>
    [Id(4)] public long ReplicaMemoryBytes { get; init; }

    /// <summary>The number of read operations.</summary>
    [Id(5)] public long Reads { get; init; }

    /// <summary>The number of write operations.</summary>
    [Id(6)] public long Writes { get; init; }

    /// <summary>The number of key reads that found an entry.</summary>
    [Id(7)] public long Hits { get; init; }

    /// <summary>The number of key reads that found no entry.</summary>
    [Id(8)] public long Misses { get; init; }

    /// <summary>The number of expired entries.</summary>
    [Id(9)] public long Expired { get; init; }

    /// <summary>The number of operations that were rejected or had an unknown outcome.</summary>
    [Id(10)] public long Failed { get; init; }

    /// <summary>The size in each shard. Set only when a single keyspace was requested.</summary>
    [Id(11)] public IReadOnlyList<KeyspaceShare> Shares { get; init; } = [];

    /// <summary>The number of evicted entries.</summary>
    [Id(12)] public long Evicted { get; init; }

    /// <summary>The number of entries that have an expiry.</summary>
    [Id(13)] internal long WithExpiry { get; init; }

    /// <summary>The eviction policy that is in force, which a profile can set.</summary>
    [Id(14)] internal string? Eviction { get; init; }
}

/// <summary>The size of a keyspace at one shard's primary.</summary>
/// <param name="Shard">The shard.</param>
/// <param name="Silo">The primary's silo.</param>
/// <param name="Entries">The number of entries.</param>
/// <param name="MemoryBytes">The memory used, in bytes.</param>
[GenerateSerializer, Immutable, Alias("Grid.KeyspaceShare")]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record KeyspaceShare([property: Id(0)] int Shard, [property: Id(1)] string Silo, [property: Id(2)] long Entries, [property: Id(3)] long MemoryBytes);

/// <summary>The keyspace reports for the whole cluster.</summary>
[GenerateSerializer, Immutable, Alias("Grid.KeyspacePage")]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record KeyspacePage
{
    /// <summary>The keyspaces, ordered by name.</summary>
    [Id(0)] public required IReadOnlyList<KeyspaceReport> Keyspaces { get; init; }

    /// <summary>The silos that did not respond in time. Their data is not counted.</summary>
    [Id(1)] public required IReadOnlyList<string> Silent { get; init; }

    /// <summary>The keyspaces with stored settings, routing or indexes, even empty ones.</summary>
    [Id(2)] internal string[]? Defined { get; init; }

    /// <summary>The prefix rules by keyspace.</summary>
    [Id(3)] internal Dictionary<string, string>? PrefixRules { get; init; }
}
