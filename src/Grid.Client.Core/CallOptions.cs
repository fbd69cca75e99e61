namespace Grid.Client;

/// <summary>Specifies the guarantee that a write has when it is acknowledged.</summary>
public enum Durability
{
    /// <summary>
    /// Every copy in the shard's in-sync set has the write. If the set includes a replica, the write survives the loss of a silo. If the
    /// silos have data directories, it also survives the end of all their processes, but not a power failure of all their machines.
    /// </summary>
    Replicated = 0,

    /// <summary>The primary has applied the write. The write is lost if the primary fails before replicating it.</summary>
    Primary = 1,

    /// <summary>
    /// Every copy in the shard's in-sync set has the write on disk, so it survives the simultaneous loss of all silos, including a power
    /// failure. The silos need a data directory: if an in-sync copy is not persisted, the write fails with
    /// <see cref="GridNotPersistedException"/>. A write whose condition fails completes once the state that it observed is on disk.
    /// </summary>
    Persisted = 2,
}

/// <summary>Specifies the consistency of a read.</summary>
public enum ReadMode
{
    /// <summary>
    /// Reads the latest committed value, from the nearest copy that can prove that it has it. Single-key operations are linearizable.
    /// </summary>
    Linearizable = 0,

    /// <summary>
    /// Reads committed data from the primary without checking its lease. The value can be briefly stale after the primary changes.
    /// </summary>
    Primary = 1,

    /// <summary>
    /// Reads committed data without a network call: from a copy on the caller's own silo, or from the near cache of a client outside the
    /// silos. The data is at most <see cref="CallOptions.MaxStaleness"/> old. If none is that fresh, the read is
    /// <see cref="Linearizable"/>.
    /// </summary>
    /// <remarks>
    /// Inside a silo, a local read is not ordered with the client's other operations, so it can miss the client's own acknowledged write.
    /// The near cache shows the client's own writes. Reads from one copy never go back in time, but a later read from a different copy or
    /// the near cache can return an older value. Scans and statistics always use the primaries.
    /// </remarks>
    Local = 2,
}

/// <summary>
/// Options for one call. A null property uses the value from <see cref="KeyspaceOptions"/>, then from <see cref="GridClientOptions"/>.
/// </summary>
public readonly record struct CallOptions
{
    /// <summary>The durability of a write, or null for the keyspace's default.</summary>
    public Durability? Durability { get; init; }

    /// <summary>The consistency of a read, or null for the keyspace's default.</summary>
    public ReadMode? ReadMode { get; init; }

    /// <summary>
    /// The maximum staleness of a <see cref="ReadMode.Local"/> read, from 1 ms to 1 day, or null for the keyspace's default.
    /// </summary>
    public TimeSpan? MaxStaleness { get; init; }

    /// <summary>
    /// The timeout of the call, including queuing and retries, from 1 ms to 1 day, or null for the keyspace's default. Timeouts are checked
    /// every 15 ms.
    /// </summary>
    public TimeSpan? Timeout { get; init; }

    /// <summary>
    /// Whether <c>UpdateAsync</c> erases the stored members that its type doesn't know, or null for the keyspace's default. For a
    /// transaction, use <see cref="GridTransactionOptions.DropUnknownMembers"/>.
    /// </summary>
    public bool? DropUnknownMembers { get; init; }
}

/// <summary>
/// Defaults for the calls made through one keyspace object. A null property uses the value from <see cref="GridClientOptions"/>.
/// </summary>
public sealed record KeyspaceOptions
{
    /// <summary>The durability of writes, or null for the client's default.</summary>
    public Durability? Durability { get; init; }

    /// <summary>The consistency of reads, or null for the client's default.</summary>
    public ReadMode? ReadMode { get; init; }

    /// <summary>
    /// The maximum staleness of <see cref="ReadMode.Local"/> reads, from 1 ms to 1 day, or null for the client's default.
    /// </summary>
    public TimeSpan? MaxStaleness { get; init; }

    /// <summary>The timeout of each call, from 1 ms to 1 day, or null for the client's default.</summary>
    public TimeSpan? Timeout { get; init; }

    /// <summary>
    /// The time to live of entries written without one, from 1 ms to 100 years, or null to use <see cref="KeyspaceSettings.TimeToLive"/>.
    /// A collection gets it when it is created, which also needs the permission to read. It does not apply to counters, to expiry changes
    /// or to the writes of a procedure.
    /// </summary>
    public TimeSpan? TimeToLive { get; init; }

    /// <summary>The serializer for keys and values that have no built-in encoding, or null for the client's serializer.</summary>
    public IGridSerializer? Serializer { get; init; }

    /// <summary>
    /// How keys without a built-in encoding are encoded. Null has the bytes of <see cref="KeyEncoding.Serialized"/>, but a call throws
    /// <see cref="GridSerializationException"/> if equal keys of its type can have different bytes.
    /// <see cref="KeyEncoding.Normalized"/> requires the default serializer.
    /// </summary>
    public KeyEncoding? KeyEncoding { get; init; }

    /// <summary>
    /// The same as <see cref="KeyEncoding"/> for the fields of hashes and the members of sets, sorted sets and HyperLogLogs. To search a
    /// list for an element whose equal values can have different bytes, declare <see cref="KeyEncoding.Serialized"/>. That is also the
    /// default if the keys have it.
    /// </summary>
    public KeyEncoding? MemberEncoding { get; init; }

    /// <summary>
    /// Whether updates and transactions erase the stored members that their types don't know, without a report. The default is false,
    /// which keeps those members for another release of the application.
    /// </summary>
    public bool DropUnknownMembers { get; init; }
}
