using System.Buffers.Binary;
using System.Numerics;
using System.Runtime.CompilerServices;
using System.Text;
using Grid.Formats.Buffers;

namespace Grid.Formats.Binary;

/// <summary>Appends little-endian fields and varints to a <see cref="PooledBuffer"/>. <see cref="SpanReader"/> reads them.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class BufferFields
{
    /// <summary>The maximum size of a varint, in bytes.</summary>
    public const int VarIntBytesMax = 5;

    /// <summary>The maximum size of a 64-bit varint, in bytes.</summary>
    public const int VarLongBytesMax = 9;

    /// <summary>Appends one byte.</summary>
    public static void WriteByte(this PooledBuffer buffer, byte value)
    {
        buffer.GetSpan(1)[0] = value;
        buffer.Advance(1);
    }

    /// <summary>Appends a 32-bit number.</summary>
    public static void WriteUInt32(this PooledBuffer buffer, uint value)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(buffer.GetSpan(4), value);
        buffer.Advance(4);
    }

    /// <summary>Appends a 64-bit number.</summary>
    public static void WriteUInt64(this PooledBuffer buffer, ulong value)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(buffer.GetSpan(8), value);
        buffer.Advance(8);
    }

    /// <summary>Appends a 64-bit number.</summary>
    public static void WriteInt64(this PooledBuffer buffer, long value) => buffer.WriteUInt64((ulong)value);

    /// <summary>Appends a non-negative number in base 128, least significant group first.</summary>
    public static void WriteVarInt(this PooledBuffer buffer, int value)
    {
        Span<byte> span = buffer.GetSpan(VarIntBytesMax);
        buffer.Advance(WriteVarInt(span, value));
    }

    /// <inheritdoc cref="WriteVarInt(PooledBuffer, int)"/>
    internal static void WriteVarLong(this PooledBuffer buffer, long value) => buffer.Advance(WriteVarLong(buffer.GetSpan(VarLongBytesMax), value));

    /// <summary>Appends the bytes with a varint length prefix.</summary>
    public static void WriteBytes(this PooledBuffer buffer, ReadOnlySpan<byte> value) =>
        buffer.Advance(WriteBytes(buffer.GetSpan(VarIntLength(value.Length) + value.Length), 0, value));

    /// <summary>Writes bytes with a varint length prefix at <paramref name="position"/> and returns the position after them.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    internal static int WriteBytes(Span<byte> destination, int position, ReadOnlySpan<byte> value)
    {
        position = WriteVarLong(destination, position, value.Length);
        value.CopyTo(destination[position..]);
        return position + value.Length;
    }

    /// <summary>Appends a UTF-8 string with a varint length prefix.</summary>
    public static void WriteText(this PooledBuffer buffer, string value)
    {
        int count = Encoding.UTF8.GetByteCount(value);
        buffer.WriteVarInt(count);
        Encoding.UTF8.GetBytes(value, buffer.GetSpan(Math.Max(count, 1)));
        buffer.Advance(count);
    }

    /// <summary>Returns the encoded size of a varint, in bytes.</summary>
    internal static int VarIntLength(int value) => ((31 - BitOperations.LeadingZeroCount((uint)value | 1)) / 7) + 1;

    /// <summary>Writes a varint at the start of <paramref name="destination"/> and returns its length.</summary>
    public static int WriteVarInt(Span<byte> destination, int value) => WriteVarLong(destination, 0, value);

    /// <summary>Writes a long varint at the start of <paramref name="destination"/> and returns its length.</summary>
    public static int WriteVarLong(Span<byte> destination, long value) => WriteVarLong(destination, 0, value);

    /// <summary>Writes a varint at <paramref name="position"/> and returns the position after it.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    internal static int WriteVarLong(Span<byte> destination, int position, long value)
    {
        for (; (ulong)value >= 0x80; value >>= 7)
        {
            if (value < 0)
                ThrowNegative(value);
            destination[position++] = (byte)(value | 0x80);
        }

        destination[position] = (byte)value;
        return position + 1;
    }

    private static void ThrowNegative(long value) => throw new ArgumentOutOfRangeException(nameof(value), value, "A varint cannot be negative.");
}
