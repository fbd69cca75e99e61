using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;
using Grid.Formats.Binary;

namespace Grid.Storage.Collections;

/// <summary>Separates the fields of a stream's entry into their names and their values, and joins them again.</summary>
/// <remarks>
/// A name keeps its varint length. A value has a varint tag: up to <see cref="MaxNumeralBytes"/>, that is the size of a number in
/// <see cref="Numerals"/>, and a greater one gives the length of a text. An entry is so short that each varint has one or two bytes.
/// Snapshots convert every field, so the caller provides the capacity once, and the loops do not check it.
/// </remarks>
internal static class StreamFields
{
    /// <summary>The bytes after its end that a destination needs, because a short string is written as one vector.</summary>
    public const int Padding = 2 * VectorBytes;

    private const int VectorBytes = 16;
    private const int MaxNumeralBytes = Numerals.MaxLength / 2;
    private const int FirstTextTag = MaxNumeralBytes + 1;

    /// <summary>Returns the lengths of the results. They are 0 if the fields could not be joined to the same bytes.</summary>
    /// <param name="fields">At most 8 KiB of untrusted fields.</param>
    /// <param name="names">Space for the fields and the <see cref="Padding"/>.</param>
    /// <param name="values">As much again. A tag can be one byte longer than a length, but each name takes at least one byte.</param>
    [MethodImpl(MethodImplOptions.NoInlining)]
    [SuppressMessage("Performance", "CA1517", Justification = "The span is written through a reference.")]
    public static (int NamesLength, int ValuesLength) Split(ReadOnlySpan<byte> fields, Span<byte> names, Span<byte> values)
    {
        ref byte source = ref MemoryMarshal.GetReference(fields);
        int namesLength = 0;
        int valuesLength = 0;
        for (int position = 0; position < fields.Length;)
        {
            int nameEnd = FindEnd(fields, position, out _);
            if (nameEnd >= fields.Length)
                return default;
            int valueEnd = FindEnd(fields, nameEnd, out int length);
            if (valueEnd > fields.Length)
                return default;
            Copy(ref Unsafe.Add(ref source, position), ref At(names, namesLength), nameEnd - position, fields.Length - position);
            namesLength += nameEnd - position;
            position = valueEnd;
            ref byte text = ref Unsafe.Add(ref source, valueEnd - length);
            Span<byte> numeral = MemoryMarshal.CreateSpan(ref At(values, valuesLength + 1), VectorBytes);
            if (length > 0 && Numerals.MayStartWith(text) && Numerals.TryEncode(MemoryMarshal.CreateSpan(ref text, length), numeral))
            {
                At(values, valuesLength) = (byte)Numerals.WidthOf(length);
                valuesLength += 1 + Numerals.WidthOf(length);
                continue;
            }

            valuesLength = BufferFields.WriteVarLong(values, valuesLength, FirstTextTag + length);
            Copy(ref text, ref At(values, valuesLength), length, fields.Length - valueEnd + length);
            valuesLength += length;
        }

        return (namesLength, valuesLength);
    }

    /// <summary>Reverses <see cref="Split"/>, and returns the length of the fields.</summary>
    /// <param name="names">The names, which other readable bytes can follow.</param>
    /// <param name="values">The values in a <see cref="Column"/>.</param>
    /// <param name="fields">Space for the names, twice the values and the <see cref="Padding"/>.</param>
    [MethodImpl(MethodImplOptions.NoInlining)]
    public static int Join(ReadOnlySpan<byte> names, ReadOnlySpan<byte> values, Span<byte> fields)
    {
        int length = 0;
        int nameStart = 0;
        for (int position = 0; position < values.Length;)
        {
            int nameBytes = FindEnd(names, nameStart, out _) - nameStart;
            Copy(ref At(names, nameStart), ref At(fields, length), nameBytes, names.Length - nameStart);
            nameStart += nameBytes;
            length += nameBytes;
            position = FindEnd(values, position, out int tag) - tag;
            if (tag < FirstTextTag)
            {
                Span<byte> text = MemoryMarshal.CreateSpan(ref At(fields, length + 1), Numerals.MaxLength);
                int digits = Numerals.Decode(MemoryMarshal.CreateSpan(ref At(values, position), tag), text).Length;
                At(fields, length) = (byte)digits;
                length += 1 + digits;
                position += tag;
                continue;
            }

            int textLength = tag - FirstTextTag;
            length = BufferFields.WriteVarLong(fields, length, textLength);
            Copy(ref At(values, position), ref At(fields, length), textLength, values.Length - position);
            length += textLength;
            position += textLength;
        }

        return length;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ref byte At(ReadOnlySpan<byte> bytes, int index) => ref Unsafe.Add(ref MemoryMarshal.GetReference(bytes), (uint)index);

    /// <summary>Reads a length, and returns the end of its string. That is beyond the bytes unless the varint is a shortest one.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int FindEnd(ReadOnlySpan<byte> bytes, int position, out int length)
    {
        length = bytes[position];
        if (length < 0x80)
            return position + 1 + length;
        int high = position + 1 < bytes.Length ? At(bytes, position + 1) : 0;
        length = (length & 0x7F) | (high << 7);
        return high is > 0 and < 0x80 ? position + 2 + length : int.MaxValue;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static void Copy(ref byte source, ref byte destination, int length, int readableBytes)
    {
        if (length <= VectorBytes && readableBytes >= VectorBytes)
            Vector128.LoadUnsafe(ref source).StoreUnsafe(ref destination);
        else
            ShortCopy.Move(ref source, ref destination, length);
    }
}
