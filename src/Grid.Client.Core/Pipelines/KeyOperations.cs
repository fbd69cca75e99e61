using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>The operations of a multi-key call, which differ only in their keys and values.</summary>
internal readonly ref struct KeyOperations
{
    private readonly ReadOnlySpan<ReadOnlyMemory<byte>> _keys;
    private readonly ReadOnlySpan<KeyValuePair<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>>> _entries;
    private readonly OperationKind _kind;
    private readonly long _timeToLiveMs;

    /// <summary>Describes operations without values.</summary>
    public KeyOperations(OperationKind kind, ReadOnlySpan<ReadOnlyMemory<byte>> keys)
    {
        _kind = kind;
        _keys = keys;
        foreach (ref readonly ReadOnlyMemory<byte> key in keys)
        {
            Bytes += Batch.SizeOf(key.Length, 0);
            LargestBytes = Math.Max(LargestBytes, Batch.SizeOf(key.Length, 0));
        }
    }

    /// <summary>Describes sets.</summary>
    public KeyOperations(ReadOnlySpan<KeyValuePair<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>>> entries, long timeToLiveMs)
    {
        (_kind, _timeToLiveMs) = (OperationKind.Set, timeToLiveMs);
        _entries = entries;
        foreach (ref readonly KeyValuePair<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>> entry in entries)
        {
            int size = Batch.SizeOf(entry.Key.Length, entry.Value.Length);
            Bytes += size;
            LargestBytes = Math.Max(LargestBytes, size);
        }
    }

    public int Count => _keys.Length + _entries.Length;

    /// <summary>The total <see cref="Batch.SizeOf(in Operation)"/> of the operations.</summary>
    public long Bytes { get; }

    /// <summary>The size of the largest operation.</summary>
    public int LargestBytes { get; }

    /// <summary>An operation without its key and value. Reusing one is cheaper than creating one for each key.</summary>
    public Operation Template => new() { Kind = _kind, TimeToLiveMs = _timeToLiveMs };

    public ReadOnlySpan<byte> KeyAt(int index) => _entries.IsEmpty ? _keys[index].Span : _entries[index].Key.Span;

    public ReadOnlySpan<byte> ValueAt(int index) => _entries.IsEmpty ? default : _entries[index].Value.Span;
}
