using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;

namespace Grid.Storage.Collections;

/// <summary>Stores short numeric text, such as IDs, decimals and IPv4 addresses, in four bits per character.</summary>
/// <remarks>Zeros pad the text to the width of its column. Encoded strings of one width have the same order as their texts.</remarks>
internal static class Numerals
{
    /// <summary>The maximum length of a text, which is enough for any 64-bit integer.</summary>
    public const int MaxLength = 20;

    /// <summary>The characters with the codes 1 to 15. The digits are between them.</summary>
    private const byte First = (byte)'-';
    private const byte Last = (byte)';';
    private const int Padding = First - 1;

    public static int WidthOf(int length) => (length + 1) / 2;

    public static bool Fits(ReadOnlySpan<byte> text, int width = MaxLength / 2) =>
        text.Length <= 2 * width && !text.ContainsAnyExceptInRange(First, Last);

    /// <summary>Fills <paramref name="destination"/> with a text that <see cref="Fits"/> it, and returns it.</summary>
    public static ReadOnlySpan<byte> Encode(scoped ReadOnlySpan<byte> text, Span<byte> destination)
    {
        for (int i = 0; i < destination.Length; i++)
        {
            int high = 2 * i < text.Length ? text[2 * i] - First + 1 : 0;
            int low = (2 * i) + 1 < text.Length ? text[(2 * i) + 1] - First + 1 : 0;
            destination[i] = (byte)((high << 4) | low);
        }

        return destination;
    }

    /// <summary>Writes a text in the smallest width. Returns false, after writing any part, unless it <see cref="Fits"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool TryEncode(ReadOnlySpan<byte> text, Span<byte> destination)
    {
        if (text.Length > MaxLength)
            return false;
        int pair = 0;
        for (int i = 0; i < text.Length; i++)
        {
            if (text[i] is < First or > Last)
                return false;
            pair = (i & 1) == 0 ? (text[i] - Padding) << 4 : pair | (text[i] - Padding);
            destination[i >> 1] = (byte)pair;
        }

        return true;
    }

    /// <summary>Writes the text at the start of <paramref name="destination"/>, and returns it.</summary>
    /// <param name="encoded">A string of a <see cref="Column"/>, where the bytes before it are readable.</param>
    /// <param name="destination"><see cref="MaxLength"/> bytes, all of which can be overwritten.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static ReadOnlySpan<byte> Decode(scoped ReadOnlySpan<byte> encoded, Span<byte> destination)
    {
        if (encoded.Length > sizeof(ulong))
            return DecodeLong(encoded, destination);
        ulong word = Unsafe.ReadUnaligned<ulong>(ref Unsafe.Add(ref MemoryMarshal.GetReference(encoded), encoded.Length - sizeof(ulong)));
        word >>= 8 * (sizeof(ulong) - encoded.Length);
        Vector128<ushort> pairs = Vector128.WidenLower(Vector128.CreateScalarUnsafe(word).AsByte());
        Vector128<byte> codes = ((pairs >>> 4) | (pairs << 8)).AsByte() & Vector128.Create((byte)0x0F);
        (codes + Vector128.Create((byte)Padding)).CopyTo(destination);
        return destination[..BitOperations.PopCount(Vector128.GreaterThan(codes.AsSByte(), Vector128<sbyte>.Zero).ExtractMostSignificantBits())];
    }

    private static ReadOnlySpan<byte> DecodeLong(scoped ReadOnlySpan<byte> encoded, Span<byte> destination)
    {
        int length = 0;
        foreach (byte pair in encoded)
        {
            if (pair == 0)
                break;
            destination[length] = (byte)(Padding + (pair >> 4));
            destination[length + 1] = (byte)(Padding + (pair & 0x0F));
            length += 2;
        }

        return destination[..(length > 0 && destination[length - 1] == Padding ? length - 1 : length)];
    }
}
