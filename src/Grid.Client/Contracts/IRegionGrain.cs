using Grid.Client;

// Orleans derives the identity of a grain interface from its full name, which other releases know.
namespace Grid.Silo.Contracts;

/// <summary>
/// A cluster's entry point for one run of a follower. The key is random, and the grain lives on the silo that the follower reached.
/// Clusters of different releases call it, so its methods and types can only be extended.
/// </summary>
[Alias("Grid.IRegionGrain")]
internal interface IRegionGrain : IGrainWithGuidKey
{
    /// <exception cref="InvalidOperationException">A shard has no primary.</exception>
    [Alias("DescribeRegion")]
    Task<RegionDescription> DescribeRegionAsync(RoutedKeyspace[] keyspaces);

    /// <summary>Returns a version for each shard, such that each transaction is entirely before or after it.</summary>
    [Alias("TakeCut")]
    Task<ulong[]> TakeCutAsync();

    /// <summary>Adds shards to the deliveries, or restarts them.</summary>
    [Alias("StreamShards")]
    Task StreamShardsAsync(RoutedKeyspace[] keyspaces, CursorCall[] cursors);

    /// <summary>Returns a delivery: <c>ChangeRun</c> records, as the next item of one compressed stream.</summary>
    /// <param name="number">Counts from 0. Several can be requested at a time.</param>
    /// <param name="takenBytes">The <c>ShardQueue.TakenBytes</c> of each shard.</param>
    [Alias("NextDelivery")]
    Task<byte[]> NextDeliveryAsync(long number, long[] takenBytes);

    /// <summary>Makes the keyspaces read-only for a planned switch.</summary>
    [Alias("Freeze")]
    Task FreezeAsync(SwitchRequest request);

    /// <summary>Undoes a freeze, unless a later attempt has replaced it.</summary>
    [Alias("Thaw")]
    Task ThawAsync(SwitchAttempt attempt);

    /// <summary>Makes the keyspaces read-only for good, because the follower accepts writes now. It is idempotent.</summary>
    [Alias("Fence")]
    Task FenceAsync(SwitchRequest request);
}

/// <summary>The primaries of one silo, for the other silos of its cluster. The key is <c>primaries/SILO</c>.</summary>
[Alias("Grid.IRegionSiloGrain")]
internal interface IRegionSiloGrain : IGrainWithStringKey
{
    [Alias("GetHeads")]
    Task<ShardHead[]> GetHeadsAsync();

    /// <summary>Returns <c>ChangeRun</c> records for the cursors of the silo's primaries.</summary>
    /// <exception cref="InvalidOperationException">The keyspaces cannot be followed.</exception>
    [Alias("ReadLogs")]
    Task<byte[]> ReadLogsAsync(RoutedKeyspace[] keyspaces, CursorCall[] cursors);

    /// <summary>Ends the term of a shard's primary, so that the next one has at least <paramref name="epoch"/>.</summary>
    [Alias("SkipEpochs")]
    Task SkipEpochsAsync(int shard, long epoch);
}

/// <summary>Reads a snapshot of a primary; see <c>ContentReader</c>. The key is <c>region-GUID-SHARD/SILO</c>.</summary>
[Alias("Grid.IRegionReaderGrain")]
internal interface IRegionReaderGrain : IGrainWithStringKey
{
    /// <summary>Takes a snapshot in place of the previous one.</summary>
    [Alias("OpenSnapshot")]
    Task<OpenedSnapshot> OpenSnapshotAsync(string[] keyspaces, ulong salt);

    [Alias("DigestRanges")]
    Task<ulong[]> DigestRangesAsync(PageCall page);

    [Alias("ListRanges")]
    Task<(byte[] Key, ulong Version, ulong Fingerprint)[]> ListRangesAsync(PageCall page, bool[] selected);

    /// <summary>Starts sending the entries whose fingerprints are not known, and returns the first piece.</summary>
    [Alias("SendRanges")]
    Task<ContentPiece> SendRangesAsync(PageCall page, bool[] selected, ulong[] known);

    [Alias("NextRanges")]
    Task<ContentPiece> NextRangesAsync();
}

/// <summary>A keyspace as the follower routes it.</summary>
[GenerateSerializer, Immutable, Alias("Grid.RoutedKeyspace")]
internal readonly record struct RoutedKeyspace([property: Id(0)] string Name, [property: Id(1)] bool IsSingleShard)
{
    /// <summary>The text of the prefix rules, or null if there are none.</summary>
    [Id(2)] public string? PrefixRules { get; init; }
}

/// <summary>A keyspace's settings without their version, and its encoded indexes in base 64.</summary>
[GenerateSerializer, Immutable, Alias("Grid.KeyspaceFacts")]
internal sealed record KeyspaceFacts(
    [property: Id(0)] string Name, [property: Id(1)] KeyspaceSettings Settings, [property: Id(2)] string[] Indexes)
{
    /// <summary>The names of the indexes that are unique, which their encoding here does not show.</summary>
    [Id(3)] public string[]? UniqueIndexes { get; init; }

    /// <summary>The text of the prefix rules, or null if there are none.</summary>
    [Id(4)] public string? PrefixRules { get; init; }
}

