using Grid.Formats.Collections;
using Grid.Storage;
using Grid.Storage.Collections;

namespace Grid.Replication.Comparison;

/// <summary>The properties of an entry that are the same on every copy, however the entry is laid out in memory.</summary>
/// <param name="Type">The type.</param>
/// <param name="Version">The version.</param>
/// <param name="ExpiryUnixMs">The expiry in Unix milliseconds, or 0 for never.</param>
/// <param name="Size">A string's length in bytes, or a collection's number of items.</param>
internal readonly record struct EntryHeader(EntryType Type, ulong Version, long ExpiryUnixMs, long Size)
{
    /// <summary>The number of <see cref="EntryItems"/>.</summary>
    public long Items => Type == EntryType.String ? (Size + EntryItems.BlockBytes - 1) / EntryItems.BlockBytes : Size;

    public static EntryHeader Of(in EntryView entry)
    {
        EntryType type = entry.Type;
        long size = type == EntryType.String ? entry.Stored.Length : new StoredCollection(entry.Stored).Count;
        return new(type, entry.Version, entry.ExpiryUnixMs, size);
    }
}

/// <summary>Reads any entry as a sequence of items. A string's items are blocks of <see cref="BlockBytes"/> with empty keys.</summary>
/// <remarks>Valid until the next mutation of the store.</remarks>
internal readonly ref struct EntryItems
{
    public const int BlockBytes = 1 << 10;

    private readonly ReadOnlySpan<byte> _text;
    private readonly OpenCollection? _collection;

    /// <param name="entry">The entry.</param>
    /// <param name="collection">A working copy, which is opened on the entry if it is a collection.</param>
    public EntryItems(EntryView entry, OpenCollection collection)
    {
        _text = entry.Value;
        _collection = entry.Type == EntryType.String ? null : collection;
        _collection?.Open(entry);
    }

    public Item At(long rank)
    {
        if (_collection is not null)
            return _collection.At(rank);
        ReadOnlySpan<byte> rest = _text[(int)(rank * BlockBytes)..];
        return new Item([], rest[..Math.Min(rest.Length, BlockBytes)]);
    }
}
