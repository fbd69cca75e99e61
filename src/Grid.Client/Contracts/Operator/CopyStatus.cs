using System.ComponentModel;

namespace Grid.Client.Contracts.Operator;

/// <summary>The status of one copy of a shard.</summary>
[GenerateSerializer, Immutable, Alias("Grid.CopyStatus")]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record CopyStatus
{
    /// <summary>The shard.</summary>
    [Id(0)] public required int Shard { get; init; }

    /// <summary>The silo that holds the copy.</summary>
    [Id(1)] public required string Silo { get; init; }

    /// <summary>The first characters of the copy's id.</summary>
    [Id(2)] public required string CopyId { get; init; }

    /// <summary>Whether this is the primary's copy.</summary>
    [Id(3)] public bool IsPrimary { get; init; }

    /// <summary>The state: Empty, Loading or Complete.</summary>
    [Id(4)] public required string State { get; init; }

    /// <summary>The phase: Detached, Attaching, Loading or Following for a replica, Spare for an unused copy, and Reigning for a primary.</summary>
    [Id(5)] public required string Phase { get; init; }

    /// <summary>The epoch of the last mutation in the log.</summary>
    [Id(6)] public long Epoch { get; init; }

    /// <summary>The offset of the last mutation in the log.</summary>
    [Id(7)] public long LogEnd { get; init; }

    /// <summary>The offset of the last applied mutation.</summary>
    [Id(8)] public long Applied { get; init; }

    /// <summary>The number of entries.</summary>
    [Id(9)] public long Entries { get; init; }

    /// <summary>The memory used by the data, in bytes.</summary>
    [Id(10)] public long DataBytes { get; init; }

    /// <summary>The memory used by the log, in bytes.</summary>
    [Id(11)] public long LogBytes { get; init; }

    /// <summary>The number of entries loaded so far from an incoming snapshot.</summary>
    [Id(12)] public long LoadedEntries { get; init; }

    /// <summary>The bytes received so far from an incoming snapshot.</summary>
    [Id(13)] public long LoadedWireBytes { get; init; }

    /// <summary>The uncompressed size of those bytes.</summary>
    [Id(14)] public long LoadedRawBytes { get; init; }

    /// <summary>
    /// Whether the replica received three corrupt payloads in a row. This stays true, even after a plaintext sync, until no corrupt payload
    /// arrives for <c>Grid:FaultedMs</c> or an operator changes the transfer settings.
    /// </summary>
    [Id(15)] public bool Faulted { get; init; }

    /// <summary>The error in the latest corrupt payload. Empty unless <see cref="Faulted"/> is true.</summary>
    [Id(16)] public string Fault { get; init; } = "";
}

/// <summary>The content digest of one copy.</summary>
[GenerateSerializer, Immutable, Alias("Grid.CopyDigest")]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record CopyDigest
{
    /// <summary>The shard.</summary>
    [Id(0)] public required int Shard { get; init; }

    /// <summary>The silo that holds the copy.</summary>
    [Id(1)] public required string Silo { get; init; }

    /// <summary>Whether this is the primary's copy.</summary>
    [Id(2)] public bool IsPrimary { get; init; }

    /// <summary>The offset of the last mutation included in the digest.</summary>
    [Id(3)] public long Offset { get; init; }

    /// <summary>The number of entries.</summary>
    [Id(4)] public long Entries { get; init; }

    /// <summary>An order-independent digest of the keyspace, key, value, expiry and version of every entry.</summary>
    [Id(5)] public string Digest { get; init; } = "";

    /// <summary>The reason why there is no digest, or null if there is one.</summary>
    [Id(6)] public string? Problem { get; init; }

    /// <summary>The digest of the copy's client sessions, or empty if there is none.</summary>
    [Id(7)] public string Sessions { get; init; } = "";

    /// <summary>The digest of the sessions without their records, or null if there is a <see cref="Problem"/>.</summary>
    [Id(8)] internal string? SessionMarkers { get; init; }
}