/// <summary>A shard's primary.</summary>
[GenerateSerializer, Immutable, Alias("Grid.ShardHead")]
internal sealed record ShardHead(
    [property: Id(0)] int Shard,
    [property: Id(1)] string Silo,
    [property: Id(2)] Guid Lineage,
    [property: Id(3)] long Mark,
    [property: Id(4)] long Epoch)
{
    /// <summary>The committed offset.</summary>
    [Id(5)] public long Committed { get; init; }
}

/// <summary>A cluster, as a follower needs to know it.</summary>
/// <param name="Heads">The primary of each shard.</param>
/// <param name="RoutingProblem">Why the follower's routing does not fit, or null.</param>
/// <param name="LinkProblem">Why the cluster is not the origin of the keyspaces, or null.</param>
/// <param name="Freezes">The switches for which keyspaces are frozen.</param>
/// <param name="Keyspaces">The definitions of the keyspaces, in the order of the request.</param>
[GenerateSerializer, Immutable, Alias("Grid.RegionDescription")]
internal sealed record RegionDescription(
    [property: Id(0)] ShardHead[] Heads,
    [property: Id(1)] string? RoutingProblem,
    [property: Id(2)] string? LinkProblem,
    [property: Id(3)] SwitchAttempt[] Freezes,
    [property: Id(4)] KeyspaceFacts[] Keyspaces)
{
    /// <summary>Identifies the data. It changes if the cluster is created again or a shard's loss is accepted.</summary>
    public string DataId => Heads.Aggregate(0L, static (id, head) => id ^ BitConverter.ToInt64(head.Lineage.ToByteArray())).ToString("x16", null);

    public long HighestEpoch => Heads.Max(static head => head.Epoch);

    /// <summary>Also changes when a shard restarts from disk.</summary>
    public long BranchId => Heads.Aggregate(0L, static (id, head) => id ^ head.Mark);
}

/// <summary>A <c>LogCursor</c> in a call.</summary>
[GenerateSerializer, Immutable, Alias("Grid.CursorCall")]
internal readonly record struct CursorCall(
    [property: Id(0)] int Shard, [property: Id(1)] long Mark, [property: Id(2)] ulong After, [property: Id(3)] ulong[]? Prepares);

/// <summary>A <c>RangePage</c> in a call.</summary>
[GenerateSerializer, Immutable, Alias("Grid.PageCall")]
internal readonly record struct PageCall(
    [property: Id(0)] string Keyspace, [property: Id(1)] int Bits, [property: Id(2)] long First, [property: Id(3)] int Count);

/// <summary>The position of a snapshot.</summary>
/// <param name="Mark">The shard's lineage and branch.</param>
/// <param name="Version">The version of the last mutation.</param>
/// <param name="AtMs">The Unix time.</param>
/// <param name="Entries">The number of entries in each of the keyspaces.</param>
[GenerateSerializer, Immutable, Alias("Grid.OpenedSnapshot")]
internal sealed record OpenedSnapshot(
    [property: Id(0)] long Mark, [property: Id(1)] ulong Version, [property: Id(2)] long AtMs, [property: Id(3)] long[] Entries);

/// <summary>Some of the entries that a follower lacks.</summary>
/// <param name="Changes">Named changes, as the next item of the reader's compressed stream; empty if there are none.</param>
/// <param name="Unknown">In the last piece, the follower's fingerprints that match no entry. Null in the others.</param>
[GenerateSerializer, Immutable, Alias("Grid.ContentPiece")]
internal sealed record ContentPiece([property: Id(0)] byte[] Changes, [property: Id(1)] ulong[]? Unknown);

/// <summary>One attempt of a follower to take over.</summary>
/// <param name="Follower">Identifies the follower's link.</param>
/// <param name="Run">The link's run.</param>
/// <param name="Number">Counts the attempts of the run.</param>
[GenerateSerializer, Immutable, Alias("Grid.SwitchAttempt")]
internal sealed record SwitchAttempt([property: Id(0)] string Follower, [property: Id(1)] long Run, [property: Id(2)] int Number);

/// <summary>A follower's request to take over keyspaces. It is a class, so that <see cref="object.ToString"/> shows no credentials.</summary>
[GenerateSerializer, Immutable, Alias("Grid.SwitchRequest")]
internal sealed class SwitchRequest
{
    [Id(0)] public required SwitchAttempt Attempt { get; init; }

    /// <summary>The preferred name of the source's link.</summary>
    [Id(1)] public required string Name { get; init; }

    [Id(2)] public required string[] Keyspaces { get; init; }

    /// <summary>In a freeze, the URL at which the source will follow the follower, or null.</summary>
    [Id(3)] public string? Reverse { get; init; }

    [Id(4)] public Dictionary<string, string> ReverseSecrets { get; init; } = [];

    /// <summary>The <see cref="RegionDescription.DataId"/> that <see cref="Reverse"/> must lead to.</summary>
    [Id(5)] public string? DataId { get; init; }

    /// <summary>In a fence after a planned switch, the follower's position of each shard at which both sides were equal.</summary>
    [Id(6)] public byte[][] Seeds { get; init; } = [];

    /// <summary>The follower's <see cref="RegionDescription.HighestEpoch"/>.</summary>
    [Id(7)] public required long Epoch { get; init; }
}
