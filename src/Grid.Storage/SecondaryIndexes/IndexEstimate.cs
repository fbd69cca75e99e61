using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Queries;

namespace Grid.Storage.SecondaryIndexes;

/// <summary>Estimates the size of an index from samples of a keyspace's copies, without building it. Not thread-safe.</summary>
/// <remarks>It counts only the items, and not the free space in the nodes of the tree, so the real index is larger.</remarks>
internal sealed class IndexEstimate(IndexDefinition definition) : IEntrySink
{
    /// <summary>Entries are scanned in the order of their hashes, so the first ones are a random sample.</summary>
    private const int SampleEntries = 64;
    private const int MaxSampleBytes = 256 << 10;

    private readonly IndexItems _items = new(definition);
    private readonly ReusableBuffer _buffer = new();
    private readonly HashSet<ulong> _distinct = [];
    private ShardStore? _store;
    private long _entries;
    private long _bytes;

    /// <summary>Returns the size of the index in one copy. The caller holds the copy's lock.</summary>
    public long BytesOf(ShardStore store, Keyspace keyspace)
    {
        _store = store;
        _entries = _bytes = 0;
        keyspace.Scan(cursor: 0, SampleEntries, MaxSampleBytes, nowMs: 0, this);
        return _entries == 0 ? 0 : (long)((double)_bytes / _entries * keyspace.Entries);
    }

    void IEntrySink.OnEntry(ReadOnlySpan<byte> key, in EntryView entry)
    {
        _entries++;
        _buffer.Clear();
        _distinct.Clear();
        _items.Write(_buffer.Buffer, key, KeyHash.Compute(key), entry, _store!.ScannedCollection);
        for (SpanReader items = new(_buffer.Buffer.Span); items.Remaining > 0;)
        {
            // The equal elements of an array share one item.
            ReadOnlySpan<byte> item = items.ReadBytes();
            _bytes += _distinct.Add(KeyHash.Compute(item)) ? item.Length + key.Length : 0;
        }
    }
}
