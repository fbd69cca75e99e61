using System.IO.Hashing;
using System.Text;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Mutations;
using Grid.Replication.Delta;
using Grid.Storage;
using Grid.Storage.Collections;
using Grid.Storage.Snapshots;

namespace Grid.Replication.Regions;

/// <summary>An entry without its value.</summary>
/// <param name="Key">The key.</param>
/// <param name="Version">The version, which means nothing in another cluster.</param>
/// <param name="Fingerprint">A salted hash of the key, the type, the expiry and the contents.</param>
internal readonly record struct EntryPrint(byte[] Key, ulong Version, ulong Fingerprint);

/// <summary>
/// Reads a snapshot for a sync or a comparison with another cluster. Versions differ between clusters, so unlike a delta sync, it
/// hashes the contents.
/// </summary>
/// <remarks>
/// Each method returns the steps of its work. The caller runs each step under the copy's lock, and none takes long. Expired entries count.
/// </remarks>
/// <param name="snapshot">The data. The caller disposes it.</param>
/// <param name="salt">A random number that both sides use.</param>
internal sealed class ContentReader(RandomAccessSnapshot snapshot, ulong salt)
{
    private const int ItemsPerStep = 1024;
    private const int MaxPieceBytes = 64 << 10;

    /// <summary>Larger values, and trees, get steps of their own.</summary>
    private const int MaxSmallBytes = 4 << 10;

    private readonly DeltaHasher _hasher = new(salt);

    /// <summary>A longer string is sent in parts, because the longest one and a position do not fit in one call.</summary>
    public int MaxStringBytes { get; init; } = 8 << 20;

    private delegate void Visitor(int range, ReadOnlySpan<byte> key, ulong version, ulong fingerprint);

    /// <summary>Creates a reader of a new snapshot. It omits the staging keyspace, which has the tokens of this cluster's own links.</summary>
    public static ContentReader Of(ShardStore store, ShardSnapshot scan, ulong salt) =>
        new(new RandomAccessSnapshot(store, scan.OmitStaging()), salt);

    /// <summary>Adds the fingerprints of each range to its digest.</summary>
    public IEnumerable<bool> Digest(RangePage page, ulong[] digests) =>
        Walk(page, selected: null, hashesContents: true, (range, _, _, fingerprint) => digests[range] += fingerprint);

    /// <summary>Lists the entries of the selected ranges.</summary>
    public IEnumerable<bool> List(RangePage page, bool[] selected, List<EntryPrint> entries) =>
        Walk(page, selected, hashesContents: true, (_, key, version, fingerprint) => entries.Add(new(key.ToArray(), version, fingerprint)));

    /// <summary>Writes the entries of the selected ranges that the other side lacks, as <see cref="NamedChange"/> records.</summary>
    /// <param name="page">The ranges.</param>
    /// <param name="selected">Which of them to read.</param>
    /// <param name="known">The fingerprints that the other side has there. Those that match are removed.</param>
    /// <param name="changes">The destination. The caller can take its contents between two steps.</param>
    public IEnumerable<bool> Send(RangePage page, bool[] selected, HashSet<ulong> known, PooledBuffer changes)
    {
        byte[] name = Encoding.UTF8.GetBytes(page.Keyspace);
        Queue<byte[]> lacking = new();
        SnapshotKeyspace? keyspace = Find(page);
        Visitor compare = (_, key, _, fingerprint) =>
        {
            if (!known.Remove(fingerprint))
                lacking.Enqueue(key.ToArray());
        };
        foreach (bool step in Walk(page, selected, hashesContents: known.Count > 0, compare))
        {
            while (lacking.TryDequeue(out byte[]? key))
            {
                for (long rank = 0; rank >= 0;)
                {
                    int before = changes.Length;
                    rank = WritePiece(keyspace!, name, key, rank, changes);
                    if (changes.Length - before > MaxSmallBytes)
                        yield return step;
                }
            }

            yield return step;
        }
    }

    private SnapshotKeyspace? Find(RangePage page) => snapshot.Keyspaces.FirstOrDefault(keyspace => keyspace.Name == page.Keyspace);

    private IEnumerable<bool> Walk(RangePage page, bool[]? selected, bool hashesContents, Visitor visit)
    {
        if (Find(page) is not { } keyspace)
            yield break;
        Sink sink = new(this, page, selected, hashesContents, visit);
        for (int first = 0; first < page.Count; first += HashRanges.GroupRanges)
        {
            int count = Math.Min(HashRanges.GroupRanges, page.Count - first);
            if (selected is not null && Array.IndexOf(selected, true, first, count) < 0)
                continue;
            page.Ranges.Visit(keyspace, page.First + first, count, sink);
            yield return true;
            while (sink.Large.TryDequeue(out byte[]? key))
            {
                long rank = 0;
                ulong contents = 0;
                while (!TryVisitLarge(keyspace, page, key, ref rank, ref contents, visit))
                    yield return true;
                yield return true;
            }
        }
    }

