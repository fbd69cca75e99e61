using System.Runtime.CompilerServices;

namespace Grid.Storage.Collections;

/// <summary>Stores the numeric values in a tree's leaves as <see cref="Numerals"/>. A value in a blob is never coded.</summary>
/// <remarks>
/// A coded value starts with four set bits. The text's characters follow, or four zero bits and a plain value that started the same way.
/// </remarks>
internal static class ValueCoding
{
    /// <summary>The size of a buffer for <see cref="Encode"/>.</summary>
    public const int MaxBytes = Cell.MaxItemBytes + 1;

    private const byte Escape = 0xF0;

    /// <summary>The numeral whose code is four set bits.</summary>
    private const byte Marker = (byte)';';

    /// <summary>A shorter text would save nothing.</summary>
    private const int MinNumeralLength = 3;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool IsCoded(ReadOnlySpan<byte> stored) => stored is [>= Escape, ..];

    /// <summary>Returns whether a value that fits in a node is stored in another form.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool IsNeeded(ReadOnlySpan<byte> value) =>
        IsCoded(value) || (value.Length is >= MinNumeralLength and < Numerals.MaxLength && value[0] <= Marker && Numerals.Fits(value));

    /// <summary>Writes a value for which coding <see cref="IsNeeded"/> at the start of a buffer, and returns it.</summary>
    public static ReadOnlySpan<byte> Encode(scoped ReadOnlySpan<byte> value, Span<byte> destination)
    {
        if (IsCoded(value))
        {
            destination[0] = Escape;
            value.CopyTo(destination[1..]);
            return destination[..(1 + value.Length)];
        }

        int width = Numerals.WidthOf(1 + value.Length);
        Numerals.Encode([Marker, value[0]], destination[..1]);
        Numerals.Encode(value[1..], destination[1..width]);
        return destination[..width];
    }

    /// <summary>Returns the value for one that <see cref="IsCoded"/>.</summary>
    /// <param name="stored">A string of a <see cref="Column"/>.</param>
    /// <param name="buffer"><see cref="Numerals.MaxLength"/> bytes that can hold the result.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static ReadOnlySpan<byte> Decode(ReadOnlySpan<byte> stored, Span<byte> buffer) =>
        (stored[0] == Escape ? stored : Numerals.Decode(stored, buffer))[1..];
}
