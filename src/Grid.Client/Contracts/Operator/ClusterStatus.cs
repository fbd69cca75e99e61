using System.ComponentModel;

namespace Grid.Client.Contracts.Operator;

/// <summary>The status of the cluster at one point in time.</summary>
[GenerateSerializer, Immutable, Alias("Grid.ClusterStatus")]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record ClusterStatus
{
    /// <summary>The one warning about missing copies that a single silo with development settings has.</summary>
    internal const string DevelopmentNote =
        "This is a single development silo, so it has the only copy of the data. Start another silo to add replicas.";

    /// <summary>The silos, ordered by name.</summary>
    [Id(0)] public required IReadOnlyList<SiloStatus> Silos { get; init; }

    /// <summary>The shards, ordered by number.</summary>
    [Id(1)] public required IReadOnlyList<ShardStatus> Shards { get; init; }

    /// <summary>The desired number of replicas for each shard.</summary>
    [Id(2)] public required int Replicas { get; init; }

    /// <summary>Warnings about weak guarantees and missing copies, most important first.</summary>
    [Id(3)] public required IReadOnlyList<string> Warnings { get; init; }

    /// <summary>The progress of rebalancing, or null if no silo is leading it.</summary>
    [Id(4)] public RebalanceStatus? Rebalance { get; init; }

    /// <summary>The status of the embedded metadata store, or null if an external store is used.</summary>
    [Id(5)] public RecordsStatus? Records { get; init; }

    /// <summary>The keyspaces that have limits, ordered by name, or null if the cluster reports none.</summary>
    [Id(6)] public IReadOnlyList<LimitedKeyspace>? Limited { get; init; }

    /// <summary>The cluster's format level.</summary>
    [Id(7)] public int FormatLevel { get; init; }

    /// <summary>The state of the keyspaces that have a backing store, ordered by name, or null if there are none.</summary>
    [Id(8)] public IReadOnlyList<BackingStoreStatus>? BackingStores { get; init; }

    /// <summary>The warnings about resources, which <see cref="Warnings"/> has as text.</summary>
    [Id(9)] internal ResourceWarning[]? ResourceWarnings { get; init; }

    /// <summary>The conditions that need no action. They are separate, because an earlier <c>grid doctor</c> would warn of them.</summary>
    [Id(60)] internal ResourceWarning[]? ResourceNotes { get; init; }
}

/// <summary>The progress of rebalancing.</summary>
[GenerateSerializer, Immutable, Alias("Grid.RebalanceStatus")]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record RebalanceStatus
{
    /// <summary>The silo that leads rebalancing.</summary>
    [Id(0)] public required string Leader { get; init; }

    /// <summary>The state: Settled, Moving, Waiting (see <see cref="Reason"/>) or Paused (Grid:Rebalance is false).</summary>
    [Id(1)] public required string State { get; init; }

    /// <summary>The number of shards that are being moved.</summary>
    [Id(2)] public int Moving { get; init; }

    /// <summary>The number of shards that are not in their desired placement, including those being moved.</summary>
    [Id(3)] public int Left { get; init; }

    /// <summary>The number of shards moved since the cluster was last settled.</summary>
    [Id(4)] public int Done { get; init; }

    /// <summary>The number of bytes left to copy.</summary>
    [Id(5)] public long BytesLeft { get; init; }

    /// <summary>The estimated remaining time in milliseconds, or null if it is unknown.</summary>
    [Id(6)] public long? RemainingMs { get; init; }

    /// <summary>The address of the silo that attracts the primaries (Grid:PrimaryAffinity), or null if they are balanced.</summary>
    [Id(7)] public string? Affinity { get; init; }

    /// <summary>Why balancing waits or leaves out a silo, or null if it does not or the leader does not report it.</summary>
    [Id(8)] public string? Reason { get; init; }
}
