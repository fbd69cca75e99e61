using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Mutations;
using Grid.Formats.Transactions;
using Grid.Replication.Log;
using Grid.Replication.Transactions;
using Grid.Storage;

namespace Grid.Replication.Copies;

/// <summary>Tracks the keys whose latest state a replica may not have applied: those in its tail, and those of prepare records.</summary>
/// <remarks>
/// The replica changes it under the copy's lock, and any thread can test it. Keys share slots, so an unchanged key can seem pending.
/// </remarks>
internal sealed class PendingKeys
{
    private const int Slots = 512;
    private const int SliceBytes = 1 << 20;
    private const int NoKeyspace = -1;

    /// <summary>The offset of the last mutation of any key in each slot. Applying needs no update.</summary>
    private readonly long[] _changedAt = new long[Slots];
    private readonly Dictionary<TransactionId, List<ulong>> _prepared = [];
    private long _keyspacesChangedAt;
    private int _staging;

    /// <summary>Collects the pending keys of a copy.</summary>
    public PendingKeys(ShardCopy copy)
    {
        _staging = copy.Store.Staging?.Id ?? NoKeyspace;
        foreach (StoredPrepare prepare in TransactionRecords.Read(copy.Store).Prepares)
            Lock(prepare.Id, [.. prepare.Keys.Where(static key => key.IsWritten).Select(static key => KeyHash.Compute(key.Key))]);
        for (long next = copy.Applied + 1; next <= copy.Log.EndOffset;)
        {
            LogSlice slice = copy.Log.Read(next, SliceBytes);
            Add(slice);
            next += slice.Count;
        }
    }

    /// <summary>The keys that the prepare records in the store and the tail write. A reader checks them before its lookup.</summary>
    public WriteLocks Locks { get; } = new();

    /// <summary>Returns whether every clear, and every creation or removal of a keyspace, is applied.</summary>
    public bool AreKeyspacesCurrent(long applied) => Volatile.Read(ref _keyspacesChangedAt) <= applied;

    /// <summary>Returns whether every mutation of a key is applied. A reader calls this after its lookup.</summary>
    public bool IsCurrent(ulong hash, long applied) => Volatile.Read(ref _changedAt[SlotOf(hash)]) <= applied && AreKeyspacesCurrent(applied);

    /// <summary>Adds the mutations that the replica has appended. Call this before acknowledging them.</summary>
    public void Add(in LogSlice slice)
    {
        ReadOnlySpan<byte> rest = slice.Bytes;
        for (long offset = slice.FirstOffset; offset < slice.FirstOffset + slice.Count; offset++)
        {
            if (SetMutation.TryRead(rest, 0, out SetMutation set))
            {
                Mark(KeyHash.Compute(rest.Slice(set.KeyStart, set.KeyLength)), offset);
                rest = rest[set.End..];
                continue;
            }

            Mutation mutation = Mutation.Read(rest);
            Add(mutation, offset);
            rest = rest[mutation.Length..];
        }
    }

    /// <summary>The low bits of the hash select the shard, so the keys of one shard have them in common.</summary>
    private static int SlotOf(ulong hash) => (int)((hash >> 40) % Slots);

    private static List<ulong> KeysOf(ReadOnlySpan<byte> changes)
    {
        List<ulong> hashes = [];
        for (SpanReader reader = new(changes); reader.Remaining > 0;)
            hashes.Add(KeyHash.Compute(KeyChange.Read(ref reader).Key));
        return hashes;
    }

    private void Add(in Mutation mutation, long offset)
    {
        if (mutation.Kind == MutationKind.CreateKeyspace && Ascii.Equals(mutation.Key, StagingKeyspace.Name))
            _staging = mutation.Keyspace;
        else if (KeyspaceRemoval.Is(mutation) && mutation.Keyspace == _staging)
            _staging = NoKeyspace;

        if (mutation.Kind is MutationKind.CreateKeyspace or MutationKind.Clear || KeyspaceRemoval.Is(mutation))
            Volatile.Write(ref _keyspacesChangedAt, offset);
        else if (mutation.Kind is MutationKind.Set or MutationKind.Delete or MutationKind.Expire)
            Mark(KeyHash.Compute(mutation.Key), offset);
        for (SpanReader changes = new(mutation.Changes); changes.Remaining > 0;)
            Add(KeyChange.Read(ref changes), offset);
    }

    private void Add(in KeyChange change, long offset)
    {
        if (change.Keyspace != _staging)
        {
            Mark(KeyHash.Compute(change.Key), offset);
        }
        else if (TransactionId.TryReadKey(change.Key, out TransactionRecordKind kind, out TransactionId id)
            && kind == TransactionRecordKind.Prepare)
        {
            Unlock(id, offset);
            if (change.Kind == KeyChangeKind.Set)
                Lock(id, KeysOf(PrepareRecord.Read(change.Body).Changes));
        }
    }

    private void Mark(ulong hash, long offset) => Volatile.Write(ref _changedAt[SlotOf(hash)], offset);

    private void Lock(TransactionId id, List<ulong> hashes)
    {
        _prepared.Add(id, hashes);
        foreach (ulong hash in hashes)
            Locks.Add(hash);
    }

    /// <summary>The keys stay pending until the removal of the record is applied.</summary>
    private void Unlock(TransactionId id, long offset)
    {
        if (!_prepared.Remove(id, out List<ulong>? hashes))
            return;
        foreach (ulong hash in hashes)
        {
            Mark(hash, offset);
            Locks.Remove(hash);
        }
    }
}
