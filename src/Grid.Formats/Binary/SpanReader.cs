using System.Buffers.Binary;
using System.Runtime.CompilerServices;

namespace Grid.Formats.Binary;

/// <summary>
/// Reads little-endian fields and varints from a span. Every length is checked, and invalid data throws a <see cref="MalformedException"/>
/// that includes the offset.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public ref struct SpanReader(ReadOnlySpan<byte> data)
{
    private readonly ReadOnlySpan<byte> _data = data;

    /// <summary>The number of bytes read.</summary>
    public int Position { get; private set; }

    /// <summary>The number of unread bytes.</summary>
    public readonly int Remaining
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => _data.Length - Position;
    }

    /// <summary>The unread bytes.</summary>
    internal readonly ReadOnlySpan<byte> Rest => _data[Position..];

    /// <summary>Reads one byte.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public byte ReadByte()
    {
        int position = Position;
        if ((uint)position >= (uint)_data.Length)
            ThrowIncomplete(1, position, 0);
        Position = position + 1;
        return _data[position];
    }

    /// <summary>Reads a 32-bit number.</summary>
    public uint ReadUInt32() => BinaryPrimitives.ReadUInt32LittleEndian(Read(4));

    /// <summary>Reads a 64-bit number.</summary>
    public ulong ReadUInt64() => BinaryPrimitives.ReadUInt64LittleEndian(Read(8));

    /// <summary>Reads a 64-bit number.</summary>
    public long ReadInt64() => BinaryPrimitives.ReadInt64LittleEndian(Read(8));

    /// <summary>Reads a number in base 128, least significant group first, of at most five bytes.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int ReadVarInt()
    {
        int position = Position;
        if ((uint)position < (uint)_data.Length && _data[position] < 0x80)
        {
            Position = position + 1;
            return _data[position];
        }

        (int value, int end) = ReadLongerVarInt(_data, position);
        Position = end;
        return value;
    }

    /// <summary>Reads a number in base 128, least significant group first, of at most nine bytes.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public long ReadVarLong()
    {
        ulong result = 0;
        for (int shift = 0; ; shift += 7)
        {
            if (shift == 63)
                ThrowTooLong(Position);
            byte b = ReadByte();
            result |= (ulong)(b & 0x7F) << shift;
            if ((b & 0x80) == 0)
                return (long)result;
        }
    }

    /// <summary>Reads the next <paramref name="count"/> bytes.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ReadOnlySpan<byte> Read(int count)
    {
        if ((uint)count > (uint)Remaining)
            ThrowIncomplete(count, Position, Remaining);
        ReadOnlySpan<byte> taken = _data.Slice(Position, count);
        Position += count;
        return taken;
    }

    /// <summary>Reads bytes that have a varint length prefix.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ReadOnlySpan<byte> ReadBytes() => Read(ReadVarInt());

    /// <summary>A separate method, because formatting the message would keep the caller from being inlined.</summary>
    private static void ThrowIncomplete(int count, int position, int remaining) =>
        throw new MalformedException($"Expected {count} bytes at byte {position}, but only {remaining} remain.");

    private static void ThrowTooLong(int position) => throw new MalformedException($"A number at byte {position} does not fit in 63 bits.");

    /// <summary>A static method, because passing the reader by reference would keep it out of registers.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private static (int Value, int End) ReadLongerVarInt(ReadOnlySpan<byte> data, int position)
    {
        SpanReader reader = new(data) { Position = position };
        uint result = 0;
        for (int shift = 0; shift < 35; shift += 7)
        {
            byte b = reader.ReadByte();
            if (shift == 28 && b > 0x07)
                break;
            result |= (uint)(b & 0x7F) << shift;
            if ((b & 0x80) == 0)
                return ((int)result, reader.Position);
        }

        throw new MalformedException($"A length at byte {reader.Position} does not fit in 31 bits.");
    }
}

/// <summary>Thrown when data does not match its layout, because it is corrupt or was written by another version.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class MalformedException(string message) : FormatException(message);
