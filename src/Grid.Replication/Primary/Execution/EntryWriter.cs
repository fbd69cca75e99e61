using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Replication.Copies;
using Grid.Replication.Stores;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Replication.Primary.Execution;

/// <summary>Appends the mutations of entries to the log and applies them to the store. A mutation that fails to allocate leaves no trace.</summary>
internal sealed class EntryWriter(PrimaryTerm term, Deduplicator sessions)
{
    /// <summary>The number of deletes for which the tables keep their capacity in any case.</summary>
    public const int RetainedDeletes = 256;

    /// <summary>The uncommitted deletes, in log order.</summary>
    private readonly Queue<(long Offset, PrimaryKeyspace Keyspace, ulong Hash)> _tombstones = new();
    private long _deletes;
    private Idleness _idleness;

    /// <summary>The events of a hash whose last field has expired.</summary>
    public static ReadOnlySpan<byte> LastFieldEvents => "hhexpired gdel "u8;

    /// <summary>
    /// Appends a set to the log and applies it. If the key has yet to be marked for a backing store, the mutation marks it.
    /// </summary>
    /// <returns>The mutation's offset, or <see cref="PrimaryTerm.NoMemory"/>.</returns>
    public long AppendSet(
        PrimaryKeyspace keyspace, ReadOnlySpan<byte> key, ulong hash, ReadOnlySpan<byte> value, long expiryUnixMs, in MutationOrigin origin,
        long? result = null)
    {
        if (keyspace.Backing?.Complete(key, hash, value) is { } completed)
            value = completed;
        if (keyspace.Backing is not { } backing || !term.Stores!.Marks.NoteWrite(backing, key, hash, new RowState(value)))
            return AppendPlainSet(keyspace, key, hash, value, expiryUnixMs, origin, result);
        KeyChange set = new() { Kind = KeyChangeKind.Set, Keyspace = keyspace.Data.Id, Key = key, ExpiryUnixMs = expiryUnixMs, Body = value };
        long offset = term.Stores.Marks.AppendMarked(keyspace, hash, set, origin, result ?? 0);
        keyspace.Data.TouchWritten(hash);
        return offset;
    }

    /// <summary>Appends a value that a backing store already has.</summary>
    /// <returns>The mutation's offset, or <see cref="PrimaryTerm.NoMemory"/>.</returns>
    public long AppendLoaded(PrimaryKeyspace keyspace, ReadOnlySpan<byte> key, ulong hash, ReadOnlySpan<byte> value, long expiryUnixMs) =>
        AppendPlainSet(keyspace, key, hash, value, expiryUnixMs, origin: default, result: null);

    private long AppendPlainSet(
        PrimaryKeyspace keyspace, ReadOnlySpan<byte> key, ulong hash, ReadOnlySpan<byte> value, long expiryUnixMs, in MutationOrigin origin,
        long? result)
    {
        if (!term.TryReserve(Mutation.LengthMax(key.Length, value.Length), out Span<byte> log))
            return PrimaryTerm.NoMemory;
        long offset = term.Append(Mutation.WriteSet(log, keyspace.Data.Id, key, value, expiryUnixMs, origin, result));
        try
        {
            keyspace.Data.Set(key, hash, value, expiryUnixMs, EntryVersion.Pack(term.Epoch, offset));
        }
        catch (OutOfMemoryException)
        {
            return term.TakeBack(offset);
        }

        sessions.Remember(origin, keyspace, hash, offset, result ?? 0);
        keyspace.Data.TouchWritten(hash);
        return offset;
    }

    public long AppendExpire(PrimaryKeyspace keyspace, ReadOnlySpan<byte> key, ulong hash, long expiryUnixMs, in MutationOrigin origin)
    {
        if (!term.TryReserve(Mutation.LengthMax(key.Length, 0), out Span<byte> log))
            return PrimaryTerm.NoMemory;
        long offset = term.Append(Mutation.WriteExpire(log, keyspace.Data.Id, key, expiryUnixMs, origin));
        try
        {
            keyspace.Data.SetExpiry(key, hash, expiryUnixMs, EntryVersion.Pack(term.Epoch, offset));
            return offset;
        }
        catch (OutOfMemoryException)
        {
            return term.TakeBack(offset);
        }
    }

