using Grid.Commands.Transactions;
using Grid.Formats.Collections;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Fetching;
using Grid.Replication.Primary;
using Grid.Replication.Primary.Execution;
using Grid.Replication.Time;
using Grid.Replication.Transactions;
using Grid.Storage;

namespace Grid.Replication.Stores;

/// <summary>
/// Decides whether an operation or an evaluated call may use keyspaces with backing stores now, and starts the loads that it needs.
/// </summary>
/// <remarks>A method that returns false has written a deferral or a rejection.</remarks>
internal sealed class StoreGate(ShardStores stores, EntryWriter entries)
{
    /// <summary>How much longer an unsaved entry lives each time that it is read after its expiry.</summary>
    private const int ExtensionMs = 1000;

    private static readonly Obstacle Ordered = Obstacle.Deferral("an earlier operation of this client is waiting for a backing store", 1);
    private static readonly Obstacle Changing = Obstacle.Deferral("its key is being stored or loaded", 1);
    private static readonly Obstacle Attaching =
        Obstacle.Deferral("the cluster has yet to record the keyspace's backing store", Obstacle.MaxRetryMs);
    private static readonly Obstacle Behind =
        Obstacle.Deferral("the shard has reached MaxUnsavedEntriesPerShard, and its backing store is slow", 5);

    public DeferredOperations Deferred { get; } = new();

    private PrimaryTerm Term => stores.Term;

    /// <summary>
    /// Returns whether an operation is a write that must run as a command, so that it can wait for the store outside its batch.
    /// </summary>
    public static bool RunsAsCommand(BackedShard? backing, OperationKind kind) =>
        backing?.Settings.Mode == StoreMode.WriteThrough && IsStored(kind);

    /// <summary>
    /// Returns whether an operation need not wait at the <see cref="LockGate"/>, where it would hold up its client's other keys.
    /// </summary>
    /// <remarks>A call that uses only this shard takes effect at its decision, so a read can precede it while it is being stored.</remarks>
    public bool SkipsLocks(in BatchRun run, BackedShard? backing, in Operation operation)
    {
        if (backing?.Settings.Mode != StoreMode.WriteThrough || run.Waiter is not null)
            return false;
        return operation.Kind is OperationKind.Get or OperationKind.Peek
            ? !Term.Locks.HasClaim(
                backing.Name, KeyHash.Compute(operation.Key), 0, static (owner, _) => owner is not CrossShardCall { View: null })
            : IsStored(operation.Kind);
    }

    /// <summary>Returns whether an operation may run. A command must also pass the other overload, once it has been evaluated.</summary>
    public bool TryPass(ref BatchRun run, BackedShard? backing, in Operation operation)
    {
        if (Deferred.Blocks(run.Header, operation))
        {
            backing?.Fetches.Renew(operation.Key, KeyHash.Compute(operation.Key), run.Now.MonotonicMs);
            return Stop(ref run, operation, Ordered);
        }

        return backing is null || operation.IsCommand || Check(run, backing, operation) is not { } obstacle
            || Stop(ref run, operation, obstacle);
    }

    /// <summary>Returns whether the result of a command's evaluation may be used.</summary>
    /// <param name="run">The batch.</param>
    /// <param name="operation">The command.</param>
    /// <param name="transaction">Its evaluation.</param>
    /// <param name="isWrittenThrough">Whether the command must leave its batch, because it may have to wait for a store.</param>
    public bool TryPass(ref BatchRun run, in Operation operation, Transaction transaction, out bool isWrittenThrough)
    {
        Obstacle? obstacle = CheckChanges(transaction, isPart: false, out isWrittenThrough) ?? CheckMisses(transaction, run.Now);
        isWrittenThrough &= operation.Kind == OperationKind.WriteCommand;
        if (obstacle is { IsDeferral: true } || transaction.Remote is not null)
            RenewAbsences(transaction, run.Now);
        return obstacle is null || Stop(ref run, operation, obstacle.Value);
    }

    /// <summary>Returns whether the keys that another shard has fetched or changes are usable.</summary>
    public bool TryPassPart(ref BatchRun run, Transaction transaction)
    {
        RenewAbsences(transaction, run.Now);
        Obstacle? obstacle = CheckChanges(transaction, isPart: true, out _) ?? CheckMisses(transaction, run.Now);
        obstacle?.Write(run.Reply);
        return obstacle is null;
    }

