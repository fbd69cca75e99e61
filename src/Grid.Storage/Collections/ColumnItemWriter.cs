using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;

namespace Grid.Storage.Collections;

/// <summary>Serializes the items of a packed collection or a leaf. Snapshots do this for every item, so it checks bounds only once.</summary>
internal static class ColumnItemWriter
{
    /// <summary>An upper bound on the bytes that an item has in addition to its strings: two lengths, a tag and a score.</summary>
    private const int MaxItemOverhead = 6 + SortedSetLayout.ScorePrefixBytes;

    /// <summary>A short string is written as one vector, so the output needs this much spare capacity.</summary>
    private const int VectorBytes = 16;

    /// <summary>Writes each row as an item.</summary>
    public static void WriteRows(StoredCollection stored, PooledBuffer items)
    {
        // A numeral doubles in size. The overhead of a row covers the further growth of an integer.
        int rows = stored.Rows;
        ref byte start = ref MemoryMarshal.GetReference(items.GetSpan((2 * stored.Length) + (MaxItemOverhead * rows) + VectorBytes));
        ref byte output = ref start;
        ref byte end = ref stored.End;
        Column keys = stored.Keys;
        Column values = stored.Values;
        bool hasNumericKeys = stored.HasNumericKeys;
        bool hasNumericValues = stored.HasNumericValues;
        ref byte key = ref keys.Data;
        ref byte value = ref values.Data;
        int row = 0;
        if (!hasNumericKeys && !hasNumericValues && keys.Format <= VectorBytes && values.Format <= VectorBytes)
        {
            // Strings of one length need no tests. The vectors of the last rows would reach beyond the record.
            int keyLength = keys.Format;
            int valueLength = values.Format;
            ref byte lastVector = ref Unsafe.Subtract(ref end, VectorBytes);
            for (; row < rows && !Unsafe.IsAddressGreaterThan(ref valueLength > 0 ? ref value : ref key, ref lastVector); row++)
            {
                output = ref WriteShort(ref output, ref key, keyLength);
                output = ref WriteShort(ref output, ref value, valueLength);
                key = ref Unsafe.Add(ref key, keyLength);
                value = ref Unsafe.Add(ref value, valueLength);
            }
        }

        bool hasIntegerKeys = stored.HasIntegerKeys;
        for (; row < rows; row++)
        {
            int keyLength = keys.LengthAt(row);
            output = ref hasIntegerKeys
                ? ref WriteInteger(ref output, MemoryMarshal.CreateSpan(ref key, keyLength))
                : ref WriteField(ref output, ref key, keyLength, hasNumericKeys, ref end);
            key = ref Unsafe.Add(ref key, keyLength);
            int valueLength = values.LengthAt(row);
            output = ref WriteField(ref output, ref value, valueLength, hasNumericValues, ref end);
            value = ref Unsafe.Add(ref value, valueLength);
        }

        items.Advance((int)Unsafe.ByteOffset(ref start, ref output));
    }

    /// <summary>Writes the items of a leaf without blobs from an index on, and returns their number.</summary>
    [SkipLocalsInit]
    public static unsafe int WriteLeaf(Node leaf, int first, TreeCoding coding, PooledBuffer items)
    {
        int count = leaf.Count;
        ref byte start = ref MemoryMarshal.GetReference(items.GetSpan((2 * leaf.Length) + (MaxItemOverhead * count) + VectorBytes));
        ref byte output = ref start;
        ref byte end = ref leaf.Start[leaf.Length];
        Span<byte> text = stackalloc byte[Numerals.MaxLength];
        int firstCodedByte = ValueCoding.FirstCodedByte(coding);
        Column keys = leaf.Keys;
        Column values = leaf.Values;
        ref byte key = ref Unsafe.Add(ref keys.Data, keys.OffsetOf(first));
        ref byte value = ref Unsafe.Add(ref values.Data, values.OffsetOf(first));
        for (int index = first; index < count; index++)
        {
            int keyLength = keys.LengthAt(index);
            output = ref WriteField(ref output, ref key, keyLength, isNumeric: false, ref end);
            key = ref Unsafe.Add(ref key, keyLength);
            int valueLength = values.LengthAt(index);
            if (valueLength > 0 && value >= firstCodedByte)
            {
                ReadOnlySpan<byte> decoded = ValueCoding.Decode(coding, MemoryMarshal.CreateSpan(ref value, valueLength), text);
                output = ref Write(ref WriteLength(ref output, decoded.Length), decoded);
            }
            else
            {
                output = ref WriteField(ref output, ref value, valueLength, isNumeric: false, ref end);
            }

            value = ref Unsafe.Add(ref value, valueLength);
        }

        items.Advance((int)Unsafe.ByteOffset(ref start, ref output));
        return count - first;
    }

