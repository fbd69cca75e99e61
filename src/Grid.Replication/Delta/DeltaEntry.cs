using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Replication.Comparison;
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
