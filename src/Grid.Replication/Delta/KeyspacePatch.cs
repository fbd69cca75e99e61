using Grid.Formats.Binary;
using Grid.Replication.Comparison;
using Grid.Storage;

namespace Grid.Replication.Delta;

/// <summary>The changes to one keyspace, and the digests that verify them. A digest is the sum of all entries' fingerprints.</summary>
/// <param name="id">The keyspace's ID.</param>
/// <param name="name">The keyspace's name.</param>
/// <param name="entries">The number of entries at the source.</param>
internal sealed class KeyspacePatch(int id, string name, long entries)
{
    private const int StepEntries = 64;

    /// <summary>The memory of an array and a reference to it, besides its contents.</summary>
    private const int ArrayOverheadBytes = 32;

    private readonly List<ReadOnlyMemory<byte>> _entries = [];
    private readonly List<byte[]> _deletions = [];
    private ulong _oldDigest;

    public int Id => id;

    public string Name => name;

    public long Entries => entries;

    public long Written { get; set; }

    public long Deleted => _deletions.Count;

    public long DeletionBytes { get; private set; }

    public List<LargeEntryPatch> LargeEntries { get; } = [];

    /// <summary>The source's digest.</summary>
    public ulong ExpectedDigest { get; set; }

    /// <summary>The digest that the local keyspace will have after the changes that are known so far.</summary>
    public ulong PredictedDigest { get; set; }

    /// <summary>Adds the digest of a range of the local keyspace.</summary>
    public void AddOld(ulong digest) => (_oldDigest, PredictedDigest) = (_oldDigest + digest, PredictedDigest + digest);

    /// <summary>Adds encoded entries. The large ones among them are applied from <see cref="LargeEntries"/>.</summary>
    public void Write(ReadOnlyMemory<byte> encoded)
    {
        if (!encoded.IsEmpty)
            _entries.Add(encoded);
    }

    public void Delete(ReadOnlySpan<byte> key)
    {
        _deletions.Add(key.ToArray());
        DeletionBytes += key.Length + ArrayOverheadBytes;
    }

    /// <exception cref="DeltaException">The digest is not the source's.</exception>
    public void Verify(ulong digest, string subject)
    {
        if (digest != ExpectedDigest)
            throw new DeltaException($"{subject} of keyspace '{name}' have digest {digest:x16} instead of {ExpectedDigest:x16}", isMismatch: true);
    }

    /// <summary>Returns the steps that apply the changes. The digest is then updated from the entries that the store actually has.</summary>
    public IEnumerable<bool> Apply(Keyspace keyspace, EntryPatcher patcher)
    {
        patcher.Begin(keyspace, _oldDigest);
        foreach (byte[][] keys in _deletions.Chunk(StepEntries))
        {
            foreach (byte[] key in keys)
                patcher.Delete(key);
            yield return true;
        }

        foreach (ReadOnlyMemory<byte> encoded in _entries)
        {
            for (ReadOnlyMemory<byte> rest = encoded; !rest.IsEmpty; rest = rest[WriteSome(rest.Span, patcher)..])
                yield return true;
        }

        foreach (bool step in LargeEntries.SelectMany(patcher.Patch))
            yield return step;
        Verify(patcher.Digest, "the patched entries");
        if (keyspace.Entries != entries)
            throw new DeltaException($"the patched keyspace '{name}' has {keyspace.Entries} entries instead of {entries}", isMismatch: true);
    }

    /// <returns>The size of the entries that were handled.</returns>
    private static int WriteSome(ReadOnlySpan<byte> encoded, EntryPatcher patcher)
    {
        SpanReader reader = new(encoded);
        for (int done = 0; done < StepEntries && reader.Remaining > 0; done++)
        {
            DeltaEntry entry = DeltaEntry.Read(ref reader);
            if (!entry.IsLarge)
                patcher.Write(entry);
        }

        return reader.Position;
    }
}

/// <summary>The changes to a large entry.</summary>
/// <param name="Key">The key.</param>
/// <param name="Header">The entry's header at the source.</param>
/// <param name="OldItems">The number of items of the local entry, or 0 if there is none of the same type.</param>
internal sealed record LargeEntryPatch(byte[] Key, EntryHeader Header, long OldItems)
{
    /// <summary>The changes to the items, in any order.</summary>
    public List<Splice> Splices { get; } = [];

    /// <summary>The source's <see cref="ItemChunker.Digest"/> of all items.</summary>
    public ulong ExpectedDigest { get; set; }
}

/// <summary>Removes items and inserts others in their place.</summary>
/// <param name="Rank">The rank after all splices with lower ranks have been applied.</param>
/// <param name="Removed">The number of items to remove.</param>
/// <param name="Inserted">The packed items to insert.</param>
internal readonly record struct Splice(long Rank, long Removed, ReadOnlyMemory<byte> Inserted);