    private bool TryVisitLarge(SnapshotKeyspace keyspace, RangePage page, byte[] key, ref long rank, ref ulong contents, Visitor visit)
    {
        ulong hash = KeyHash.Compute(key);
        keyspace.TryFind(key, hash, out EntryView entry);
        if (!TryHash(entry, ItemsPerStep, ref rank, ref contents))
            return false;
        visit(page.IndexOf(hash), key, entry.Version, FingerprintOf(key, entry, contents));
        return true;
    }

    /// <summary>Continues the hash of an entry's contents at a rank, and returns whether it is complete.</summary>
    private bool TryHash(in EntryView entry, long maxItems, ref long rank, ref ulong contents)
    {
        EntryItems items = new(entry, snapshot.Collection);
        long count = EntryHeader.Of(entry).Items;
        for (long end = rank + Math.Min(maxItems, count - rank); rank < end; rank++)
            contents = DeltaHasher.Mix(contents + _hasher.HashOf(items.At(rank)));
        return rank == count;
    }

    private ulong FingerprintOf(ReadOnlySpan<byte> key, in EntryView entry, ulong contents)
    {
        ulong seed = DeltaHasher.Mix(DeltaHasher.Mix((salt ^ contents) + (ulong)entry.ExpiryUnixMs) + (ulong)entry.Type);
        return XxHash3.HashToUInt64(key, (long)seed);
    }

    /// <summary>
    /// Writes the bytes of a string or the items of a collection from a rank on. Returns the next rank, or -1 at the end.
    /// </summary>
    private long WritePiece(SnapshotKeyspace keyspace, byte[] name, byte[] key, long rank, PooledBuffer changes)
    {
        keyspace.TryFind(key, KeyHash.Compute(key), out EntryView entry);
        KeyChange change = new() { Key = key, Type = entry.Type, ExpiryUnixMs = entry.ExpiryUnixMs };
        if (entry.Type == EntryType.String)
            return WriteString(name, change, entry.Value, (int)rank, changes);

        OpenCollection collection = snapshot.Collection;
        collection.Open(entry);
        KeyChangeKind kind = rank == 0 ? KeyChangeKind.Create : KeyChangeKind.Edit;
        PooledBuffer edits = PooledBuffer.Rent(MaxSmallBytes);
        for (; rank < collection.Count && edits.Length < MaxPieceBytes; rank++)
            ItemEdit.Insert(rank, collection.At(rank)).Write(edits);
        new NamedChange(name, change with { Kind = kind, Body = edits.Span }).Write(changes);
        edits.Release();
        return rank < collection.Count ? rank : -1;
    }

    private long WriteString(byte[] name, in KeyChange change, ReadOnlySpan<byte> value, int offset, PooledBuffer changes)
    {
        ReadOnlySpan<byte> bytes = value.Slice(offset, Math.Min(MaxStringBytes, value.Length - offset));
        if (offset == 0)
        {
            new NamedChange(name, change with { Kind = KeyChangeKind.Set, Body = bytes }).Write(changes);
        }
        else
        {
            PooledBuffer part = PooledBuffer.Rent(bytes.Length + 16);
            new StringPart(offset, bytes).Write(part);
            new NamedChange(name, change with { Kind = KeyChangeKind.Patch, Body = part.Span }).Write(changes);
            part.Release();
        }

        return offset + bytes.Length < value.Length ? offset + bytes.Length : -1;
    }

    private sealed class Sink(ContentReader reader, RangePage page, bool[]? selected, bool hashesContents, Visitor visit) : IRangeSink
    {
        public Queue<byte[]> Large { get; } = new();

        public void OnEntry(ulong hash, ReadOnlySpan<byte> key, in EntryView entry)
        {
            int range = page.IndexOf(hash);
            if (selected?[range] == false)
                return;
            bool isTree = entry.Type != EntryType.String && new StoredCollection(entry.Stored).IsTree;
            if (hashesContents && (isTree || entry.Stored.Length > MaxSmallBytes))
            {
                Large.Enqueue(key.ToArray());
                return;
            }

            long rank = 0;
            ulong contents = 0;
            reader.TryHash(entry, hashesContents ? long.MaxValue : 0, ref rank, ref contents);
            visit(range, key, entry.Version, reader.FingerprintOf(key, entry, contents));
        }
    }
}
