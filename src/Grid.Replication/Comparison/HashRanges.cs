using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Replication.Comparison;

/// <summary>
/// Divides the hash space into 2^<paramref name="Bits"/> equal ranges, by which copies and regions compare their entries. A step reads one
/// group of consecutive ranges.
/// </summary>
internal readonly record struct HashRanges(int Bits)
{
    public const int GroupRanges = 16;
    public const int MaxBits = 40;

    public long Count => 1L << Bits;

    /// <summary>Returns the finest division whose ranges hold at least <paramref name="entriesPerRange"/> entries on average.</summary>
    public static HashRanges For(long entries, int entriesPerRange) => new((int)Math.Min(long.Log2(entries / entriesPerRange), MaxBits));

    /// <exception cref="MalformedException">The range does not exist.</exception>
    public static HashRanges Read(ref SpanReader reader, out long range)
    {
        HashRanges ranges = new(reader.ReadByte());
        range = reader.ReadVarLong();
        return ranges.Bits <= MaxBits && range < ranges.Count
            ? ranges
            : throw new MalformedException($"Range {range} of {ranges.Bits} bits does not exist.");
    }

    public void Write(PooledBuffer buffer, long range)
    {
        buffer.WriteByte((byte)Bits);
        buffer.Advance(BufferFields.WriteVarLong(buffer.GetSpan(BufferFields.VarLongBytesMax), range));
    }

    /// <summary>Returns the number of ranges in the group that starts at <paramref name="range"/>.</summary>
    public int GroupAt(long range) => (int)Math.Min(GroupRanges, Count - range);

    public long RangeOf(ulong hash) => (long)(hash >> 1 >> (63 - Bits));

    public ulong FirstHash(long range) => (ulong)range << 1 << (63 - Bits);

    public ulong LastHash(long range) => FirstHash(range) | (ulong.MaxValue >> Bits);
}
