using System.Buffers.Binary;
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

    /// <summary>The character with the code 0. The codes 1 to 15 stand for '-' to ';', which include the digits.</summary>
    private const byte Padding = '-' - 1;
    private const ulong EachByte = 0x0101_0101_0101_0101;

    public static int WidthOf(int length) => (length + 1) >> 1;

    /// <summary>Returns false for a first character that rules out a text, which is faster than an attempt to encode it.</summary>
    public static bool MayStartWith(byte character) => (uint)(character - Padding - 1) < 15;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool Fits(ReadOnlySpan<byte> text, int width = MaxLength / 2)
    {
        if (text.Length > 2 * width)
            return false;
        for (; text.Length > sizeof(ulong); text = text[sizeof(ulong)..])
        {
            if (!TryGetCodes(text[..sizeof(ulong)], out _))
                return false;
        }

        return text.IsEmpty || TryGetCodes(text, out _);
    }

    /// <summary>Fills <paramref name="destination"/> with a text that <see cref="Fits"/> it, and returns it.</summary>
    public static ReadOnlySpan<byte> Encode(scoped ReadOnlySpan<byte> text, Span<byte> destination)
    {
        _ = TryEncode(text, destination);
        for (int i = WidthOf(text.Length); i < destination.Length; i++)
            destination[i] = 0;
        return destination;
    }

    /// <summary>Writes a text in the smallest width. Returns false, after writing any part, unless it <see cref="Fits"/>.</summary>
    /// <remarks>It also writes up to three zeros after that width, as far as <paramref name="destination"/> reaches.</remarks>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool TryEncode(ReadOnlySpan<byte> text, Span<byte> destination)
    {
        if (text.Length > MaxLength)
            return false;
        for (; text.Length >= sizeof(ulong); text = text[sizeof(ulong)..])
        {
            if (!TryGetCodes(text[..sizeof(ulong)], out ulong codes))
                return false;
            BinaryPrimitives.WriteUInt32LittleEndian(destination, ToPairs(codes));
            destination = destination[sizeof(uint)..];
        }

        if (text.IsEmpty)
            return true;
        if (!TryGetCodes(text, out ulong lastCodes))
            return false;
        uint pairs = ToPairs(lastCodes);
        if (BinaryPrimitives.TryWriteUInt32LittleEndian(destination, pairs))
            return true;
        for (int i = 0; i < destination.Length; i++, pairs >>= 8)
            destination[i] = (byte)pairs;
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
        (codes + Vector128.Create(Padding)).CopyTo(destination);
        return destination[..BitOperations.PopCount(Vector128.GreaterThan(codes.AsSByte(), Vector128<sbyte>.Zero).ExtractMostSignificantBits())];
    }

    /// <summary>Converts 1 to 8 characters to a code in each byte, the first in the lowest. Returns false if any has no code.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static bool TryGetCodes(ReadOnlySpan<byte> text, out ulong codes)
    {
        // The reads overlap, so that none leaves the text.
        ref byte start = ref MemoryMarshal.GetReference(text);
        int last = text.Length - 1;
        int tail = text.Length - sizeof(uint);
        ulong word = tail >= 0
            ? Unsafe.ReadUnaligned<uint>(ref start) | ((ulong)Unsafe.ReadUnaligned<uint>(ref Unsafe.Add(ref start, tail)) << (8 * tail))
            : start | ((ulong)Unsafe.Add(ref start, last >> 1) << (8 * (last >> 1))) | ((ulong)Unsafe.Add(ref start, last) << (8 * last));
        ulong ones = EachByte >> (8 * (sizeof(ulong) - text.Length));
        codes = word - (Padding * ones);

        // A code of 0 sets its high bits when it is decremented.
        return ((codes | (codes - ones)) & (0xF0 * EachByte)) == 0;
    }

    /// <summary>Packs eight codes into four bytes, each with its first code in the high bits.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static uint ToPairs(ulong codes)
    {
        ulong pairs = ((codes << 4) | (codes >> 8)) & 0x00FF_00FF_00FF_00FF;
        pairs = (pairs | (pairs >> 8)) & 0x0000_FFFF_0000_FFFF;
        return (uint)(pairs | (pairs >> 16));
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
