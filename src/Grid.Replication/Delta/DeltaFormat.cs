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

/// <summary>Divides the hash space into 2^<paramref name="Bits"/> equal ranges. A step reads one group of consecutive ranges.</summary>
internal readonly record struct HashRanges(int Bits)
{
    public const int GroupRanges = 16;

    private const int MaxBits = 40;

    public long Count => 1L << Bits;

    /// <summary>Returns the finest division whose ranges hold at least <paramref name="entriesPerRange"/> entries on average.</summary>
    public static HashRanges For(long entries, int entriesPerRange) => new((int)Math.Min(long.Log2(entries / entriesPerRange), MaxBits));

    /// <exception cref="MalformedException">The range does not exist.</exception>
    public static HashRanges Read(ref SpanReader reader, out long range)
    {
        HashRanges ranges = new(reader.ReadByte());
        range = reader.ReadVarLong();
        return ranges.Bits <= MaxBits && range < ranges.Count ? ranges : throw new MalformedException($"Range {range} of {ranges.Bits} bits does not exist.");
    }

    public void Write(PooledBuffer buffer, long range)
    {
        buffer.WriteByte((byte)Bits);
        buffer.WriteVarLong(range);
    }

    /// <summary>Returns the number of ranges in the group that starts at <paramref name="range"/>.</summary>
    public int GroupAt(long range) => (int)Math.Min(GroupRanges, Count - range);

    public long RangeOf(ulong hash) => (long)(hash >> 1 >> (63 - Bits));

    public ulong FirstHash(long range) => (ulong)range << 1 << (63 - Bits);

    public ulong LastHash(long range) => FirstHash(range) | (ulong.MaxValue >> Bits);
}
