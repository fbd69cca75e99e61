namespace Grid.Client.Contracts;

/// <summary>Provides cluster-wide information. The grain key is 0.</summary>
[Alias("Grid.IGridManagementGrain")]
public interface IGridManagementGrain : IGrainWithIntegerKey
{
    /// <summary>Returns the information that a client needs before its first operation. The shard count and limits never change.</summary>
    [Alias("GetClusterInfo")]
    ValueTask<ClusterInfo> GetClusterInfo();
}

/// <summary>The information that a client needs about a cluster.</summary>
/// <param name="ShardCount">The number of shards, from 1 to <see cref="ShardCountMax"/>.</param>
/// <param name="KeyBytesMax">The maximum key size that the silos accept, in bytes.</param>
/// <param name="ValueBytesMax">The maximum value size that the silos accept, in bytes.</param>
/// <param name="Version">The version of the responding silo.</param>
[GenerateSerializer]
[Immutable]
[Alias("Grid.ClusterInfo")]
public sealed record ClusterInfo(
    [property: Id(0)] int ShardCount,
    [property: Id(1)] int KeyBytesMax,
    [property: Id(2)] int ValueBytesMax,
    [property: Id(3)] string Version)
{
    // Version 0.8.0 sends fields 4 and 5.

    /// <summary>The cluster's format level, or 0 while the silo starts. A client of version 0.8.0 checks it.</summary>
    [Id(6)]
    internal int FormatLevel { get; init; }

    /// <summary>The version of the routing, or 0 if it has never changed.</summary>
    [Id(7)]
    internal long RoutingVersion { get; init; }

    /// <summary>The keyspaces that are kept in one shard, or null if the routing has never changed.</summary>
    [Id(8)]
    internal string[]? SingleShardKeyspaces { get; init; }

    /// <summary>The prefix rules by keyspace, or null if there are none.</summary>
    [Id(9)]
    internal Dictionary<string, string>? PrefixRules { get; init; }

    /// <summary>The number of changes of prefix rules that have begun to move keys.</summary>
    [Id(10)]
    internal long Conversions { get; init; }

    /// <summary>The keyspaces whose writes can wait for a database, or null.</summary>
    [Id(11)]
    internal string[]? WriteThroughKeyspaces { get; init; }

    /// <summary>The keyspaces that have backing stores, or null.</summary>
    [Id(12)]
    internal string[]? BackedKeyspaces { get; init; }

    /// <summary>For each keyspace whose store tracks changes, the members that it stores despite <c>[JsonIgnore]</c>. It can be null.</summary>
    [Id(13)]
    internal Dictionary<string, string[]>? IgnoredColumns { get; init; }

    /// <summary>The maximum shard count that a client accepts.</summary>
    public const int ShardCountMax = 65_536;
}