    private static bool IsStored(OperationKind kind) => kind is OperationKind.Set or OperationKind.Delete or OperationKind.Increment;

    private static Obstacle Unsupported(string reason) => Obstacle.Error($"{StoreErrorCodes.Unsupported} {reason}");

    private static Obstacle TooLarge() =>
        Unsupported($"a call that changes a keyspace with a backing store can write at most {Transaction.MaxWrittenBytes >> 20} MiB");

    private static Obstacle? CheckAttached(BackedShard backing) =>
        backing.Settings.Problem is { } problem ? Obstacle.Error($"{StoreErrorCodes.Unavailable} {problem}")
        : backing.Settings.IsPending ? Attaching
        : null;

    private bool Stop(ref BatchRun run, in Operation operation, Obstacle obstacle)
    {
        obstacle.Write(run.Reply);
        if (!obstacle.IsDeferral)
            return false;
        run.LacksReplicas = true;
        Deferred.Add(run.Header, operation, run.Now.MonotonicMs);
        return false;
    }

    private Obstacle? Check(in BatchRun run, BackedShard backing, in Operation operation)
    {
        if (operation.Kind == OperationKind.Scan)
            return backing.Settings.AllowsScans ? null : Obstacle.Error(BackedKeyspace.ScanError(backing.Name));
        if (operation.Kind == OperationKind.Clear)
            return CheckClear(backing);
        if (operation.Key.IsEmpty || operation.Key.Length > Term.Options.KeyBytesMax || operation.Kind == OperationKind.Changes)
            return null;
        ulong hash = KeyHash.Compute(operation.Key);
        bool isGet = operation.Kind == OperationKind.Get;
        if (!IsStored(operation.Kind))
            return CheckOwnCalls(run, backing, hash) ?? Demand(backing, operation.Key, hash, refreshes: isGet, run.Now);
        if (operation.Value.Length + (2L * (operation.Key.Length + UnsavedMark.MaxOverheadBytes)) > Transaction.MaxWrittenBytes)
            return TooLarge();
        bool isBlind = operation is { Kind: OperationKind.Set, Condition: WriteCondition.None }
            && (operation.Flags & OperationFlags.KeepExpiry) == 0;
        return CheckWrite(backing, operation.Key, hash)
            ?? (isBlind || backing.Settings.Mode == StoreMode.WriteThrough
                ? null
                : Demand(backing, operation.Key, hash, refreshes: false, run.Now));
    }

    /// <summary>A clear removes entries only from memory, and would turn unsaved writes into deletes.</summary>
    private static Obstacle? CheckClear(BackedShard backing)
    {
        if (backing.Unsaved.Count > 0)
            return Unsupported($"keyspace '{backing.Name}' has entries that its backing store lacks. Flush it before clearing it");
        backing.Fetches.VoidAll();
        return null;
    }

    /// <summary>Keeps a read that skips the locks behind the earlier writes of its own client.</summary>
    private Obstacle? CheckOwnCalls(in BatchRun run, BackedShard backing, ulong hash) =>
        backing.Settings.Mode == StoreMode.WriteThrough
        && Term.Locks.HasClaim(
            backing.Name, hash, run.Header.Client, static (owner, client) => (owner as CrossShardCall)?.Run.Header.Client == client)
            ? Changing
            : null;

    /// <summary>Returns null if a key's state in memory is its true state, and otherwise begins to make it so.</summary>
    private Obstacle? Demand(BackedShard backing, ReadOnlySpan<byte> key, ulong hash, bool refreshes, Instant now)
    {
        EntryState state = backing.Lookup(key, hash, now.UnixMs, out EntryView entry);
        if (state == EntryState.Live)
        {
            bool isDue = refreshes && backing.Settings.IsRefreshDue(entry.ExpiryUnixMs, now.UnixMs);
            if (isDue && !backing.Unsaved.Contains(hash) && CheckAttached(backing) is null)
                backing.Fetches.Demand(key, hash, now.MonotonicMs, out _);
            return null;
        }

        if (!backing.NeedsFetch(key, hash, state, now))
            return null;
        if (backing.Unsaved.Find(key, hash) is not null)
            return TryExtend(backing, key, hash, now) ? null : Changing;
        if (CheckAttached(backing) is { } unattached)
            return unattached;
        Obstacle obstacle = backing.Fetches.Demand(key, hash, now.MonotonicMs, out bool hasStarted);
        if (hasStarted)
            backing.Data?.CountRead(found: false);
        return obstacle;
    }