    public long AppendDelete(
        PrimaryKeyspace keyspace, ReadOnlySpan<byte> key, ulong hash, in MutationOrigin origin = default, EntryRemoval why = EntryRemoval.Deleted)
    {
        // A followed keyspace only hides an expired entry, because the source's next change may extend its life.
        bool expired = why == EntryRemoval.Expired;
        if (expired && term.IsFollowed(keyspace.Data.Name))
            return term.LogEnd;

        // Removing an unsaved entry would turn its write into a delete.
        if (why != EntryRemoval.Deleted && keyspace.Backing?.Unsaved.Find(key, hash) is not null)
            return term.LogEnd;
        if (why == EntryRemoval.Deleted && keyspace.Backing is { } backing && term.Stores!.Marks.NoteWrite(backing, key, hash, default))
            return AppendMarkedDelete(keyspace, key, hash, origin);
        if (!term.TryReserve(Mutation.LengthMax(key.Length, 0), out Span<byte> log))
            return PrimaryTerm.NoMemory;
        long offset = term.Append(why == EntryRemoval.Deleted
            ? Mutation.WriteDelete(log, keyspace.Data.Id, key, origin)
            : Mutation.WriteRemoval(log, keyspace.Data.Id, key, why));
        try
        {
            keyspace.Data.Delete(key, hash, EntryVersion.Pack(term.Epoch, offset), expired);
        }
        catch (OutOfMemoryException)
        {
            // There was no memory to retain the entry for a snapshot in progress.
            return term.TakeBack(offset);
        }

        // The steps after this one can run out of memory, and a retry must then find the delete.
        sessions.Remember(origin, keyspace, hash, offset);
        if (expired && keyspace.Data.Name != StagingKeyspace.Name)
            term.Output.CountExpired(keyspace.Data);
        NoteDeleted(keyspace, hash, offset);
        return offset;
    }

    private long AppendMarkedDelete(PrimaryKeyspace keyspace, ReadOnlySpan<byte> key, ulong hash, in MutationOrigin origin)
    {
        KeyChange deletion = new() { Kind = KeyChangeKind.Delete, Keyspace = keyspace.Data.Id, Key = key };
        long offset = term.Stores!.Marks.AppendMarked(keyspace, hash, deletion, origin, result: 0);
        if (offset != PrimaryTerm.NoMemory)
            NoteDeleted(keyspace, hash, offset);
        return offset;
    }

    /// <summary>Deletes an expired or idle entry. A hash whose last field has expired has its own keyspace events.</summary>
    /// <returns>The mutation's offset, or <see cref="PrimaryTerm.NoMemory"/>.</returns>
    public long AppendExpired(PrimaryKeyspace keyspace, ReadOnlySpan<byte> key, ulong hash, Instant now)
    {
        bool needsFieldEvents = term.ValueWatches.CoversEvents(now)
            && !term.IsFollowed(keyspace.Data.Name)
            && keyspace.Data.Name != StagingKeyspace.Name
            && keyspace.Data.Lookup(key, hash, now.UnixMs, out EntryView entry) == EntryState.Expired
            && !entry.IsExpiredAt(now.UnixMs);
        if (!needsFieldEvents)
            return AppendDelete(keyspace, key, hash, why: EntryRemoval.Expired);
        PooledBuffer changes = PooledBuffer.Rent(2 * key.Length);
        KeyChange deletion = new() { Kind = KeyChangeKind.Delete, Keyspace = keyspace.Data.Id, Key = key };
        deletion.Write(changes);
        (deletion with { Kind = KeyChangeKind.Events, Body = LastFieldEvents }).Write(changes);
        long offset = AppendCompound(keyspace, hash, changes.Span, origin: default, result: 0, reply: []);
        changes.Release();
        if (offset == PrimaryTerm.NoMemory)
            return offset;
        term.Output.CountExpired(keyspace.Data);
        NoteDeleted(keyspace, hash, offset);
        return offset;
    }

