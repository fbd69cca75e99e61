using System.Text;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Operations;
using Grid.Formats.Queries;
using Grid.Replication.Sessions;
using Grid.Replication.Time;
using Grid.Replication.Transactions;
using Grid.Storage;

namespace Grid.Replication.Primary.Execution;

/// <summary>The state and the reply of a batch during its execution.</summary>
internal struct BatchRun(PooledBuffer reply, RequestHeader header, string silo, Instant now)
{
    public readonly PooledBuffer Reply = reply;
    public readonly RequestHeader Header = header;
    public readonly WriteDurability Durability = header.Durability;
    public Instant Now = now;

    /// <summary>The number of operations that were answered before the batch had to wait.</summary>
    public int Executed;

    /// <summary>Whether the current operation has no result yet and had no effect. It runs again later, and the batch continues there.</summary>
    public bool MustWait;

    /// <summary>Whether the current operation waits only for another thread or for transactions, and not for room.</summary>
    public bool HasYielded;

    /// <summary>The current operation's place in the queues of keys that transactions hold, or null.</summary>
    public LockOwner? Waiter;

    /// <summary>The batch's calls that cross shards, or null if it has none.</summary>
    public OpenBatch? Open;

    /// <summary>Whether the batch has waited too long, so that an operation must be rejected instead of waiting.</summary>
    public bool IsOverdue;

    /// <summary>The ledger's first round after the batch began to wait, or 0.</summary>
    public long Round;

    /// <summary>The highest offset that the reply depends on.</summary>
    public long Observed;

    /// <summary>
    /// Whether the batch attempted a write, even one with no effect. Its results are valid only while the term lasts.
    /// </summary>
    public bool MeansToWrite;

    /// <summary>Whether a write was rejected because too few copies are in sync, or an operation was deferred.</summary>
    public bool LacksReplicas;

    /// <summary>Whether enough copies are in sync, or null before the first write. The set changes only while a batch waits.</summary>
    public bool? EnoughToWrite;

    /// <summary>Whether the current operation found an expired entry and had no memory to delete it.</summary>
    public bool HidesExpired;

    /// <summary>The reason why the disks cannot take the batch's writes, if any.</summary>
    public PersistenceObstacle? DiskProblem;

    /// <summary>Whether the batch performed or attempted a write with <see cref="WriteDurability.Persisted"/>.</summary>
    public bool NeedsDisks;

    /// <summary>Whether an operation took effect, in this execution or an earlier one.</summary>
    public bool Writes;

    /// <summary>
    /// Whether the reply must wait for the journal although the batch may have no replicated write. A write without effect confirms the
    /// one that it found, and a call across shards is replicated whatever the batch's durability.
    /// </summary>
    public bool NeedsJournal;

    /// <summary>Whether an operation took effect in this execution, since its last wait.</summary>
    public bool Appended;

    /// <summary>Whether a session has the current operation's result.</summary>
    public bool IsRecorded;

    /// <summary>The filter of the keys that the current command has opened besides its routing key, or 0.</summary>
    public long OtherKeys;

    /// <summary>The client's session, or null if it has none.</summary>
    public ClientSession? Session;

    /// <summary>Whether the client's routing differs from the shard's, so that each operation must be checked.</summary>
    public bool NeedsRoutingCheck;

    /// <summary>The routing if the cluster follows any keyspace, and otherwise null.</summary>
    public KeyspaceRouting? Following;

    /// <summary>The unique indexes, or null if the cluster has none.</summary>
    public UniqueIndexes? Unique;

    /// <summary>The kind of the plain write for which the current command stands, and whose result the client expects, or null.</summary>
    public OperationKind? PlainWrite;

    /// <summary>Whether the run is one operation outside a batch. Nothing continues it, so <see cref="MustWait"/> declines it.</summary>
    public bool IsDirect;

    /// <inheritdoc cref="Commands.CommandCall.IsSequence"/>
    public bool IsSequence;

    /// <summary>Whether a resend in a later term could apply a write twice or, without operation numbers, out of order.</summary>
    public readonly bool MayBeApplied => Writes || Open is { Writes: true } || (MeansToWrite && Header.FirstOperation == 0);

    /// <summary>How long a call may wait for other shards.</summary>
    public readonly int MaxWaitMs => Header.TimeoutMs > 0 ? Math.Min(Header.TimeoutMs, LockTable.MaxWaitMs) : LockTable.MaxWaitMs;

    public void Observe(long offset) => Observed = Math.Max(Observed, offset);

    /// <summary>Records the offset at which an expired entry was deleted, or <see cref="PrimaryTerm.NoMemory"/>.</summary>
    public void FoundExpired(long deletedAt)
    {
        HidesExpired |= deletedAt == PrimaryTerm.NoMemory;
        Observe(deletedAt);
    }

    /// <summary>Records a write. With <see cref="WriteDurability.Primary"/>, the reply does not wait for its commit.</summary>
    public void Wrote(long offset)
    {
        Appended = Writes = IsRecorded = true;
        if (Durability != WriteDurability.Primary)
            Observe(offset);
    }