    /// <summary>Makes an unsaved entry that has expired readable again, on every copy.</summary>
    private bool TryExtend(BackedShard backing, ReadOnlySpan<byte> key, ulong hash, Instant now) =>
        !Term.Locks.IsPinned(backing.Name, hash)
        && entries.AppendExpire(
            stores.Keyspaces.Find(backing.Name)!, key, hash, now.UnixMs + ExtensionMs, origin: default) != PrimaryTerm.NoMemory;

    private Obstacle? CheckWrite(BackedShard backing, ReadOnlySpan<byte> key, ulong hash)
    {
        if (CheckAttached(backing) is { } unattached)
            return unattached;
        if (!backing.Settings.MarksWrites)
            return null;
        if (Term.Copy.Store.Staging is null)
        {
            return Obstacle.NoCapacity(
                $"shard {Term.Copy.Shard} has no memory left, or has reached its limit of {Term.Options.KeyspacesMax} keyspaces");
        }

        if (backing is { Settings.Mode: StoreMode.WriteThrough, Saver.IsUnresponsive: true })
            return backing.Through.FailureOf(SaveOutcome.TimedOut, backing.LastError!);
        if (!backing.IsFull || backing.Unsaved.Find(key, hash) is not null)
            return null;
        if (!backing.Saver.IsFailing && backing.Unsaved.SetAsideCount < backing.Unsaved.Count)
            return Behind;
        return Obstacle.NoCapacity(
            $"the shard has {backing.Unsaved.Count} unsaved entries of keyspace '{backing.Name}' (MaxUnsavedEntriesPerShard), "
            + $"and its backing store is failing: {backing.LastError}. Repair the database, and see 'grid status'");
    }

    /// <summary>Starts all loads of a void evaluation at once. A failure takes precedence over a deferral.</summary>
    private Obstacle? CheckMisses(Transaction transaction, Instant now)
    {
        Obstacle? worst = null;
        foreach (Entry entry in transaction.Misses ?? [])
        {
            Obstacle obstacle = Demand(stores.Find(entry.Keyspace)!, entry.Key, entry.Hash, refreshes: false, now) ?? Changing;
            worst = worst is { IsDeferral: false } ? worst : obstacle;
        }

        return worst;
    }

    private Obstacle? CheckChanges(Transaction transaction, bool isPart, out bool usesWriteThrough)
    {
        usesWriteThrough = false;
        BackedShard? writtenThrough = null;
        long markBytes = 0;
        bool isVoid = transaction.Misses is not null;
        foreach (Entry entry in transaction.Entries)
        {
            if (stores.Find(entry.Keyspace) is not { } backing)
                continue;
            usesWriteThrough |= backing.Settings.Mode == StoreMode.WriteThrough;
            if (isVoid || !entry.IsChanged || entry.HasOnlyNewExpiry)
                continue;
            if (CheckWrite(backing, entry.Key, entry.Hash) is { } obstacle)
                return obstacle;
            if (!backing.Settings.MarksWrites)
                continue;
            if (entry.Type is not (null or EntryType.String))
                return Unsupported($"keyspace '{backing.Name}' has a backing store, so it holds strings and counters, and no collections");
            markBytes += entry.Key.Length + UnsavedMark.MaxOverheadBytes;
            if (backing.Settings.Mode != StoreMode.WriteThrough)
                continue;
            if (isPart || (writtenThrough ??= backing) != backing)
            {
                return Unsupported(
                    $"keyspace '{backing.Name}' is write-through, so the keys that one call changes there must be in the shard of "
                    + "its first key, and it cannot change another such keyspace. "
                    + "Give the keys a common hash tag, or write them separately");
            }

            // The old value is needed to undo the write.
            entry.DemandStored();
        }

        return markBytes > 0 && markBytes + transaction.WrittenBytes > Transaction.MaxWrittenBytes ? TooLarge() : null;
    }

    private void RenewAbsences(Transaction transaction, Instant now)
    {
        foreach (Entry entry in transaction.Entries)
        {
            if (entry.StoredState != EntryState.Live)
                stores.Find(entry.Keyspace)?.Fetches.Renew(entry.Key, entry.Hash, now.MonotonicMs);
        }
    }
}