    /// <summary>Appends a clear to the log and applies it.</summary>
    /// <returns>The mutation's offset, or <see cref="PrimaryTerm.NoMemory"/>.</returns>
    public long AppendClear(PrimaryKeyspace keyspace, in MutationOrigin origin, out long entries)
    {
        entries = keyspace.Data.Statistics.Entries;
        if (!term.TryReserve(Mutation.LengthMax(0, 0), out Span<byte> log))
            return PrimaryTerm.NoMemory;
        long offset = term.Append(Mutation.WriteClear(log, keyspace.Data.Id, origin, entries));
        try
        {
            keyspace.Data.Clear(EntryVersion.Pack(term.Epoch, offset));
        }
        catch (OutOfMemoryException)
        {
            // The entries may be gone. The term ends, and the next user of the copy applies the clear again.
            term.Copy.Applied = offset - 1;
            throw;
        }

        sessions.Remember(origin, keyspace, 0, offset, entries, clears: true);
        return keyspace.ClearedAt = keyspace.EmptiedAt = offset;
    }

    /// <summary>Like <see cref="AppendUnmarked"/>, but the mutation also marks the keys that it changes for their backing stores.</summary>
    public long AppendCompound(
        PrimaryKeyspace keyspace, ulong hash, ReadOnlySpan<byte> changes, in MutationOrigin origin, long result, ReadOnlySpan<byte> reply) =>
        term.Stores?.Marks.AppendMarked(keyspace, hash, changes, origin, result, reply)
            ?? AppendUnmarked(keyspace, hash, changes, origin, result, reply);

    /// <summary>Appends a compound mutation to the log and applies it as a replica would.</summary>
    /// <returns>The mutation's offset, or <see cref="PrimaryTerm.NoMemory"/>.</returns>
    /// <exception cref="OutOfMemoryException">The mutation is partly applied. The term must end; the next user of the copy finishes it.</exception>
    public long AppendUnmarked(
        PrimaryKeyspace keyspace, ulong hash, ReadOnlySpan<byte> changes, in MutationOrigin origin, long result, ReadOnlySpan<byte> reply)
    {
        if (!term.TryReserve(Mutation.LengthMax(reply.Length, changes.Length), out Span<byte> log))
            return PrimaryTerm.NoMemory;
        long offset = term.Append(Mutation.WriteCompound(log, keyspace.Data.Id, (uint)hash, changes, origin, result, reply));
        try
        {
            Mutation mutation = Mutation.Compound(keyspace.Data.Id, (uint)hash, changes, origin, result, reply);
            CompoundApplier.Apply(term.Copy.Store, term.Copy.Sessions, mutation, EntryVersion.Pack(term.Epoch, offset));
            return offset;
        }
        catch (OutOfMemoryException) when (term.Copy.Store.UnfinishedSteps == 0)
        {
            return term.TakeBack(offset);
        }
        catch (OutOfMemoryException)
        {
            term.Copy.Applied = offset - 1;
            throw;
        }
    }

    /// <summary>Makes reads of a missing key wait for the commit of the mutation that deleted it.</summary>
    public void NoteDeleted(PrimaryKeyspace keyspace, ulong hash, long offset)
    {
        keyspace.EmptiedAt = offset;
        keyspace.Tombstones[hash] = offset;
        _tombstones.Enqueue((offset, keyspace, hash));
        _deletes++;
    }

    /// <summary>Releases the tables that a mass deletion has enlarged, once it has ended.</summary>
    public void ShrinkIfIdle(KeyspaceTable keyspaces, long nowMs)
    {
        if (!_idleness.IsIdle(_deletes / RetainedDeletes, nowMs) || _tombstones.Capacity <= RetainedDeletes || _tombstones.Count > 0)
            return;
        _tombstones.TrimExcess();
        foreach (PrimaryKeyspace keyspace in keyspaces.All)
            keyspace.Tombstones.TrimExcess();
    }

    public void ForgetTombstones()
    {
        while (_tombstones.TryPeek(out (long Offset, PrimaryKeyspace Keyspace, ulong Hash) oldest) && oldest.Offset <= term.Committed)
        {
            _tombstones.Dequeue();
            if (oldest.Keyspace.Tombstones.TryGetValue(oldest.Hash, out long newest) && newest == oldest.Offset)
                oldest.Keyspace.Tombstones.Remove(oldest.Hash);
        }
    }
}
