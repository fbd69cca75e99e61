using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Replication.Delta;

/// <summary>The type of a question. The numbers are part of the wire format, which src/docs/reference/formats.md describes.</summary>
internal enum QuestionKind : byte
{
    /// <summary>Lists the keyspaces and counts the parts of the state.</summary>
    Manifest = 1,

    /// <summary>Returns one part of the state that a copy has besides its entries.</summary>
    State = 2,

    /// <summary>Returns the newer entries and the digests of consecutive hash ranges.</summary>
    Ranges = 3,

    /// <summary>Compares the fingerprints of the older entries of one range.</summary>
    Fingerprints = 4,

    /// <summary>Returns the chunks of consecutive items of a large entry.</summary>
    Chunks = 5,

    /// <summary>Returns consecutive items of a large entry.</summary>
    Items = 6,
}

/// <summary>The fields that questions and answers share.</summary>
internal static class DeltaFormat
{
    public static void WriteVarLong(this PooledBuffer buffer, long value) =>
        buffer.Advance(BufferFields.WriteVarLong(buffer.GetSpan(BufferFields.VarLongBytesMax), value));

    /// <summary>Reads a length and that many bytes from <paramref name="rest"/>, and advances it.</summary>
    public static ReadOnlyMemory<byte> TakeBytes(ref ReadOnlyMemory<byte> rest)
    {
        SpanReader reader = new(rest.Span);
        int length = reader.ReadBytes().Length;
        ReadOnlyMemory<byte> bytes = rest.Slice(reader.Position - length, length);
        rest = rest[reader.Position..];
        return bytes;
    }
}
