using System.IO.Hashing;
using System.Runtime.InteropServices;
using Grid.Client.Telemetry;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;

namespace Grid.Client.Near;

/// <summary>The entries of a near cache and the rules that keep them fresh, without I/O or a clock. Thread-safe; a hit takes no lock.</summary>
/// <remarks>See src/docs/internals/near-cache.md for the invariants.</remarks>
/// <param name="capacityBytes">The limit for the memory of all entries.</param>
/// <param name="seed">Varies the hashes, so that keys cannot be chosen to collide.</param>
internal sealed partial class NearStore(long capacityBytes, long seed)
{
    private readonly Lock _lock = new();
    private readonly NearTable _table = new();
    private long _bytes;
    private long _invalidated;
    private long _evicted;
    private long _flushed;

    public long CapacityBytes => capacityBytes;

    /// <summary>A larger entry would displace too many others.</summary>
    public long MaxEntryBytes => capacityBytes / 16;

    public NearCacheUsage Usage
    {
        get
        {
            lock (_lock)
                return new NearCacheUsage(_table.Count, _bytes, _invalidated, _evicted, _flushed);
        }
    }

    public NearName NameOf(string keyspace) => new(keyspace, (long)XxHash3.HashToUInt64(MemoryMarshal.AsBytes(keyspace.AsSpan()), seed));

    /// <summary>Returns the entry that answers a get or peek, or null if the primary must.</summary>
    public NearEntry? Find(in NearName keyspace, ReadOnlySpan<byte> key, OperationKind kind, int stalenessMs, long nowMs)
    {
        // Invariant N4: a proof covers only the entries that remain after its changes, so check the entry last.
        if (_table.Find(keyspace, key) is not { } entry || !entry.Shard.IsFresh(stalenessMs, nowMs) || !entry.IsValid(kind, nowMs))
            return null;
        entry.Shard.NoteRead(stalenessMs, nowMs);
        if (!entry.IsUsed)
            entry.IsUsed = true;
        return entry;
    }

    /// <summary>Reserves an entry for a linearizable read that the caller starts afterward. Concurrent reads share it.</summary>
    /// <returns>The placeholder for <see cref="EndFill"/>, or null if the result is not needed or could not be kept fresh.</returns>
    public NearEntry? BeginFill(NearShard shard, ReadOnlySpan<byte> key, OperationKind kind, long nowMs)
    {
        lock (_lock)
        {
            // Invariant N1: without a position, a change between the read and the first response would never be reported.
            if (shard.Position == 0 || shard.IsClosed)
                return null;
            if (_table.Find(shard.Keyspace, key) is { } existing)
            {
                if (existing.Shard == shard && (existing.IsPlaceholder || existing.IsValid(kind, nowMs)))
                    return existing.IsPlaceholder ? existing : null;
                Remove(existing);
            }

            return Add(new NearEntry(shard, key.ToArray(), shard.Keyspace.HashOf(key)));
        }
    }

    /// <summary>Stores the result of a read, unless the key was invalidated since <see cref="BeginFill"/> (invariant N2).</summary>
    public void EndFill(NearEntry placeholder, in OperationResult result)
    {
        lock (_lock)
        {
            if (!placeholder.IsPlaceholder)
                return;
            Fill(placeholder, result, result.ExpiryUnixMs - placeholder.Shard.ClockOffsetMs - NearShard.ClockErrorMs);
        }
    }

    /// <summary>Keeps the immutable object that an encoding has made of an entry's value, unless the entry has one.</summary>
    public void Share(NearEntry entry, object form, object value)
    {
        const int ObjectOverheadBytes = 32;
        lock (_lock)
        {
            if (entry.IsRemoved || entry.IsDecoded)
                return;
            entry.SetDecoded(form, value);

            // The size of a string, and an estimate for other types.
            Grow(entry, ObjectOverheadBytes + (sizeof(char) * entry.Value!.Length));
        }
    }

    /// <summary>Applies the result of a poll from <see cref="NearShard.CreatePoll"/>, which must be the shard's latest one.</summary>
    /// <param name="shard">The shard.</param>
    /// <param name="result">The result.</param>
    /// <param name="sentAtMs">A time before the poll was sent.</param>
    /// <returns>False if the primary does not allow caching, in which case the caller must <see cref="Close"/> the shard.</returns>
    public bool Apply(NearShard shard, in OperationResult result, long sentAtMs)
    {
        if (result.ExpiryUnixMs == 0)
            return false;
        ChangePageReader page = new(result.Value);
        lock (_lock)
        {
            if (page.Missed)
                FlushEntries(shard);
            while (page.TryRead(out EntryChange change))
            {
                if (change.Kind == MutationKind.Clear)
                    FlushEntries(shard);
                else
                    InvalidateEntry(shard.Keyspace, change.Key);
            }

            (shard.Position, shard.Lineage, shard.ClockOffsetMs) = (page.Next, page.Lineage, result.ExpiryUnixMs - sentAtMs);

            // Invariant N3: the response can be delayed without limit, so only the time of the request counts.
            if (result.Number != 0)
                shard.Prove(sentAtMs);
        }

        return true;
    }

    /// <summary>Removes a key's entry or placeholder.</summary>
    public void Invalidate(in NearName keyspace, ReadOnlySpan<byte> key)
    {
        lock (_lock)
            InvalidateEntry(keyspace, key);
    }

    /// <summary>Removes all entries and placeholders of a shard.</summary>
    public void Flush(NearShard shard)
    {
        lock (_lock)
            FlushEntries(shard);
    }

    /// <summary>Removes the entries of a shard whose changes are no longer read, and accepts no new ones.</summary>
    public void Close(NearShard shard)
    {
        lock (_lock)
        {
            shard.IsClosed = true;
            FlushEntries(shard);
        }
    }

    private NearEntry Add(NearEntry placeholder)
    {
        _table.Add(placeholder);
        placeholder.Shard.Entries.Add(placeholder);
        _bytes += placeholder.Bytes;
        Evict();
        return placeholder;
    }

    private void Fill(NearEntry placeholder, in OperationResult result, long expiresAtMs)
    {
        bool isTooLarge = placeholder.Bytes + result.Value.Length > MaxEntryBytes;
        if (result.Status is not (OperationStatus.Ok or OperationStatus.NotFound) || isTooLarge)
        {
            Remove(placeholder);
            return;
        }

        placeholder.Fill(result, result.ExpiryUnixMs == 0 ? long.MaxValue : expiresAtMs);
        Grow(placeholder, result.Value.Length);
    }

    private void InvalidateEntry(in NearName keyspace, ReadOnlySpan<byte> key)
    {
        if (_table.Find(keyspace, key) is not { } entry)
            return;
        Remove(entry);
        _invalidated++;
    }

    private void FlushEntries(NearShard shard)
    {
        HashSet<NearEntry> entries = shard.Entries;
        shard.Entries = [];
        foreach (NearEntry entry in entries)
            Remove(entry);
        _flushed += entries.Count;
    }

    private void Grow(NearEntry entry, int bytes)
    {
        entry.Bytes += bytes;
        _bytes += bytes;
        Evict();
    }

    private void Evict()
    {
        for (; _bytes > capacityBytes; _evicted++)
            Remove(_table.NextVictim());
    }

    private void Remove(NearEntry entry)
    {
        entry.MarkRemoved();
        _table.Remove(entry);
        entry.Shard.Entries.Remove(entry);
        _bytes -= entry.Bytes;
    }
}
