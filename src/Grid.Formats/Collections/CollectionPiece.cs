using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Formats.Collections;

/// <summary>
/// Consecutive items of a collection in a snapshot. The pieces of one entry follow each other without other entries between them. A small
/// collection has one piece.
/// </summary>
/// <remarks>Loads and moves between shards also use it. Only a move sends a string this way, with its value as the items.</remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly ref struct CollectionPiece
{
    private const byte FirstBit = 1;
    private const byte LastBit = 2;

    /// <summary>The entry's key.</summary>
    public ReadOnlySpan<byte> Key { get; init; }

    /// <summary>The entry's type, other than <see cref="EntryType.String"/>.</summary>
    public EntryType Type { get; init; }

    /// <summary>The entry's expiry in Unix milliseconds, or 0 for never.</summary>
    public long ExpiryUnixMs { get; init; }

    /// <summary>The entry's version.</summary>
    public ulong Version { get; init; }

    /// <summary>The number of items in all of the entry's pieces.</summary>
    public long TotalItems { get; init; }

    /// <summary>Whether this piece starts the entry.</summary>
    public bool IsFirst { get; init; }

    /// <summary>Whether this piece completes the entry.</summary>
    public bool IsLast { get; init; }

    /// <summary>One or more packed items. For the layout, see src/docs/reference/formats.md.</summary>
    public ReadOnlySpan<byte> Items { get; init; }

    /// <exception cref="MalformedException">The piece's header is invalid, or the piece has no items.</exception>
    internal static CollectionPiece Read(ReadOnlySpan<byte> bytes)
    {
        CollectionPiece piece = ReadMoved(bytes);
        return piece.Type == EntryType.String || piece.Items.IsEmpty
            ? throw new MalformedException($"A collection piece of type {(byte)piece.Type} has no items.")
            : piece;
    }

    /// <summary>Reads a piece of an entry that moves between shards, which can be a string.</summary>
    /// <exception cref="MalformedException">The piece's header is invalid.</exception>
    internal static CollectionPiece ReadMoved(ReadOnlySpan<byte> bytes)
    {
        SpanReader reader = new(bytes);
        var type = (EntryType)reader.ReadByte();
        byte flags = reader.ReadByte();
        CollectionPiece piece = new()
        {
            Type = type,
            IsFirst = (flags & FirstBit) != 0,
            IsLast = (flags & LastBit) != 0,
            Key = reader.ReadBytes(),
            Version = reader.ReadUInt64(),
            ExpiryUnixMs = reader.ReadVarLong(),
            TotalItems = reader.ReadVarLong(),
            Items = reader.Read(reader.Remaining),
        };
        return type > ExpiringHashLayout.Type || flags > (FirstBit | LastBit) || piece.Key.IsEmpty
            ? throw new MalformedException($"A piece of type {(byte)type} with flags {flags:x2} is empty or not known to this version.")
            : piece;
    }

    /// <exception cref="MalformedException">An item is incomplete.</exception>
    internal int CountItems()
    {
        int count = 0;
        for (SpanReader items = new(Items); items.Remaining > 0; count++)
            Item.Read(ref items);
        return count;
    }

    /// <param name="wallAheadMs">The amount by which to move the expiries of fields, but not that of the entry.</param>
    internal byte[] ToArray(long wallAheadMs = 0)
    {
        PooledBuffer buffer = PooledBuffer.Rent(Key.Length + Items.Length + 64);
        Write(buffer);
        if (Type == ExpiringHashLayout.Type)
            ExpiringHashLayout.Shift(buffer.WritableSpan[^Items.Length..], wallAheadMs);
        byte[] bytes = buffer.Span.ToArray();
        buffer.Release();
        return bytes;
    }

    internal void Write(PooledBuffer buffer)
    {
        buffer.WriteByte((byte)Type);
        buffer.WriteByte((byte)((IsFirst ? FirstBit : 0) | (IsLast ? LastBit : 0)));
        buffer.WriteBytes(Key);
        buffer.WriteUInt64(Version);
        buffer.Advance(BufferFields.WriteVarLong(buffer.GetSpan(BufferFields.VarLongBytesMax), ExpiryUnixMs));
        buffer.Advance(BufferFields.WriteVarLong(buffer.GetSpan(BufferFields.VarLongBytesMax), TotalItems));
        buffer.Write(Items);
    }
}
