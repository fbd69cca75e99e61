using System.ComponentModel;
using Grid.Silo.Metadata.Migration;

namespace Grid.Silo.Records;

/// <summary>The properties that are fixed for the lifetime of a cluster. Persisted: never reuse a field ID or change its meaning.</summary>
/// <remarks>
/// Migration to another store leaves a marker with a shard count of -1 and the store's name in the cluster ID, so that silos of every
/// release treat the metadata as another cluster's.
/// </remarks>
[GenerateSerializer, Alias("Grid.ClusterState")]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class ClusterState : IMovable
{
    private const int MarkShards = -1;
    private const string MovedTo = "moved to ";

    /// <summary>The number of shards. In storage, 0 means that there is no cluster.</summary>
    [Id(0)] public int ShardCount { get; set; }

    /// <summary>Whether every shard record has been created. After that, a missing record means data loss.</summary>
    [Id(1)] public bool Bootstrapped { get; set; }

    /// <summary>
    /// The Orleans service that owns the metadata. Empty if an earlier version created the metadata and no silo has set the owner yet.
    /// </summary>
    [Id(2)] public string ServiceId { get; set; } = "";

    /// <summary>The Orleans cluster that owns the metadata. Empty if <see cref="ServiceId"/> is empty.</summary>
    [Id(3)] public string ClusterId { get; set; } = "";

    /// <summary>The time when lost metadata was last detected and restored, in Unix milliseconds; 0 if never.</summary>
    [Id(4)] public long LostUnixMs { get; set; }

    /// <summary>
    /// A random bootstrap ID that distinguishes this cluster from others with the same names. Empty if an earlier version bootstrapped the
    /// cluster and no silo has assigned an ID yet.
    /// </summary>
    [Id(5)] public string Founding { get; set; } = "";

    /// <summary>The format level, or 0 for the initial level. It never decreases.</summary>
    [Id(6)] public int FormatLevel { get; set; }

    /// <summary>The level that another version is about to establish, or 0. Silos that do not support it cannot start meanwhile.</summary>
    [Id(7)] public int PendingFormatLevel { get; set; }

    /// <summary>In the claim of a new cluster, the keyspaces that get the prefix rule for BullMQ. Otherwise null.</summary>
    [Id(8)] internal List<string>? BullMqKeyspaces { get; set; }

    /// <summary>
    /// The state of the cluster's first restore. Null if it is unknown, because an earlier version wrote this value or the store lost it.
    /// </summary>
    [Id(9)] public string? InitialRestore { get; set; }

    /// <summary>The level that a silo must support in order to start.</summary>
    internal int RequiredFormatLevel => Math.Max(FormatLevel, PendingFormatLevel);

    /// <summary>Whether a cluster exists or is being bootstrapped.</summary>
    internal bool IsClaimed => ShardCount != 0;

    internal ClusterState Copy() => (ClusterState)MemberwiseClone();

    /// <inheritdoc/>
    RecordMark? IMovable.Mark => ShardCount == MarkShards ? new RecordMark(ClusterId[MovedTo.Length..], "", "") : null;

    /// <inheritdoc/>
    bool IMovable.IsThere => Bootstrapped;

    /// <inheritdoc/>
    bool IMovable.IsSameAs(IMovable other) => other is ClusterState state
        && (state.FormatLevel, state.PendingFormatLevel) == (FormatLevel, PendingFormatLevel)
        && state.InitialRestore == InitialRestore
        && (state.ShardCount, state.Bootstrapped, state.ServiceId, state.ClusterId, state.LostUnixMs, state.Founding) == (ShardCount, Bootstrapped, ServiceId, ClusterId, LostUnixMs, Founding);

    /// <inheritdoc/>
    IMovable IMovable.ReplacedBy(RecordMark mark) => new ClusterState { ShardCount = MarkShards, Bootstrapped = true, ServiceId = ServiceId, ClusterId = MovedTo + mark.Store };
}