    /// <summary>Writes the member items and then the score items of a <see cref="PackedSortedSet"/>.</summary>
    [SkipLocalsInit]
    public static void WriteSortedSet(StoredCollection stored, PooledBuffer items)
    {
        int rows = stored.Rows;
        ref byte start = ref MemoryMarshal.GetReference(items.GetSpan((4 * stored.Length) + (2 * MaxItemOverhead * rows) + VectorBytes));
        ref byte output = ref start;
        Span<byte> text = stackalloc byte[Numerals.MaxLength];
        Column members = stored.Keys;
        Column scores = stored.Values;
        bool isNumeric = stored.HasNumericKeys;
        for (int row = 0; row < rows; row++)
        {
            ReadOnlySpan<byte> member = isNumeric ? Numerals.Decode(members.IndexedAt(row), text) : members.IndexedAt(row);
            output = ref WriteLength(ref output, SortedSetLayout.MemberPrefixBytes + member.Length);
            output = SortedSetLayout.MemberTag;
            output = ref Write(ref Unsafe.Add(ref output, 1), member);
            output = SortedSetLayout.ScoreBytes;
            output = ref WriteScore(ref Unsafe.Add(ref output, 1), scores.IndexedAt(row));
        }

        foreach (byte row in stored.ScoreOrder)
        {
            ReadOnlySpan<byte> member = isNumeric ? Numerals.Decode(members.IndexedAt(row), text) : members.IndexedAt(row);
            output = ref WriteLength(ref output, SortedSetLayout.ScorePrefixBytes + member.Length);
            output = SortedSetLayout.ScoreTag;
            output = ref WriteScore(ref Unsafe.Add(ref output, 1), scores.IndexedAt(row));
            output = ref WriteLength(ref Write(ref output, member), 0);
        }

        items.Advance((int)Unsafe.ByteOffset(ref start, ref output));
    }

    /// <summary>Writes an item whose key is in two parts.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void WriteJoined(ReadOnlySpan<byte> keyStart, ReadOnlySpan<byte> member, ReadOnlySpan<byte> value, PooledBuffer items)
    {
        int keyLength = keyStart.Length + member.Length;
        ref byte start = ref MemoryMarshal.GetReference(items.GetSpan(keyLength + value.Length + MaxItemOverhead));
        ref byte output = ref Write(ref Write(ref WriteLength(ref start, keyLength), keyStart), member);
        output = ref Write(ref WriteLength(ref output, value.Length), value);
        items.Advance((int)Unsafe.ByteOffset(ref start, ref output));
    }

    /// <summary>Writes a string with its length. Like the other methods, it returns the next position.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ref byte WriteField(ref byte output, ref byte source, int length, bool isNumeric, ref byte sourceEnd)
    {
        ref byte text = ref Unsafe.Add(ref output, 1);
        Span<byte> stored = MemoryMarshal.CreateSpan(ref source, length);
        if (isNumeric)
            length = Numerals.Decode(stored, MemoryMarshal.CreateSpan(ref text, Numerals.MaxLength)).Length;
        else if (length <= VectorBytes && Unsafe.ByteOffset(ref source, ref sourceEnd) >= VectorBytes)
            Vector128.LoadUnsafe(ref source).StoreUnsafe(ref text);
        else
            return ref Write(ref WriteLength(ref output, length), stored);
        output = (byte)length;
        return ref Unsafe.Add(ref text, length);
    }

    /// <summary>Writes a string of up to one vector, which must be readable unless the string is empty.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ref byte WriteShort(ref byte output, ref byte source, int length)
    {
        output = (byte)length;
        if (length > 0)
            Vector128.LoadUnsafe(ref source).StoreUnsafe(ref output, 1);
        return ref Unsafe.Add(ref output, 1 + length);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ref byte WriteInteger(ref byte output, scoped ReadOnlySpan<byte> stored)
    {
        output = (byte)PackedIntegers.Decode(stored, MemoryMarshal.CreateSpan(ref Unsafe.Add(ref output, 1), Numerals.MaxLength)).Length;
        return ref Unsafe.Add(ref output, 1 + output);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ref byte WriteLength(ref byte output, int length) =>
        ref Unsafe.Add(ref output, BufferFields.WriteVarLong(MemoryMarshal.CreateSpan(ref output, BufferFields.VarIntBytesMax), 0, length));

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ref byte WriteScore(ref byte output, ReadOnlySpan<byte> stored)
    {
        SortedSetLayout.WriteScore(MemoryMarshal.CreateSpan(ref output, SortedSetLayout.ScoreBytes), PackedScore.Read(stored));
        return ref Unsafe.Add(ref output, SortedSetLayout.ScoreBytes);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ref byte Write(ref byte output, scoped ReadOnlySpan<byte> bytes)
    {
        ShortCopy.Move(ref MemoryMarshal.GetReference(bytes), ref output, bytes.Length);
        return ref Unsafe.Add(ref output, bytes.Length);
    }
}
