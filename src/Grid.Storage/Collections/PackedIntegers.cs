using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Grid.Formats.Commands;

namespace Grid.Storage.Collections;

/// <summary>Stores the members of a packed set as little-endian integers of one width, where <see cref="Numerals"/> are wider.</summary>
/// <remarks>The rows keep the order of their texts, which is not the order of their numbers or of their bytes.</remarks>
internal static class PackedIntegers
{
    private const int MaxDigits = 19;

    private static ReadOnlySpan<ulong> PowersOfTen =>
    [
        1, 10, 100, 1_000, 10_000, 100_000, 1_000_000, 10_000_000, 100_000_000, 1_000_000_000, 10_000_000_000, 100_000_000_000,
        1_000_000_000_000, 10_000_000_000_000, 100_000_000_000_000, 1_000_000_000_000_000, 10_000_000_000_000_000,
        100_000_000_000_000_000, 1_000_000_000_000_000_000, 10_000_000_000_000_000_000,
    ];

    /// <summary>Parses a text that <see cref="Decode"/> restores exactly: a 64-bit integer without a plus sign or leading zeros.</summary>
    public static bool TryParse(ReadOnlySpan<byte> text, out long number) => NumberText.TryParse(text, out number);

    public static int WidthOf(long number) => 1 + ((64 - BitOperations.LeadingZeroCount((ulong)(number ^ (number >> 63)))) / 8);

    public static bool Fits(ReadOnlySpan<byte> text, int width) => TryParse(text, out long number) && WidthOf(number) <= width;

    /// <summary>Fills <paramref name="destination"/> with a text that <see cref="Fits"/> it, and returns it.</summary>
    public static ReadOnlySpan<byte> Encode(scoped ReadOnlySpan<byte> text, Span<byte> destination)
    {
        _ = TryParse(text, out long number);
        for (int i = 0; i < destination.Length; i++)
            destination[i] = (byte)(number >> (8 * i));
        return destination;
    }

    /// <inheritdoc cref="Numerals.Decode"/>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static ReadOnlySpan<byte> Decode(scoped ReadOnlySpan<byte> encoded, Span<byte> destination)
    {
        long number = Read(encoded);
        destination[0] = (byte)'-';
        return destination[..DecimalDigits.Write(MagnitudeOf(number), destination, number < 0 ? 1 : 0)];
    }

    /// <summary>Returns the number of rows whose texts are less than that of a number.</summary>
    public static int Search(Column column, int rows, long number, out bool isEqual)
    {
        UInt128 wanted = TextOrderOf(number);
        int low = 0;
        for (int high = rows; low < high;)
        {
            int middle = (low + high) >>> 1;
            if (TextOrderOf(Read(column.IndexedAt(middle))) < wanted)
                low = middle + 1;
            else
                high = middle;
        }

        isEqual = low < rows && Read(column.IndexedAt(low)) == number;
        return low;
    }

    /// <summary>Reads the word that ends with a string of a <see cref="Column"/>, where the bytes before it are readable.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static long Read(ReadOnlySpan<byte> encoded)
    {
        int unusedBytes = sizeof(long) - encoded.Length;
        return Unsafe.ReadUnaligned<long>(ref Unsafe.Subtract(ref MemoryMarshal.GetReference(encoded), unusedBytes)) >> (8 * unusedBytes);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ulong MagnitudeOf(long number) => number < 0 ? 0 - (ulong)number : (ulong)number;

    /// <summary>Returns a value that sorts like a number's text: by sign, by its digits padded with zeros, and by their count.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static UInt128 TextOrderOf(long number)
    {
        ulong magnitude = MagnitudeOf(number);

        // 1233 / 4096 is just below the decimal logarithm of 2, so the estimate is exact or one too low.
        int digits = ((BitOperations.Log2(magnitude) + 1) * 1233) >> 12;
        digits += magnitude >= PowersOfTen[digits] ? 1 : 0;
        ulong padded = magnitude * PowersOfTen[MaxDigits - digits];
        ulong sign = number < 0 ? 0 : 1UL << 8;
        return new UInt128(sign | (padded >> 56), (padded << 8) | (uint)digits);
    }
}