    /// <summary>
    /// Records a write that took effect earlier. Everything it observed precedes it, so the reply waits only for its commit.
    /// </summary>
    public void FoundWritten(long offset)
    {
        Writes = IsRecorded = true;
        NeedsDisks |= Durability == WriteDurability.Persisted;
        Observe(offset);
    }

    /// <summary>Writes the result for an operation that the user lacks permission for.</summary>
    public static void AnswerRefused(PooledBuffer reply) => new OperationResult { Status = OperationStatus.Invalid, HasValue = true }.Write(reply);

    public readonly void Answer(OperationStatus status, ulong version = 0, long expiryUnixMs = 0, long number = 0) =>
        new OperationResult { Status = status, Version = version, ExpiryUnixMs = Now.ToWall(expiryUnixMs), Number = number }.Write(Reply);

    public readonly void AnswerCommand(scoped ReadOnlySpan<byte> reply, ulong version, bool hasWritten = false) =>
        new OperationResult { HasValue = true, Value = reply, Version = version, Number = hasWritten ? 1 : 0 }.Write(Reply);

    /// <summary>Returns whether an operation that needs a string found a collection, and if so writes the rejection.</summary>
    public readonly bool IsWrongType(EntryType found)
    {
        if (found != EntryType.String)
            Answer(OperationStatus.Invalid, number: (long)found);
        return found != EntryType.String;
    }

    /// <summary>Returns whether an operation is not allowed in a followed keyspace, and if so writes the rejection.</summary>
    /// <remarks>The engine checks commands itself.</remarks>
    public readonly bool IsBarredByLink(PrimaryKeyspace? keyspace, in Operation operation)
    {
        if (operation.IsCommand || operation.Kind is OperationKind.Statistics or OperationKind.Changes)
            return false;
        string name = keyspace?.Data.Name ?? Encoding.UTF8.GetString(operation.Keyspace);
        bool reads = operation.Kind is OperationKind.Get or OperationKind.Peek or OperationKind.Scan;
        FollowedKeyspace? followed = Following?.FindFollowed(name);
        if (followed?.Reject(name, reads, writes: !reads) is not { } error)
            return false;
        if (followed.Readable is { } readable && operation.Kind is OperationKind.Get or OperationKind.Peek
            && readable.Contains(Header.Shard, StoredVersion(keyspace, operation.Key)))
        {
            return false;
        }

        new OperationResult { Status = OperationStatus.Invalid, HasValue = true, Value = Encoding.UTF8.GetBytes(error) }.Write(Reply);
        return true;

        // At time 0, no entry has expired.
        static ulong StoredVersion(PrimaryKeyspace? keyspace, ReadOnlySpan<byte> key) =>
            keyspace is not null && keyspace.Data.Lookup(key, KeyHash.Compute(key), 0, out EntryView entry) == EntryState.Live
                ? entry.Version
                : 0;
    }

    /// <summary>Rejects a write that the disks cannot take. Only the fault of a disk is reported as one; the caller can retry after any other.</summary>
    public readonly void AnswerNotOnDisk(PersistenceObstacle obstacle)
    {
        if (!obstacle.IsDiskFault)
        {
            AnswerOverloaded(obstacle.Reason);
            return;
        }

        byte[] reason = Encoding.UTF8.GetBytes(obstacle.Reason);
        new OperationResult { Status = OperationStatus.NotOnDisk, HasValue = true, Value = reason }.Write(Reply);
    }

    /// <summary>Rejects an operation without effect, for a reason that may pass.</summary>
    public readonly void AnswerOverloaded(string reason) =>
        new OperationResult { Status = OperationStatus.Overloaded, Number = 1, HasValue = true, Value = Encoding.UTF8.GetBytes(reason) }.Write(Reply);

    public readonly void AnswerNoMemory() => new OperationResult
    {
        Status = OperationStatus.Overloaded,
        HasValue = true,
        Value = Encoding.UTF8.GetBytes(
            $"silo {silo} has no memory left: delete entries, add silos, or give them more memory, and set Grid:MemoryMax " +
            "below the available memory"),
    }.Write(Reply);

    /// <summary>Returns whether a mutation failed for lack of memory, and if so writes the rejection.</summary>
    public readonly bool IsRefused(long offset)
    {
        if (offset != PrimaryTerm.NoMemory)
            return false;
        AnswerNoMemory();
        return true;
    }

    /// <summary>
    /// Replaces a result that reports an expired entry as missing when its delete could not be logged. A later primary with a slower clock
    /// would return the entry again. A write that overwrote the entry keeps its result.
    /// </summary>
    public void RefuseToHide(int replyAt)
    {
        HidesExpired = false;
        if ((OperationStatus)Reply.Span[replyAt] is not (OperationStatus.NotFound or OperationStatus.ConditionFailed))
            return;
        Reply.Truncate(replyAt);
        AnswerNoMemory();
    }
}
