using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Replication.Comparison;
using Grid.Storage;
using Grid.Storage.Collections;

namespace Grid.Replication.Delta;

/// <summary>Changes the entries of a keyspace as mutations do, so that its indexes follow, and keeps the keyspace's digest current.</summary>
/// <param name="store">The store.</param>
/// <param name="hasher">The hash functions.</param>
/// <param name="deletedAt">The version for deletions.</param>
internal sealed class EntryPatcher(ShardStore store, EntryHasher hasher, ulong deletedAt)
{
    private const int StepItems = 256;

    private readonly OpenCollection _collection = store.CreateOpenCollection();
    private Keyspace _keyspace = null!;

    /// <summary>The sum of the fingerprints of the keyspace's entries.</summary>
    public ulong Digest { get; private set; }

    /// <summary>Selects the keyspace of the following changes.</summary>
    public void Begin(Keyspace keyspace, ulong digest) => (_keyspace, Digest) = (keyspace, digest);

    public void Delete(ReadOnlySpan<byte> key)
    {
        Digest -= FingerprintOf(key);
        _keyspace.Delete(key, KeyHash.Compute(key), deletedAt);
    }

    /// <summary>Writes an entry that was sent whole.</summary>
    public void Write(in DeltaEntry entry)
    {
        Digest -= FingerprintOf(entry.Key);
        if (entry.Header.Type == EntryType.String)
        {
            Set(entry.Key, entry.Header, entry.Body);
        }
        else
        {
            long rank = 0;
            for (ReadOnlySpan<byte> rest = entry.Body; !rest.IsEmpty;)
                rest = rest[Edit(entry.Key, entry.Header, creates: rank == 0, ref rank, removed: 0, rest)..];
        }

        Digest += FingerprintOf(entry.Key);
    }

    /// <summary>Returns the steps that change a large entry and verify all its items.</summary>
    /// <exception cref="DeltaException">The items do not match the source's.</exception>
    public IEnumerable<bool> Patch(LargeEntryPatch patch)
    {
        Digest -= FingerprintOf(patch.Key);
        patch.Splices.Sort(static (left, right) => left.Rank.CompareTo(right.Rank));
        if (patch.Header.Type == EntryType.String)
        {
            PatchString(patch);
        }
        else
        {
            foreach (bool step in PatchCollection(patch))
                yield return step;
        }

        Digest += FingerprintOf(patch.Key);
        ItemChunker chunker = new(hasher, ItemChunker.MaxItemsPerChunk, 0, EntryHeader.Of(Find(patch.Key)).Items);
        while (!chunker.IsDone)
        {
            chunker.Step(new EntryItems(Find(patch.Key), _collection));
            yield return true;
        }

        if (chunker.Digest != patch.ExpectedDigest)
            throw new DeltaException($"a patched {patch.Header.Type} in keyspace '{_keyspace.Name}' has other items than the source's", isMismatch: true);
    }

    private IEnumerable<bool> PatchCollection(LargeEntryPatch patch)
    {
        if (patch.Splices.Count == 0)
            _keyspace.SetExpiry(patch.Key, KeyHash.Compute(patch.Key), patch.Header.ExpiryUnixMs, patch.Header.Version);

        // A stored collection cannot be empty, so one that keeps no item is replaced.
        bool creates = patch.Splices.Sum(static splice => splice.Removed) == patch.OldItems;
        foreach (Splice splice in patch.Splices)
        {
            (long rank, long removed, ReadOnlyMemory<byte> rest) = splice;
            do
            {
                rest = rest[Edit(patch.Key, patch.Header, creates, ref rank, creates ? 0 : removed, rest.Span)..];
                (creates, removed) = (false, 0);
                yield return true;
            }
            while (!rest.IsEmpty);
        }
    }

    /// <summary>Removes items and then inserts some of <paramref name="items"/>. In this order, the items' keys always stay sorted.</summary>
    /// <returns>The size of the inserted items.</returns>
    private int Edit(ReadOnlySpan<byte> key, in EntryHeader header, bool creates, ref long rank, long removed, ReadOnlySpan<byte> items)
    {
        PooledBuffer buffer = PooledBuffer.Rent(4096);
        try
        {
            if (removed > 0)
                ItemEdit.Remove(rank, removed).Write(buffer);
            SpanReader reader = new(items);
            for (int done = 0; done < StepItems && reader.Remaining > 0; done++)
                ItemEdit.Insert(rank++, Item.Read(ref reader)).Write(buffer);
            ulong hash = KeyHash.Compute(key);
            for (SpanReader edits = new(buffer.Span); edits.Remaining > 0; creates = false)
                _keyspace.Edit(key, hash, creates ? header.Type : null, ref edits, header.ExpiryUnixMs, header.Version);
            return reader.Position;
        }
        finally
        {
            buffer.Release();
        }
    }

    private void PatchString(LargeEntryPatch patch)
    {
        PooledBuffer text = PooledBuffer.Rent((int)patch.Header.Size);
        try
        {
            ReadOnlySpan<byte> old = patch.OldItems == 0 ? [] : Find(patch.Key).Value;
            foreach (Splice splice in patch.Splices)
            {
                text.Write(Take(ref old, (splice.Rank * EntryItems.BlockBytes) - text.Length));
                Take(ref old, splice.Removed * EntryItems.BlockBytes);
                for (SpanReader blocks = new(splice.Inserted.Span); blocks.Remaining > 0;)
                    text.Write(Item.Read(ref blocks).Value);
            }

            text.Write(old);
            Set(patch.Key, patch.Header, text.Span);
        }
        finally
        {
            text.Release();
        }

        // The last block can be short.
        static ReadOnlySpan<byte> Take(scoped ref ReadOnlySpan<byte> rest, long bytes)
        {
            ReadOnlySpan<byte> taken = rest[..(int)Math.Clamp(bytes, 0, rest.Length)];
            rest = rest[taken.Length..];
            return taken;
        }
    }

    private void Set(ReadOnlySpan<byte> key, in EntryHeader header, ReadOnlySpan<byte> value) =>
        _keyspace.Set(key, KeyHash.Compute(key), value, header.ExpiryUnixMs, header.Version);

    /// <returns>The fingerprint of the key's entry, or 0 if there is none.</returns>
    private ulong FingerprintOf(ReadOnlySpan<byte> key) =>
        _keyspace.Lookup(key, KeyHash.Compute(key), nowMs: 0, out EntryView entry) == EntryState.Missing ? 0 : hasher.FingerprintOf(key, entry);

    private EntryView Find(byte[] key)
    {
        _keyspace.Lookup(key, KeyHash.Compute(key), nowMs: 0, out EntryView entry);
        return entry;
    }
}
