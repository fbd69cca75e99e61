using Grid.Formats.Binary;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Formats.Transactions;
using Grid.Replication.Copies;
using Grid.Replication.Log;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Replication.Primary.Caches;

/// <summary>Marks the keys that holders read, and turns the mutations of the log into invalidations for those holders.</summary>
/// <remarks>It reads the log instead of hooking into each kind of write, so no write can bypass it. It exists only while holders do.</remarks>
internal sealed class CacheInvalidator(PrimaryTerm term, CachedKeyspaces keyspaces, List<CacheHolder> holders)
{
    private const int SliceBytes = 1 << 20;

    private readonly CacheMarks _marks = new();

    /// <summary>The last offset whose invalidations are queued. Nothing after it is committed, so the log has the rest in memory.</summary>
    private long _readUpTo = term.LogEnd;
    private long _nowMs;
    private bool _hasChangedKeys;

    /// <summary>Marks a key for a holder. Returns false if the holder must not cache it.</summary>
    public bool TryMark(CacheHolder holder, string name, ReadOnlySpan<byte> key, Instant now)
    {
        CatchUp(now);
        if (keyspaces.Open(name) is not { } keyspace)
            return false;
        if (!_marks.TryMark(CacheLease.SlotOf(key, keyspace.Seed), holder.Bit, term.Options.CacheWriteIntervalMs, now.MonotonicMs))
            return false;
        keyspace.Holders |= holder.Bit;
        return true;
    }

    /// <summary>Queues the invalidations for the new mutations, and for the keyspaces that have been closed.</summary>
    public void CatchUp(Instant now)
    {
        _nowMs = now.MonotonicMs;
        _hasChangedKeys = false;
        while (_readUpTo < term.LogEnd)
        {
            LogSlice slice = term.Copy.Log.Read(_readUpTo + 1, SliceBytes);
            ReadOnlySpan<byte> rest = slice.Bytes;
            for (int i = 0; i < slice.Count; i++)
            {
                Mutation mutation = Mutation.Read(rest);
                rest = rest[mutation.Length..];
                _readUpTo++;
                OnMutation(mutation);
            }
        }

        // The holders of a closed keyspace get no more invalidations for it, so its later mutations must wait for this one.
        Invalidate(keyspaces.TakeHoldersOfClosed(), CacheLease.AllSlots, _readUpTo + 1);
    }

    /// <summary>Invalidates a key that has no mutation yet, and does not mark it again until a time.</summary>
    /// <returns>Its slot, or <see cref="CacheLease.AllSlots"/> if its keyspace is not cached now.</returns>
    public ushort Withdraw(string name, ReadOnlySpan<byte> key, long untilMs, Instant now)
    {
        CatchUp(now);
        if (keyspaces.Find(name) is not { } keyspace)
            return CacheLease.AllSlots;
        ushort slot = CacheLease.SlotOf(key, keyspace.Seed);
        Invalidate(_marks.TakeUntil(slot, term.Options.CacheWriteIntervalMs, untilMs), slot, _readUpTo + 1);
        return slot;
    }

    public void RemoveHolder(CacheHolder holder)
    {
        _marks.RemoveHolder(holder.Bit);
        keyspaces.RemoveHolder(holder.Bit);
    }

    private void OnMutation(in Mutation mutation)
    {
        // A removed keyspace is empty. But its ID may have been reused since, so that the changes before it were attributed to another.
        if (KeyspaceRemoval.Is(mutation))
        {
            if (_hasChangedKeys)
                Invalidate(UInt128.MaxValue, CacheLease.AllSlots, term.Committed + 1);
            return;
        }

        if (mutation.Kind is MutationKind.Set or MutationKind.Delete or MutationKind.Expire)
            OnChange(mutation.Keyspace, mutation.Key);
        else if (mutation.Kind == MutationKind.Clear)
            OnClear(mutation.Keyspace);
        for (SpanReader changes = new(mutation.Changes); changes.Remaining > 0;)
            OnChange(KeyChange.Read(ref changes));
    }

    /// <summary>A prepare record counts as a change, because its home can reply before its keys are written (rule C5).</summary>
    private void OnChange(in KeyChange change)
    {
        if (change.Keyspace != term.Copy.Store.Staging?.Id)
        {
            OnChange(change.Keyspace, change.Key);
        }
        else if (change.Kind == KeyChangeKind.Set && IsPrepareRecord(change.Key))
        {
            for (SpanReader changes = new(PrepareRecord.Read(change.Body).Changes); changes.Remaining > 0;)
            {
                KeyChange prepared = KeyChange.Read(ref changes);
                OnChange(prepared.Keyspace, prepared.Key);
            }
        }
    }

    private static bool IsPrepareRecord(ReadOnlySpan<byte> key) =>
        TransactionId.TryReadKey(key, out TransactionRecordKind kind, out _) && kind == TransactionRecordKind.Prepare;

    private void OnChange(int id, ReadOnlySpan<byte> key)
    {
        if (Find(id) is not { } keyspace)
            return;
        ushort slot = CacheLease.SlotOf(key, keyspace.Seed);
        Invalidate(_marks.TakeForWrite(slot, term.Options.CacheWriteIntervalMs, _nowMs), slot, _readUpTo);
    }

    private void OnClear(int id)
    {
        if (Find(id) is not { } keyspace)
            return;
        Invalidate(keyspace.Holders, CacheLease.AllSlots, _readUpTo, keyspace.Seed);
        keyspace.Holders = 0;
    }

    private CachedKeyspace? Find(int id)
    {
        _hasChangedKeys = true;
        return term.Copy.Store.Find(id) is Keyspace data ? keyspaces.Find(data.Name) : null;
    }

    private void Invalidate(UInt128 marked, ushort slot, long offset, long? cleared = null)
    {
        if (marked == 0)
            return;
        term.HasActivity = true;
        foreach (CacheHolder holder in holders)
        {
            if ((marked & holder.Bit) != 0)
                holder.Invalidate(slot, offset, _nowMs, cleared);
        }
    }
}
