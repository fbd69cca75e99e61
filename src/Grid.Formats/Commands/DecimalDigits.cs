using System.Buffers.Binary;
using System.Numerics;
using System.Runtime.CompilerServices;

namespace Grid.Formats.Commands;

/// <summary>Writes decimal numbers eight digits at a time, for replies that have many long ones.</summary>
internal static class DecimalDigits
{
    private const int BlockDigits = 8;
    private const ulong Block = 100_000_000;
    private const ulong Zeros = 0x3030_3030_3030_3030;

    /// <summary>Writes a number without leading zeros, and returns the position after it.</summary>
    /// <param name="number">The number.</param>
    /// <param name="destination">The buffer. At least 8 bytes are overwritten, even for a shorter number.</param>
    /// <param name="position">The position of the first digit.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static int Write(ulong number, Span<byte> destination, int position)
    {
        if (number < Block)
            return WriteFirstBlock(number, destination, position);
        ulong high = number / Block;
        position = high < Block ? WriteFirstBlock(high, destination, position) : WriteTwoBlocks(high, destination, position);
        return WriteBlock(number - (high * Block), destination, position);
    }

    private static int WriteTwoBlocks(ulong number, Span<byte> destination, int position) =>
        WriteBlock(number % Block, destination, WriteFirstBlock(number / Block, destination, position));

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int WriteFirstBlock(ulong number, Span<byte> destination, int position)
    {
        ulong digits = DigitsOf(number);
        int leadingZeros = BitOperations.TrailingZeroCount(digits | (1UL << 56)) >> 3;
        BinaryPrimitives.WriteUInt64LittleEndian(destination[position..], (digits | Zeros) >> (8 * leadingZeros));
        return position + BlockDigits - leadingZeros;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int WriteBlock(ulong number, Span<byte> destination, int position)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(destination[position..], DigitsOf(number) | Zeros);
        return position + BlockDigits;
    }

    /// <summary>Splits a number below <see cref="Block"/> into a byte for each digit. The first digit is in the lowest byte.</summary>
    /// <remarks>Each multiplication and shift divides all lanes of the word at once: two lanes by 100, and then four by 10.</remarks>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ulong DigitsOf(ulong number)
    {
        ulong high = (uint)number / 10_000;
        ulong halves = high | ((number - (10_000 * high)) << 32);
        ulong hundreds = ((halves * 10_486) >> 20) & 0x0000_007F_0000_007F;
        ulong pairs = hundreds | ((halves - (100 * hundreds)) << 16);
        ulong tens = ((pairs * 103) >> 10) & 0x000F_000F_000F_000F;
        return tens | ((pairs - (10 * tens)) << 8);
    }
}
