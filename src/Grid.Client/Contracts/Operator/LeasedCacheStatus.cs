using System.ComponentModel;

namespace Grid.Client.Contracts.Operator;

/// <summary>The use of a keyspace's leased cache. The counts start again when a shard gets a new primary.</summary>
[GenerateSerializer, Immutable, Alias("Grid.LeasedCacheStatus")]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record LeasedCacheStatus
{
    /// <summary>The processes that hold leases, as <c>MACHINE:PROCESS</c>.</summary>
    [Id(0)] public string[] Holders { get; init; } = [];

    /// <summary>The reads that the holders have answered from their caches.</summary>
    [Id(1)] public long Hits { get; init; }

    /// <summary>The reads that the holders have sent to another silo.</summary>
    [Id(2)] public long Misses { get; init; }

    /// <summary>The holder that was last barred because writes waited for it, or null.</summary>
    [Id(3)] public string? LastBarred { get; init; }

    /// <summary>When <see cref="LastBarred"/> was barred.</summary>
    [Id(4)] public DateTimeOffset? LastBarredAt { get; init; }
}
