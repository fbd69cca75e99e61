using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Storage;
using Grid.Storage.Collections;

namespace Grid.Replication.Delta;

/// <summary>An entry in an answer: either whole, or only its header if it is large.</summary>
internal readonly ref struct DeltaEntry
{
    private const byte LargeBit = 0x80;

    public ReadOnlySpan<byte> Key { get; private init; }

    public EntryHeader Header { get; private init; }

    /// <summary>Whether the value is left out, because it is compared in parts.</summary>
    public bool IsLarge { get; private init; }

    /// <summary>A string's bytes, or a collection's packed items.</summary>
    public ReadOnlySpan<byte> Body { get; private init; }

    public static void Write(PooledBuffer buffer, ReadOnlySpan<byte> key, in EntryView entry, int maxInlineBytes)
    {
        bool isString = entry.Type == EntryType.String;
        bool isLarge = entry.Stored.Length > maxInlineBytes || (!isString && new StoredCollection(entry.Stored).IsTree);
        if (isString || isLarge)
        {
            WriteHeader(buffer, key, entry, isLarge);
            buffer.Write(isLarge ? [] : entry.Value);
            return;
        }

        // Items can be larger than the record that holds them.
        PooledBuffer items = PooledBuffer.Rent(2 * entry.Stored.Length);
        new StoredCollection(entry.Stored).WriteItems(items);
        isLarge = items.Length > maxInlineBytes;
        WriteHeader(buffer, key, entry, isLarge);
        if (!isLarge)
            buffer.WriteBytes(items.Span);
        items.Release();
    }

    /// <summary>Reads an entry. Any collection type is accepted, because all are compared and stored as items.</summary>
    /// <exception cref="MalformedException">The entry is incomplete or invalid.</exception>
    public static DeltaEntry Read(scoped ref SpanReader reader)
    {
        byte first = reader.ReadByte();
        ReadOnlySpan<byte> key = reader.ReadBytes();
        EntryHeader header = new((EntryType)(first & ~LargeBit), reader.ReadUInt64(), reader.ReadVarLong(), reader.ReadVarLong());
        bool isString = header.Type == EntryType.String, isLarge = (first & LargeBit) != 0;
        if (key.IsEmpty || (isString ? header.Size > Array.MaxLength : header.Size == 0))
            throw new MalformedException($"An entry with a key of {key.Length} bytes is invalid: {header}.");
        return new DeltaEntry
        {
            Key = key,
            Header = header,
            IsLarge = isLarge,
            Body = isLarge ? default : isString ? reader.Read((int)header.Size) : reader.ReadBytes(),
        };
    }

    private static void WriteHeader(PooledBuffer buffer, ReadOnlySpan<byte> key, in EntryView entry, bool isLarge)
    {
        EntryHeader header = EntryHeader.Of(entry);
        buffer.WriteByte((byte)((byte)header.Type | (isLarge ? LargeBit : 0)));
        buffer.WriteBytes(key);
        buffer.WriteUInt64(header.Version);
        buffer.WriteVarLong(header.ExpiryUnixMs);
        buffer.WriteVarLong(header.Size);
    }
}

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
        return new(type, entry.Version, entry.ExpiryUnixMs, type == EntryType.String ? entry.Stored.Length : new StoredCollection(entry.Stored).Count);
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
