using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;

namespace Grid.Storage.Collections;

/// <summary>A sequence of byte strings without gaps, of less than 64 KiB: <c>[format u8] [table] [strings]</c>.</summary>
/// <remarks>
/// <para>
/// A format below <see cref="Lengths"/> is the length of every string, and there is no table. An insertion widens the format if it must.
/// </para>
/// <para>
/// The owner stores the count, checks indexes and provides the capacity for an insertion. An edit also moves the bytes that follow the
/// column, and invalidates this instance.
/// </para>
/// </remarks>
internal readonly ref struct Column
{
    /// <summary>The format whose table has each string's length in one byte.</summary>
    public const byte Lengths = 254;

    /// <summary>The format whose table has each string's end offset in two bytes, so that random access takes constant time.</summary>
    public const byte Offsets = 255;

    private readonly ref byte _start;
    private readonly int _count;

    public Column(ref byte start, int count)
    {
        _start = ref start;
        _count = count;
    }

    public byte Format => _start;

    /// <summary>The size of the column in bytes.</summary>
    public int Bytes
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => DataStart(Format, _count) + OffsetOf(_count);
    }

    /// <summary>The first byte of the first string.</summary>
    public ref byte Data => ref Unsafe.Add(ref _start, DataStart(Format, _count));

    public Span<byte> this[int index]
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get
        {
            ColumnCursor cursor = default;
            return At(index, ref cursor);
        }
    }

    /// <summary>Returns the smallest format for strings with a range of lengths.</summary>
    /// <param name="shortest">The minimum length.</param>
    /// <param name="longest">The maximum length.</param>
    /// <param name="isIndexed">Whether fast random access is worth another byte for each string.</param>
    public static byte FormatOf(int shortest, int longest, bool isIndexed)
    {
        if (shortest == longest && longest < Lengths)
            return (byte)longest;
        return isIndexed || longest > byte.MaxValue ? Offsets : Lengths;
    }

    /// <summary>Returns the offset of the first string from the start of a column.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static int DataStart(byte format, int count) => 1 + (EntryBytes(format) * count);

    /// <summary>Returns a string. The cursor makes it fast to read one near the previous one.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public Span<byte> At(int index, scoped ref ColumnCursor cursor)
    {
        if (!IsNear(index, cursor))
        {
            cursor.Offset += Distance(ref _start, cursor.Index, index);
            cursor.Index = index;
        }

        return NearAt(index, ref cursor);
    }

    /// <summary>Returns whether a string can be read without adding up lengths.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsNear(int index, ColumnCursor cursor) => Format != Lengths || (uint)(index - cursor.Index) <= 1;

    /// <summary>Returns a string that <see cref="IsNear"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public Span<byte> NearAt(int index, scoped ref ColumnCursor cursor)
    {
        if (Format != Lengths)
            return IndexedAt(index);
        if (index != cursor.Index)
            cursor.Offset += LengthOf(cursor.Index);
        cursor.Index = index;
        return Slice(1 + _count + cursor.Offset, LengthOf(index));
    }

    /// <summary>Returns a string of a column that is known not to have the format <see cref="Lengths"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public Span<byte> IndexedAt(int index)
    {
        int format = Format;
        if (format < Lengths)
            return Slice(1 + (index * format), format);
        int start = index == 0 ? 0 : EndOf(index - 1);
        return Slice(1 + (sizeof(ushort) * _count) + start, EndOf(index) - start);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int LengthAt(int index) => Format < Lengths ? Format : Format == Lengths ? LengthOf(index) : EndOf(index) - OffsetOf(index);

    /// <summary>Returns the total length of the strings before an index.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int OffsetOf(int index)
    {
        if (Format < Lengths || index == 0)
            return index * Format;
        return Format == Offsets ? EndOf(index - 1) : SumLengths(ref _start, 0, index);
    }

    /// <summary>Returns the first index whose string is not less than <paramref name="key"/>.</summary>
    public int Search(scoped ReadOnlySpan<byte> key, out bool isEqual)
    {
        if (key.Length < sizeof(ulong) && Format != Lengths)
            return SearchShort(key, out isEqual);
        ColumnCursor cursor = default;
        int low = 0;
        for (int high = _count; low < high;)
        {
            int middle = (low + high) >>> 1;
            int order = Compare(At(middle, ref cursor), key);
            if (order == 0)
            {
                isEqual = true;
                return middle;
            }

            if (order < 0)
                low = middle + 1;
            else
                high = middle;
        }

        isEqual = false;
        return low;
    }

    /// <summary>Returns the number of bytes that inserting a string of a length adds.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int GrowthOf(int length, bool isIndexed) => length == Format && length < Lengths
        ? length
        : length + DataStart(FormatWith(length, isIndexed), _count + 1) - DataStart(Format, _count);

    /// <summary>Inserts a string, and returns the number of bytes added.</summary>
    /// <param name="index">The index of the new string.</param>
    /// <param name="value">The string, which must not be in the memory that moves.</param>
    /// <param name="isIndexed">See <see cref="FormatOf"/>.</param>
    /// <param name="extent">The size of the column and of the bytes that follow it.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int Insert(int index, scoped ReadOnlySpan<byte> value, bool isIndexed, int extent) =>
        Format == 0 && value.IsEmpty ? 0 : InsertBytes(index, value, isIndexed, extent);

    /// <summary>Removes consecutive strings, and returns the number of bytes freed.</summary>
    /// <param name="index">The index of the first string.</param>
    /// <param name="count">The number of strings.</param>
    /// <param name="extent">The size of the column and of the bytes that follow it.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int Remove(int index, int count, int extent) => Format == 0 ? 0 : RemoveBytes(index, count, extent);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int EntryBytes(byte format) => format < Lengths ? 0 : format - Lengths + 1;

    /// <summary>Compares keys. For short ones, this is faster than a call to the vectorized comparison.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int Compare(ReadOnlySpan<byte> left, ReadOnlySpan<byte> right)
    {
        int last = Math.Min(left.Length, right.Length) - sizeof(ulong);
        if (last is < 0 or > 3 * sizeof(ulong))
            return left.SequenceCompareTo(right);
        for (int at = 0; ; at = Math.Min(at + sizeof(ulong), last))
        {
            ulong leftWord = BinaryPrimitives.ReadUInt64BigEndian(left[at..]);
            ulong rightWord = BinaryPrimitives.ReadUInt64BigEndian(right[at..]);
            if (leftWord != rightWord)
                return leftWord < rightWord ? -1 : 1;
            if (at == last)
                return left.Length - right.Length;
        }
    }

    private static int Distance(ref byte column, int from, int to) =>
        from < to ? SumLengths(ref column, from, to) : -SumLengths(ref column, to, from);

    /// <summary>Adds up a range of a table of lengths.</summary>
    /// <remarks>
    /// The last vector ends with the range, and the bytes before the range are masked. They can precede the column by up to 14 bytes. That
    /// is readable memory, because a column is in an array, whose header has 16 bytes.
    /// </remarks>
    private static int SumLengths(ref byte column, int first, int end)
    {
        const int Step = 16;
        ref byte table = ref Unsafe.Add(ref column, 1);
        Vector128<ushort> sums = Vector128<ushort>.Zero;
        for (; end - first > Step; first += Step)
            sums += SumPairs(Vector128.LoadUnsafe(ref Unsafe.Add(ref table, first)));
        Vector128<sbyte> mask = Vector128.GreaterThan(Vector128<sbyte>.Indices, Vector128.Create((sbyte)(Step - 1 - (end - first))));
        return Vector128.Sum(sums + SumPairs(Vector128.LoadUnsafe(ref Unsafe.Add(ref table, end - Step)) & mask.AsByte()));

        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        static Vector128<ushort> SumPairs(Vector128<byte> bytes) =>
            (bytes.AsUInt16() & Vector128.Create((ushort)byte.MaxValue)) + (bytes.AsUInt16() >>> 8);
    }

    /// <summary>Searches for a key of up to 7 bytes. It compares numbers that hold the first 7 bytes, and then the length up to 8.</summary>
    /// <remarks>A word is read so that it ends in the string, and can start before the column. See <see cref="SumLengths"/>.</remarks>
    private int SearchShort(scoped ReadOnlySpan<byte> key, out bool isEqual)
    {
        ulong wanted = (uint)key.Length;
        for (int i = 0; i < key.Length; i++)
            wanted |= (ulong)key[i] << (56 - (8 * i));
        isEqual = false;
        int low = 0;
        for (int high = _count; low < high;)
        {
            int middle = (low + high) >>> 1;
            Span<byte> text = IndexedAt(middle);
            int length = Math.Min(text.Length, sizeof(ulong));
            ulong word = Unsafe.ReadUnaligned<ulong>(ref Unsafe.Add(ref MemoryMarshal.GetReference(text), length - sizeof(ulong)));
            ulong start = length == 0 ? 0 : BinaryPrimitives.ReverseEndianness(word) << (64 - (8 * length));
            ulong found = (start & ~(ulong)byte.MaxValue) | (uint)length;
            if (found == wanted)
            {
                isEqual = true;
                return middle;
            }

            if (found < wanted)
                low = middle + 1;
            else
                high = middle;
        }

        return low;
    }

    private int InsertBytes(int index, scoped ReadOnlySpan<byte> value, bool isIndexed, int extent)
    {
        byte format = FormatWith(value.Length, isIndexed);
        int widening = format == Format ? 0 : Widen(format, extent);
        int entryBytes = EntryBytes(format);
        int entry = DataStart(format, index);
        int offset = OffsetOf(index);
        int at = DataStart(format, _count) + offset;
        Move(at, at + entryBytes + value.Length, extent + widening - at);
        if (format == Lengths)
        {
            Move(entry, entry + entryBytes, at - entry);
            Unsafe.Add(ref _start, entry) = (byte)value.Length;
        }
        else if (format == Offsets)
        {
            ShiftEnds(index, value.Length);
            Move(entry, entry + entryBytes, at - entry);
            SetEnd(index, offset + value.Length);
        }

        value.CopyTo(Slice(at + entryBytes, value.Length));
        return widening + entryBytes + value.Length;
    }

    private int RemoveBytes(int index, int count, int extent)
    {
        int data = DataStart(Format, _count);
        int first = data + OffsetOf(index);
        int end = Format == Lengths ? first + SumLengths(ref _start, index, index + count) : data + OffsetOf(index + count);
        int entryBytes = EntryBytes(Format) * count;
        if (Format == Offsets)
            ShiftEnds(index + count, first - end);
        if (entryBytes > 0)
        {
            int nextEntry = DataStart(Format, index + count);
            Move(nextEntry, nextEntry - entryBytes, first - nextEntry);
        }

        Move(end, first - entryBytes, extent - end);
        return entryBytes + end - first;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private byte FormatWith(int length, bool isIndexed)
    {
        if (_count == 0)
            return FormatOf(length, length, isIndexed);
        if (Format == Offsets || (Format == length && length < Lengths))
            return Format;
        return isIndexed || length > byte.MaxValue ? Offsets : Lengths;
    }

    /// <summary>Changes to a format with a larger table, or to any format if the column is empty. Returns the bytes added.</summary>
    private int Widen(byte format, int extent)
    {
        int oldStart = DataStart(Format, _count);
        int newStart = DataStart(format, _count);
        int end = OffsetOf(_count);
        Move(oldStart, newStart, extent - oldStart);
        if (format == Lengths)
            Slice(1, _count).Fill(Format);

        // From the end, so that no length is overwritten before it is read.
        for (int index = _count - 1; format == Offsets && index >= 0; index--)
        {
            int length = Format == Lengths ? LengthOf(index) : Format;
            SetEnd(index, end);
            end -= length;
        }

        _start = format;
        return newStart - oldStart;
    }

    private void ShiftEnds(int first, int shift)
    {
        Vector128<ushort> shifts = Vector128.Create((ushort)shift);
        for (int last = _count - Vector128<ushort>.Count; first <= last; first += Vector128<ushort>.Count)
        {
            ref byte ends = ref Unsafe.Add(ref _start, 1 + (sizeof(ushort) * first));
            (Vector128.LoadUnsafe(ref ends).AsUInt16() + shifts).AsByte().StoreUnsafe(ref ends);
        }

        for (; first < _count; first++)
            SetEnd(first, EndOf(first) + shift);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private int LengthOf(int index) => Unsafe.Add(ref _start, 1 + index);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private int EndOf(int index) => Unsafe.ReadUnaligned<ushort>(ref Unsafe.Add(ref _start, 1 + (sizeof(ushort) * index)));

    private void SetEnd(int index, int end) => Unsafe.WriteUnaligned(ref Unsafe.Add(ref _start, 1 + (sizeof(ushort) * index)), (ushort)end);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private Span<byte> Slice(int start, int length) => MemoryMarshal.CreateSpan(ref Unsafe.Add(ref _start, start), length);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void Move(int from, int to, int length) => ShortCopy.Move(ref Unsafe.Add(ref _start, from), ref Unsafe.Add(ref _start, to), length);
}

/// <summary>The position of the string that was last read from a <see cref="Column"/>. Reset it when the column changes.</summary>
internal struct ColumnCursor
{
    public int Index;
    public int Offset;
}
