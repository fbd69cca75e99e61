using System.Text;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Mutations;
using Grid.Replication.Comparison;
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
    private const int MaxPieceBytes = 64 << 10;

    /// <summary>A longer string is sent in parts, because the longest one and a position do not fit in one call.</summary>
    public int MaxStringBytes { get; init; } = 8 << 20;

    /// <summary>Creates a reader of a new snapshot. It omits the staging keyspace, which has the tokens of this cluster's own links.</summary>
    public static ContentReader Of(ShardStore store, ShardSnapshot scan, ulong salt) =>
        new(new RandomAccessSnapshot(store, scan.OmitStaging()), salt);

    /// <summary>Adds the fingerprints of each range to its digest.</summary>
    public IEnumerable<bool> Digest(RangePage page, ulong[] digests) => Scan(page, digests, selected: null, visitor: null);

    /// <summary>Lists the entries of the selected ranges.</summary>
    public IEnumerable<bool> List(RangePage page, bool[] selected, List<EntryPrint> entries) => Scan(
        page, new ulong[page.Count], selected, (key, in entry, fingerprint) => entries.Add(new(key.ToArray(), entry.Version, fingerprint)));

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
        FingerprintVisitor compare = (key, in _, fingerprint) =>
        {
            if (!known.Remove(fingerprint))
                lacking.Enqueue(key.ToArray());
        };
        foreach (bool step in Scan(page, new ulong[page.Count], selected, compare, hashesContents: known.Count > 0))
        {
            while (lacking.TryDequeue(out byte[]? key))
            {
                for (long rank = 0; rank >= 0;)
                {
                    int before = changes.Length;
                    rank = WritePiece(keyspace!, name, key, rank, changes);
                    if (changes.Length - before > RangeScan.MaxSmallBytes)
                        yield return step;
                }
            }

            yield return step;
        }
    }

    private SnapshotKeyspace? Find(RangePage page) => snapshot.Keyspaces.FirstOrDefault(keyspace => keyspace.Name == page.Keyspace);

    private IEnumerable<bool> Scan(
        RangePage page, ulong[] digests, bool[]? selected, FingerprintVisitor? visitor, bool hashesContents = true)
    {
        RangeScan scan = new(new EntryHasher(salt), Find(page), page.Ranges, page.First, digests)
        {
            Contents = hashesContents ? snapshot.Collection : null,
            Selected = selected,
            Visitor = visitor,
        };
        for (bool hasMore = true; hasMore;)
        {
            hasMore = scan.Step();
            yield return true;
        }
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
        PooledBuffer edits = PooledBuffer.Rent(RangeScan.MaxSmallBytes);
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
}
