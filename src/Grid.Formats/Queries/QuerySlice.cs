using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;

namespace Grid.Formats.Queries;

/// <summary>How a slice of a query ended. The numbers are part of the wire format.</summary>
internal enum SliceEnd : byte
{
    /// <summary>The shard has no more entries to visit.</summary>
    Done = 0,

    /// <summary>The rows are in order, and there are no others up to <see cref="QuerySlice.Next"/>, which is a position.</summary>
    Position = 1,

    /// <summary>Later slices can have rows before these. <see cref="QuerySlice.Next"/> is the cursor for the next one.</summary>
    Cursor = 2,

    /// <summary>The cursor's index is not available on this copy. Drop the rows of the earlier slices and start without a cursor.</summary>
    Restart = 3,

    /// <summary>Like <see cref="Done"/>, because the shard has no entries in the keyspace.</summary>
    Empty = 4,
}

/// <summary>A matching entry, or a group.</summary>
/// <param name="Position">The row's place in the query's order, which is the same on every copy and with any index.</param>
/// <param name="Key">The entry's key.</param>
/// <param name="Version">The entry's version.</param>
/// <param name="Type">The entry's type.</param>
/// <param name="Body">A string's value, a hash's packed items, each selected field's JSON with a varint length, or a group.</param>
internal sealed record QueryRow(byte[] Position, byte[] Key, ulong Version, EntryType Type, byte[] Body)
{
    /// <summary>Reads rows up to the end of the input.</summary>
    public static List<QueryRow> ReadAll(ref SpanReader reader)
    {
        List<QueryRow> rows = [];
        while (reader.Remaining > 0)
        {
            (byte[] position, byte[] key) = (reader.ReadBytes().ToArray(), reader.ReadBytes().ToArray());
            rows.Add(new QueryRow(position, key, reader.ReadUInt64(), (EntryType)reader.ReadByte(), reader.ReadBytes().ToArray()));
        }

        return rows;
    }

    public static void WriteAll(PooledBuffer buffer, List<QueryRow> rows)
    {
        foreach (QueryRow row in rows)
        {
            buffer.WriteBytes(row.Position);
            buffer.WriteBytes(row.Key);
            buffer.WriteUInt64(row.Version);
            buffer.WriteByte((byte)row.Type);
            buffer.WriteBytes(row.Body);
        }
    }
}

/// <summary>The result of one step of a query on one shard.</summary>
/// <param name="End">How the slice ended.</param>
/// <param name="Next">Where to continue.</param>
/// <param name="Index">The name of the index that was used, or an empty string.</param>
/// <param name="Rows">The rows.</param>
internal sealed record QuerySlice(SliceEnd End, byte[] Next, string Index, List<QueryRow> Rows)
{
    /// <exception cref="MalformedException">The slice is invalid.</exception>
    public static QuerySlice Read(ReadOnlySpan<byte> bytes)
    {
        SpanReader reader = new(bytes);
        QuerySlice slice = new((SliceEnd)reader.ReadByte(), reader.ReadBytes().ToArray(), reader.ReadText(), QueryRow.ReadAll(ref reader));
        return slice.End <= SliceEnd.Empty ? slice : throw new MalformedException($"Slice end {(byte)slice.End} is not known to this version.");
    }

    public void Write(PooledBuffer buffer)
    {
        buffer.WriteByte((byte)End);
        buffer.WriteBytes(Next);
        buffer.WriteText(Index);
        QueryRow.WriteAll(buffer, Rows);
    }
}
