using System.ComponentModel;

namespace Grid.Client.Contracts.Operator;

/// <summary>The status of one shard.</summary>
[GenerateSerializer, Immutable, Alias("Grid.ShardStatus")]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record ShardStatus
{
    /// <summary>The shard number.</summary>
    [Id(0)] public required int Shard { get; init; }

    /// <summary>The current epoch, or 0 if the shard has never had a primary.</summary>
    [Id(1)] public long Epoch { get; init; }

    /// <summary>The primary's silo, or null if the shard has no primary.</summary>
    [Id(2)] public string? Primary { get; init; }

    /// <summary>The offset of the last mutation at the primary.</summary>
    [Id(3)] public long LogEnd { get; init; }

    /// <summary>The committed offset.</summary>
    [Id(4)] public long Committed { get; init; }

    /// <summary>The silos in the in-sync set, including the primary's.</summary>
    [Id(5)] public IReadOnlyList<string> InSync { get; init; } = [];

    /// <summary>All copies that the silos reported.</summary>
    [Id(6)] public IReadOnlyList<CopyStatus> Copies { get; init; } = [];

    /// <summary>The reason why the shard is unavailable, or null if it is available.</summary>
    [Id(7)] public string? Problem { get; init; }

    /// <summary>The primary's links to its replicas.</summary>
    [Id(8)] public IReadOnlyList<LinkStatus> Links { get; init; } = [];

    /// <summary>
    /// A description of the last sync window's codec, base offset and transport. Empty before the first window of this epoch.
    /// </summary>
    [Id(9)] public string LastWindow { get; init; } = "";

    /// <summary>The silos whose replicas cannot keep up with the shard's writes.</summary>
    [Id(10)] public IReadOnlyList<string> Laggards { get; init; } = [];

    /// <summary>The desired placement of the replicas, or null if the primary chooses.</summary>
    [Id(11)] public IReadOnlyList<string>? Wanted { get; init; }

    /// <summary>Whether an operator placed the primary, so that rebalancing does not move it.</summary>
    [Id(12)] public bool Pinned { get; init; }

    /// <summary>The structured form of <see cref="LastWindow"/>, or null before the first window. It remains after the sync ends.</summary>
    [Id(13)] public SyncWindowStatus? Window { get; init; }

    /// <summary>Whether every in-sync copy is permanently lost. The shard stays unavailable until an operator accepts the loss.</summary>
    [Id(14)] public bool Lost { get; init; }

    /// <summary>The memory that one copy needs for its entries and indexes, in bytes, or 0 if the primary does not report it.</summary>
    [Id(60)] public long CopyBytes { get; init; }

    /// <summary>The part of <see cref="CopyBytes"/> that eviction cannot free.</summary>
    [Id(61)] public long NonEvictableBytes { get; init; }
}

/// <summary>The decision made when a sync window closed.</summary>
[GenerateSerializer, Immutable, Alias("Grid.SyncWindowStatus")]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record SyncWindowStatus
{
    /// <summary>The snapshot's codec, such as lz4 or none.</summary>
    [Id(0)] public required string Codec { get; init; }

    /// <summary>
    /// The reason for the codec: every_member_decodes, compression_off or member_cannot_decode, as in <c>grid.replication.rounds</c>.
    /// </summary>
    [Id(1)] public required string Reason { get; init; }

    /// <summary>The silos that shared the snapshot when it started.</summary>
    [Id(2)] public IReadOnlyList<string> Members { get; init; } = [];

    /// <summary>The members that do not decode LZ4, because of their settings or because they are faulted.</summary>
    [Id(3)] public IReadOnlyList<string> CannotDecode { get; init; } = [];

    /// <summary>The waiting silos that get the next snapshot, because of <c>Grid:MixedCohort</c> or <c>Grid:MaxCohort</c>.</summary>
    [Id(4)] public IReadOnlyList<string> LeftForNext { get; init; } = [];

    /// <summary>The transport: diskless, disk, or delta for a delta sync.</summary>
    [Id(5)] public string? Transport { get; init; }

    /// <summary>The members that received the snapshot without the dual channel.</summary>
    [Id(6)] public IReadOnlyList<string>? SingleChannel { get; init; }

    /// <summary>The earlier snapshot of the same window that used another codec, or null if the window was not split by codec.</summary>
    [Id(7)] public SyncWindowStatus? SplitFrom { get; init; }

    /// <summary>How long the window was open, in milliseconds, including its wait for one of the silo's sync slots.</summary>
    [Id(8)] public long OpenMs { get; init; }

    /// <summary>The snapshot's size before compression. 0 until it is complete, and for a delta sync.</summary>
    [Id(9)] public long RawBytes { get; init; }

    /// <summary>The size that each member received for <see cref="RawBytes"/>.</summary>
    [Id(10)] public long WireBytes { get; init; }
}

/// <summary>The status of a primary's link to one replica.</summary>
[GenerateSerializer, Immutable, Alias("Grid.LinkStatus")]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record LinkStatus
{
    /// <summary>The replica's silo.</summary>
    [Id(0)] public required string Silo { get; init; }

    /// <summary>The phase: Leaving (the record still lists the old copy), Waiting (in the sync window), Syncing or Online.</summary>
    [Id(1)] public required string Phase { get; init; }

    /// <summary>Whether the link's snapshot uses or used a separate stream.</summary>
    [Id(2)] public bool DualChannel { get; init; }

    /// <summary>The codec of the command stream, such as plain or lz4.</summary>
    [Id(3)] public required string Codec { get; init; }

    /// <summary>The size of the mutations sent since the link opened, before compression.</summary>
    [Id(4)] public long RawBytes { get; init; }

    /// <summary>The size of those mutations as sent, whether compressed or not.</summary>
    [Id(5)] public long WireBytes { get; init; }

    /// <summary>Whether compression is paused because the data is incompressible.</summary>
    [Id(6)] public bool BackingOff { get; init; }

    /// <summary>The log bytes that are waiting to be sent.</summary>
    [Id(7)] public long PinnedBytes { get; init; }

    /// <summary>The limit on pinned bytes, above which the link closes.</summary>
    [Id(8)] public long PinBudgetBytes { get; init; }

    /// <summary>The bytes that the replica buffers until it has loaded the snapshot.</summary>
    [Id(9)] public long KeptBytes { get; init; }

    /// <summary>The channel that carries the mutations: command_stream or shared_link.</summary>
    [Id(10)] public string? Channel { get; init; }

    /// <summary>The number of mutations that the command stream had carried when the replica caught up after its sync.</summary>
    [Id(11)] public long StreamedMutations { get; init; }

    /// <summary>Whether <see cref="Codec"/> applies only to items of at least 16 KiB, as on a shared link within a zone.</summary>
    [Id(12)] public bool CompressesBulkOnly { get; init; }
}
