using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Storage.Collections;

namespace Grid.Storage.Snapshots;

/// <summary>The large collections that a snapshot has reached but not finished. Their nodes do not change while the snapshot is active.</summary>
internal sealed class PendingTrees(NodeHeap nodes)
{
    /// <summary>The size after which a piece ends.</summary>
    private const int PieceBytes = 64 << 10;

    private readonly Queue<Entry> _entries = new();
    private StreamCodec? _stream;
    private long _rank;

    public bool IsEmpty => _entries.Count == 0;

    public void Add(ReadOnlySpan<byte> key, StoredCollection stored, long expiryUnixMs, ulong version) =>
        _entries.Enqueue(new Entry(key.ToArray(), stored.Type, stored.Tree, stored.StreamDictionary.ToArray(), expiryUnixMs, version));

    /// <summary>Passes the next piece to the sink and returns its size in bytes. A piece has at least one item.</summary>
    public int EmitPiece(ISnapshotSink sink, long maxBytes)
    {
        Entry entry = _entries.Peek();
        TreeReader reader = new(entry.Tree, nodes);
        StreamCodec? stream = entry.Type == EntryType.Stream ? _stream ??= new StreamCodec() : null;
        stream?.Dictionary.Open(entry.StreamDictionary);
        PooledBuffer items = PooledBuffer.Rent(2 * PieceBytes);
        try
        {
            long rank = _rank;
            long pieceBytes = Math.Min(PieceBytes, maxBytes);
            do
            {
                rank += stream is null ? reader.Write(rank, items, pieceBytes - items.Length) : Write(reader.At(rank), stream, items);
            }
            while (rank < entry.Tree.Count && items.Length < pieceBytes);
            bool isLast = rank == entry.Tree.Count;
            sink.OnCollection(new CollectionPiece
            {
                Key = entry.Key,
                Type = entry.Type,
                ExpiryUnixMs = entry.ExpiryUnixMs,
                Version = entry.Version,
                TotalItems = entry.Tree.Count,
                IsFirst = _rank == 0,
                IsLast = isLast,
                Items = items.Span,
            });
            _rank = isLast ? 0 : rank;
            if (isLast)
                _entries.Dequeue();
            return items.Length;
        }
        finally
        {
            items.Release();
        }
    }

    /// <summary>Serializes one item of a stream, and returns 1.</summary>
    private static int Write(Item item, StreamCodec stream, PooledBuffer items)
    {
        if (StreamKeys.IsEncoded(item.Key))
            stream.WriteDecoded(item.Key, item.Value, items);
        else
            item.Write(items);
        return 1;
    }

    private sealed record Entry(byte[] Key, EntryType Type, Tree Tree, byte[] StreamDictionary, long ExpiryUnixMs, ulong Version);
}
