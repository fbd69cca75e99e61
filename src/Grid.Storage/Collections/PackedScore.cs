using System.Buffers.Binary;
using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Grid.Storage.Collections;

/// <summary>A score in a packed sorted set: a little-endian signed integer of 1 to 7 bytes, or a double of 8.</summary>
internal static class PackedScore
{
    public const int MaxWidth = sizeof(double);

    /// <summary>Returns the smallest width that holds a score exactly. Every larger width does too.</summary>
    public static int WidthOf(double score)
    {
        long integer = (long)score;
        if (integer != score)
            return MaxWidth;
        int bitsWithSign = 65 - BitOperations.LeadingZeroCount((ulong)(integer ^ (integer >> 63)));
        return (bitsWithSign + 7) / 8;
    }

    /// <summary>Writes a score to a buffer of <see cref="MaxWidth"/> bytes, and returns the bytes to store.</summary>
    public static ReadOnlySpan<byte> Write(Span<byte> buffer, double score, int width)
    {
        BinaryPrimitives.WriteInt64LittleEndian(buffer, width == MaxWidth ? BitConverter.DoubleToInt64Bits(score) : (long)score);
        return buffer[..width];
    }

    /// <summary>Reads a score in a <see cref="Column"/>, where the bytes before it are readable.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static double Read(ReadOnlySpan<byte> stored)
    {
        long word = Unsafe.ReadUnaligned<long>(ref Unsafe.Add(ref MemoryMarshal.GetReference(stored), stored.Length - MaxWidth));
        return stored.Length == MaxWidth ? BitConverter.Int64BitsToDouble(word) : word >> (8 * (MaxWidth - stored.Length));
    }
}
