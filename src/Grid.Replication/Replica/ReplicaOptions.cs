using Grid.Replication.Delta;
using Grid.Replication.Links;
using Grid.Replication.Log;

namespace Grid.Replication.Replica;

/// <summary>The settings of a replica. The caller validates them. See the Grid section of the configuration reference.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record ReplicaOptions
{
    /// <summary>The capabilities that the replica advertises.</summary>
    public ReplicaCapabilities Capabilities { get; init; } = ReplicaCapabilities.Lz4 | ReplicaCapabilities.DualChannel;

    /// <summary>Whether the old data is kept during a load.</summary>
    public LoadMode LoadMode { get; init; }

    /// <summary>The settings of delta syncs, or null to accept none.</summary>
    internal DeltaOptions? Delta { get; init; }

    /// <summary>The maximum age of the backlog in milliseconds, or 0 for no limit.</summary>
    public long BacklogMsMax { get; init; } = 3_600_000;

    /// <summary>The maximum decompressed size of a command stream item in bytes, in addition to one mutation of the maximum size.</summary>
    public int ItemBytesMax { get; init; } = 1 << 20;

    /// <summary>The size of the backlog in bytes, from which other replicas can resync if this copy becomes primary.</summary>
    public long BacklogBytesMax { get; init; } = 16L << 20;

    /// <summary>The silo's budget, from which the backlog can borrow beyond <see cref="BacklogBytesMax"/>.</summary>
    internal BacklogBudget BacklogBudget { get; init; }

    /// <summary>
    /// The maximum mutation bytes buffered during a load. The attach request carries this limit, and the primary respects it.
    /// </summary>
    public long KeptBytesMax { get; init; } = 128L << 20;

    /// <summary>The time in milliseconds without an item from the primary after which the replica reattaches.</summary>
    public int ReplicaTimeoutMs { get; init; } = 2000;

    /// <summary>The silence in milliseconds that a sync in progress survives, if that exceeds <see cref="ReplicaTimeoutMs"/>.</summary>
    internal int MaxSyncPauseMs { get; init; }

    /// <summary>The initial delay in milliseconds before an attach is retried. It doubles with each failure, with jitter.</summary>
    public int BackoffMs { get; init; } = 50;

    /// <summary>The maximum delay in milliseconds before an attach is retried.</summary>
    public int BackoffMaxMs { get; init; } = 2000;

    /// <summary>The time in milliseconds without a corrupt payload after which a faulted replica requests compression again.</summary>
    public long FaultedMs { get; init; } = 600_000;

    /// <summary>The number of storage maintenance steps per tick. Each takes less than a microsecond.</summary>
    public int UpkeepSteps { get; init; } = 256;

    /// <summary>
    /// The number of committed mutations from which an item with further mutations applies them. Fewer wait for the next tick or heartbeat,
    /// because applying many at once overlaps their cache misses and acknowledging does not depend on it.
    /// </summary>
    internal int MinAppliedTogether { get; init; } = 1;

    /// <summary>Whether the replica may ask for read leases.</summary>
    internal bool ReadLeases { get; init; }

    /// <summary>The maximum key size in a snapshot, in bytes.</summary>
    public int KeyBytesMax { get; init; } = 64 << 10;

    /// <summary>The maximum value size in a snapshot, in bytes.</summary>
    public int ValueBytesMax { get; init; } = 64 << 20;
}
