using System.ComponentModel;

namespace Grid.Client.Contracts.Operator;

/// <summary>The progress of migrating the cluster metadata (membership and shard records) to another store.</summary>
[GenerateSerializer, Immutable, Alias("Grid.RecordsMove")]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record RecordsMove
{
    /// <summary>The source store, as named in <c>Clustering:Provider</c>, or empty if the silo knows only one store.</summary>
    [Id(0)] public string From { get; init; } = "";

    /// <summary>The destination store.</summary>
    [Id(1)] public string To { get; init; } = "";

    /// <summary>The number of migrated records.</summary>
    [Id(2)] public int Moved { get; init; }

    /// <summary>The total number of records: one for each shard, one for the membership and one for the cluster state.</summary>
    [Id(3)] public int Records { get; init; }

    /// <summary>Whether the old store is now needed only by silos that are still configured for it.</summary>
    [Id(4)] public bool Done { get; init; }

    /// <summary>The reason why the migration cannot start or continue, or null if it can.</summary>
    [Id(5)] public string? Obstacle { get; init; }
}
