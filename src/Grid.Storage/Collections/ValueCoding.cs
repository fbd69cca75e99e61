using System.Runtime.CompilerServices;
using Grid.Formats.Binary;
using Grid.Formats.Collections;

namespace Grid.Storage.Collections;

/// <summary>Stores the numeric values in a tree's leaves as <see cref="Numerals"/>. A value in a blob is never coded.</summary>
/// <remarks>
/// <para>
/// With <see cref="TreeCoding.SomeNumerals"/>, a coded value starts with four set bits. The text's characters follow, or four zero bits and
/// a plain value that started the same way.
/// </para>
/// <para>With <see cref="TreeCoding.MostlyNumerals"/>, a numeric value has no marker, and any other one follows a zero byte.</para>
/// </remarks>
internal static class ValueCoding
{
    /// <summary>The size of a buffer for <see cref="Encode"/>.</summary>
    public const int MaxBytes = Cell.MaxItemBytes + 1;

    private const byte Escape = 0xF0;

    /// <summary>The numeral whose code is four set bits.</summary>
    private const byte Marker = (byte)';';

    /// <summary>A shorter text would save nothing with a marker.</summary>
    private const int MinMarkedLength = 3;

    private const int SampledItems = 64;

    /// <summary>Chooses the coding of a new tree from its first serialized items.</summary>
    public static TreeCoding Choose(ReadOnlySpan<byte> items)
    {
        int count = 0;
        int numerals = 0;
        for (SpanReader reader = new(items); reader.Remaining > 0 && count < SampledItems; count++)
            numerals += Item.Read(ref reader).Value is { IsEmpty: false } value && Numerals.Fits(value) ? 1 : 0;
        return 4 * numerals > 3 * count ? TreeCoding.MostlyNumerals : TreeCoding.SomeNumerals;
    }

    /// <summary>Returns the number from which the first byte of a stored value shows that it is coded.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static int FirstCodedByte(TreeCoding coding) => coding switch
    {
        TreeCoding.SomeNumerals => Escape,
        TreeCoding.MostlyNumerals => 0,
        _ => byte.MaxValue + 1,
    };

    /// <summary>Returns whether a value that fits in a node is stored in another form.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool IsNeeded(TreeCoding coding, ReadOnlySpan<byte> value) =>
        !value.IsEmpty && (value[0] >= FirstCodedByte(coding) || (coding == TreeCoding.SomeNumerals && IsWorthMarking(value)));

    /// <summary>Writes a value for which coding <see cref="IsNeeded"/> at the start of a buffer, and returns it.</summary>
    public static ReadOnlySpan<byte> Encode(TreeCoding coding, scoped ReadOnlySpan<byte> value, Span<byte> destination)
    {
        if (coding == TreeCoding.MostlyNumerals)
            return Numerals.TryEncode(value, destination) ? destination[..Numerals.WidthOf(value.Length)] : Prefix(0, value, destination);
        if (value[0] >= Escape)
            return Prefix(Escape, value, destination);
        int width = Numerals.WidthOf(1 + value.Length);
        Numerals.Encode([Marker, value[0]], destination[..1]);
        Numerals.Encode(value[1..], destination[1..width]);
        return destination[..width];
    }

    /// <summary>Returns the value for a coded one.</summary>
    /// <param name="coding">The tree's coding.</param>
    /// <param name="stored">A string of a <see cref="Column"/>.</param>
    /// <param name="buffer"><see cref="Numerals.MaxLength"/> bytes that can hold the result.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static ReadOnlySpan<byte> Decode(TreeCoding coding, ReadOnlySpan<byte> stored, Span<byte> buffer)
    {
        if (stored[0] == FirstCodedByte(coding))
            return stored[1..];
        return Numerals.Decode(stored, buffer)[(coding == TreeCoding.SomeNumerals ? 1 : 0)..];
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static bool IsWorthMarking(ReadOnlySpan<byte> value) =>
        value.Length is >= MinMarkedLength and < Numerals.MaxLength && Numerals.MayStartWith(value[0]) && Numerals.Fits(value);

    private static ReadOnlySpan<byte> Prefix(byte prefix, scoped ReadOnlySpan<byte> value, Span<byte> destination)
    {
        destination[0] = prefix;
        value.CopyTo(destination[1..]);
        return destination[..(1 + value.Length)];
    }
}
