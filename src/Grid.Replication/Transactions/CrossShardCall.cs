using Grid.Commands.Transactions;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Formats.Transactions;
using Grid.Replication.Primary.Execution;
using Grid.Replication.Stores;

namespace Grid.Replication.Transactions;

/// <summary>The progress of a <see cref="CrossShardCall"/>.</summary>
internal enum CallPhase
{
    /// <summary>The call waits for entries of other shards and for its keys on this one. It is then evaluated.</summary>
    Fetching,

    /// <summary>The call is evaluated again on the next tick.</summary>
    Delayed,

    /// <summary>The call is evaluated again on a worker thread.</summary>
    Yielded,

    /// <summary>The call waits for the votes of the shards that it changes.</summary>
    Preparing,

    /// <summary>The call waits for the shards that it only reads.</summary>
    Validating,

    /// <summary>The call waits for the backing store of a write-through keyspace.</summary>
    Storing,

    /// <summary>The decision may be in the log.</summary>
    Deciding,
}

/// <summary>A command that uses keys of other shards or of a write-through keyspace, at its home.</summary>
internal sealed class CrossShardCall : LockOwner
{
    /// <summary>The state of the call's execution. Its reply is the call's result alone.</summary>
    public BatchRun Run;

    private readonly byte[] _operation;
    private readonly int _keyspaceLength;
    private readonly int _keyLength;
    private readonly OperationFlags _flags;
    private readonly ulong _principal;

    public CrossShardCall(TransactionId id, long startedMs, in BatchRun run, in Operation operation, string keyspace)
        : base(id, startedMs, run.Now.MonotonicMs)
    {
        Run = run;
        Keyspace = keyspace;
        Number = operation.Number;
        Kind = operation.Kind;
        _operation = [.. operation.Keyspace, .. operation.Key, .. operation.Value];
        (_keyspaceLength, _keyLength, _flags, _principal) = (operation.Keyspace.Length, operation.Key.Length, operation.Flags, operation.Principal);
        Bytes = _operation.Length;
    }

    public required OpenBatch Batch { get; init; }

    public string Keyspace { get; }

    /// <summary>The client's number for the operation.</summary>
    public long Number { get; }

    public StoreCallId StoreId => new(Run.Header.Client, Number);

    public OperationKind Kind { get; }

    /// <summary>Whether the client expects all of its later operations to wait for this one.</summary>
    public required bool IsWide { get; init; }

    /// <summary>Whether the client holds back all of its operations that conflict with this one.</summary>
    public bool IsIndependent => Operation.Scope == OperationScope.Independent;

    /// <summary>
    /// The filter of the other keys on which the call overtakes its client's earlier operations. A client that sends a call across shards
    /// without a wide scope has ordered those keys itself.
    /// </summary>
    public long OrderedKeys => IsWide || View is null ? Run.OtherKeys : 0;

    /// <summary>The size of the operation, of everything that the call has fetched, and of its current outcome.</summary>
    public long Bytes { get; set; }

    public ReadOnlySpan<byte> Key => _operation.AsSpan(_keyspaceLength, _keyLength);

    public Operation Operation => new()
    {
        Number = Number,
        Kind = Kind,
        Flags = _flags,
        Principal = _principal,
        Keyspace = _operation.AsSpan(0, _keyspaceLength),
        Key = Key,
        Value = _operation.AsSpan(_keyspaceLength + _keyLength),
    };

    public TransactionFlags Flags => Kind != OperationKind.WriteCommand ? TransactionFlags.None
        : Run.Durability == WriteDurability.Persisted ? TransactionFlags.Exclusive | TransactionFlags.Persisted
        : TransactionFlags.Exclusive;

    /// <summary>Whether the client's session was evicted while the call was running.</summary>
    public bool HasLostSession { get; set; }

    public CallPhase Phase { get; set; }

    /// <summary>The entries of other shards that the call has fetched.</summary>
    public RemoteView? View { get; set; }

    /// <summary>The result of the evaluation that is being prepared or validated.</summary>
    public CallOutcome Outcome { get; set; }

    /// <summary>The last offset of the home that the outcome must follow, because it has read that state or overwrites it.</summary>
    public long FollowsOffset { get; set; }

    public CallPeers Peers { get; } = new();

    /// <summary>The changes that are stored before the decision, or null.</summary>
    public ThroughWrite? StoreWrite { get; set; }

    /// <summary>Whether the call changes other shards and has yet to be decided.</summary>
    public bool IsInFlight => Phase >= CallPhase.Preparing && Outcome.Parts.Exists(static part => part.HasChanges);

    public static bool HasWideScope(in Operation operation) => operation.Scope is OperationScope.Keyspace or OperationScope.Shard;

    public DecisionRecord CreateDecision() => new(Run.Durability == WriteDurability.Persisted, StartedMs, Peers.Votes());

    /// <summary>Returns whether the call has used up its own time or that of its request.</summary>
    public bool IsOverdue(long nowMs) => nowMs - SinceMs >= Run.MaxWaitMs;
}

/// <summary>The result of a complete evaluation.</summary>
/// <param name="Parts">The reads and changes of the other shards.</param>
/// <param name="Changes">The home's encoded changes.</param>
/// <param name="Reply">The command's reply.</param>
/// <param name="Result">What the session records in place of the reply, or besides it.</param>
/// <param name="Version">The version that a call without changes returns.</param>
internal readonly record struct CallOutcome(List<ShardPart> Parts, byte[] Changes, byte[] Reply, long Result, ulong Version)
{
    /// <summary>The memory that the outcome holds. It is 0 before the first one.</summary>
    public long Bytes { get; } = Changes.Length + Reply.Length + Parts.Sum(static part => (long)part.Bytes.Length);
}
