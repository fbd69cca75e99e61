namespace Grid.Formats.Operations;

/// <summary>The type of an operation. The values are part of the wire format; never reuse one.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum OperationKind : byte
{
    /// <summary>Reads an entry: value, version, expiry.</summary>
    Get = 1,

    /// <summary>Reads an entry's version and expiry without its value.</summary>
    Peek = 2,

    /// <summary>Writes an entry if its <see cref="WriteCondition"/> holds.</summary>
    Set = 3,

    /// <summary>Removes an entry if its <see cref="WriteCondition"/> holds.</summary>
    Delete = 4,

    /// <summary>Sets or removes the expiry of an existing entry.</summary>
    Expire = 5,

    /// <summary>Adds to a signed 64-bit counter, stored as decimal text. A missing counter starts at 0.</summary>
    Increment = 6,

    /// <summary>Removes all entries of the keyspace in this shard.</summary>
    Clear = 7,

    /// <summary>Reads a page of entries in hash order.</summary>
    Scan = 8,

    /// <summary>Reads the keyspace's statistics in this shard.</summary>
    Statistics = 9,

    /// <summary>
    /// Reads the changes committed after a position, or waits for them until the batch times out. Allowed only in an unordered batch that
    /// contains nothing else.
    /// </summary>
    Changes = 10,

    /// <summary>
    /// Runs a command that does not write. The key selects the shard, the value is the encoded command, and the result's value is the
    /// reply in RESP.
    /// </summary>
    ReadCommand = 11,

    /// <summary>Like <see cref="ReadCommand"/>, for a command that can write.</summary>
    WriteCommand = 12,
}

/// <summary>The condition under which a write is applied.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum WriteCondition : byte
{
    /// <summary>Always.</summary>
    None = 0,

    /// <summary>Only if the entry does not exist.</summary>
    IfAbsent = 1,

    /// <summary>Only if the entry exists.</summary>
    IfPresent = 2,

    /// <summary>Only if the entry has the given version.</summary>
    IfVersion = 3,
}

/// <summary>Bits that modify an operation.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
[Flags]
public enum OperationFlags : byte
{
    /// <summary>No modifiers.</summary>
    None = 0,

    /// <summary>With <see cref="OperationKind.Set"/>: returns the existing entry if the condition fails (get-or-add).</summary>
    ReturnExisting = 1,

    /// <summary>On <see cref="OperationKind.Set"/> and <see cref="OperationKind.Increment"/>: keep the expiry of the entry that is overwritten.</summary>
    KeepExpiry = 2,

    /// <summary>On <see cref="OperationKind.Scan"/>: keys and versions only. On <see cref="OperationKind.Changes"/>: no values.</summary>
    KeysOnly = 4,

    /// <summary>On <see cref="OperationKind.Set"/>: <see cref="Operation.TimeToLiveMs"/> is the moment of expiry, in Unix milliseconds.</summary>
    ExpiresAt = 8,

    /// <summary>On <see cref="OperationKind.Scan"/>: lists collections too, and the type of each entry.</summary>
    WithTypes = ReturnExisting,

    /// <summary>On <see cref="OperationKind.Changes"/>: reports commands by their keyspace events.</summary>
    WithEvents = KeepExpiry,

    /// <summary>
    /// On <see cref="OperationKind.Changes"/>: reports no values, and proves how fresh the page is. On a get or a peek: the client wants
    /// to cache the result under its lease.
    /// </summary>
    ForCache = ReturnExisting,

    /// <summary>With <see cref="ForCache"/>: responds as soon as the proof is ready, even without changes.</summary>
    WithoutWait = ExpiresAt,

    /// <summary>On a command: replies in RESP2 instead of RESP3.</summary>
    Resp2 = KeysOnly,

    /// <summary>On a command: increments accept the same stored integers as <see cref="OperationKind.Increment"/>, such as 007 and +5.</summary>
    LenientIntegers = ExpiresAt,

    /// <summary>
    /// In a retried batch (<see cref="RequestHeader.Repeats"/>): returns the recorded result but never executes the operation, because the
    /// client already has the result of a later operation on the same key.
    /// </summary>
    OnlyLookUp = 0x80,
}

