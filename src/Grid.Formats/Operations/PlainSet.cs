using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using Grid.Formats.Binary;

namespace Grid.Formats.Operations;

/// <summary>
/// The most common write in a request: a set without flags or a condition, whose key and value are each shorter than 16 KiB. Decoding it
/// costs a fraction of an <see cref="Operation"/>, because it has few fields and holds positions instead of spans.
/// </summary>
internal readonly record struct PlainSet(int KeyStart, int KeyLength, int ValueStart, int ValueLength, long TimeToLiveMs)
{
    /// <summary>The position after the operation.</summary>
    public int End => ValueStart + ValueLength + sizeof(long);

    /// <summary>Decodes the operation at <paramref name="position"/>. Returns false for a mark, another operation or corrupt data.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool TryRead(ReadOnlySpan<byte> operations, int position, out PlainSet set)
    {
        set = default;
        if (operations.Length - position < 2 || BinaryPrimitives.ReadUInt16LittleEndian(operations[position..]) != (byte)OperationKind.Set)
            return false;
        position += 2;
        if (!ShortFields.TryReadLength(operations, ref position, out int keyLength))
            return false;
        int keyStart = position;
        position += keyLength;
        if (!ShortFields.TryReadLength(operations, ref position, out int valueLength) || operations.Length - position < valueLength + sizeof(long))
            return false;
        set = new(keyStart, keyLength, position, valueLength, BinaryPrimitives.ReadInt64LittleEndian(operations[(position + valueLength)..]));
        return set.TimeToLiveMs >= 0;
    }
}