/// <summary>The outcome of an operation.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum OperationStatus : byte
{
    /// <summary>The operation succeeded. The entry or result follows.</summary>
    Ok = 0,

    /// <summary>The entry does not exist.</summary>
    NotFound = 1,

    /// <summary>The condition did not hold; nothing was changed.</summary>
    ConditionFailed = 2,

    /// <summary>The value is not a 64-bit decimal integer; nothing was changed.</summary>
    NotANumber = 3,

    /// <summary>The counter would overflow 64 bits; nothing was changed.</summary>
    Overflow = 4,

    /// <summary>Too few in-sync replicas to take a replicated write; nothing was changed.</summary>
    NotEnoughReplicas = 5,

    /// <summary>The write was applied, but its durability is unknown.</summary>
    Indeterminate = 6,

    /// <summary>
    /// The shard reached its limit of uncommitted or stored bytes; nothing was changed. Retry later. For a keyspace or silo memory limit,
    /// the value holds an explanation.
    /// </summary>
    Overloaded = 7,

    /// <summary>
    /// The key or value is too large, or a field is out of range; nothing was changed. With an empty value, the user lacks permission.
    /// With a number, the operation needs a string, and the number is the <see cref="Collections.EntryType"/> that it found.
    /// Any other value is the error that a command would get, for example in a followed keyspace or from a unique index.
    /// </summary>
    Invalid = 8,

    /// <summary>
    /// A retried operation was never applied and is now superseded by the client's later operation on the same key; nothing was changed.
    /// </summary>
    Overtaken = 9,

    /// <summary>
    /// The shard no longer has a record of a retried operation. It might have been applied earlier, and it is not applied now.
    /// </summary>
    SessionExpired = 10,

    /// <summary>
    /// A copy that must persist the write has no disk; nothing was changed. The value names the copy. Only
    /// <see cref="WriteDurability.Persisted"/> writes get this status.
    /// </summary>
    NotOnDisk = 11,

    /// <summary>
    /// The keyspace's routing is changing, or has changed since the version that the client stated; nothing was changed. Refresh the
    /// routing and send the operation again. A client that states no version gets <see cref="Invalid"/> instead.
    /// </summary>
    RoutingChanged = 12,

    // Status 13 is retired.
}

/// <summary>The outcome of a batch as a whole.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum BatchStatus : byte
{
    /// <summary>Executed; one result for each operation follows.</summary>
    Ok = 0,

    /// <summary>This activation is not the primary; nothing was applied. A takeover is in progress, so retry.</summary>
    NotPrimary = 1,

    /// <summary>Earlier batches are missing; nothing was applied. Resend from the given number.</summary>
    ResendFrom = 2,

    /// <summary>No copy of the shard can serve requests; nothing was applied. The message describes the remedy.</summary>
    Unavailable = 3,

    /// <summary>The blob is malformed or of another version: nothing was applied.</summary>
    Malformed = 4,

    /// <summary>The primary stepped down while the batch waited for its commit: what was written may or may not survive.</summary>
    Indeterminate = 5,

    /// <summary>The shard's request queue is full; nothing was applied.</summary>
    Overloaded = 6,

    /// <summary>
    /// The batch was numbered in another epoch; nothing was applied. Renumber from 1 in the given epoch. A client learns the epoch from
    /// this reply to its first batch.
    /// </summary>
    EpochChanged = 7,

    /// <summary>
    /// The client's shard count differs from the cluster's; nothing was applied. The reply has the correct count. Refresh the topology and
    /// route each operation again. Sent only to clients that state their shard count.
    /// </summary>
    ShardCountChanged = 8,
}

/// <summary>The guarantee that an acknowledged write provides.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum WriteDurability : byte
{
    /// <summary>Every member of the in-sync set has the mutation.</summary>
    Replicated = 0,

    /// <summary>The primary has applied the mutation; it is lost if the primary dies before it replicates.</summary>
    Primary = 1,

    /// <summary>Every member of the in-sync set, including the primary, has the mutation on disk.</summary>
    Persisted = 2,
}
