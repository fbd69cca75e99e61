using System.Numerics;
using System.Runtime.CompilerServices;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;

namespace Grid.Storage.Collections;

/// <content>Chooses between plain and numeric columns, and converts their strings.</content>
internal sealed unsafe partial class PackedRows
{
    private bool AllowsNumericValues => _type is not (EntryType.SortedSet or EntryType.Set);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static void Write(ref ColumnWriter column, scoped ReadOnlySpan<byte> text, int numeralFormat)
    {
        if (numeralFormat > 0)
            Numerals.Encode(text, column.Add(numeralFormat == Column.Lengths ? PackedColumnPlan.OwnWidthOf(text.Length) : numeralFormat));
        else
            column.Add(text);
    }

    private bool CouldBecomeNumeric(scoped Item item) =>
        (!_hasNumericKeys && PackedColumnPlan.IsDue(Count, item.Key))
        || (!_hasNumericValues && AllowsNumericValues && PackedColumnPlan.IsDue(Count, item.Value));

    /// <summary>Pads a numeric value by one byte at most. Any other width makes the column get a table of lengths.</summary>
    private int ValueWidthFor(scoped ReadOnlySpan<byte> text)
    {
        int width = PackedColumnPlan.OwnWidthOf(text.Length);
        return Values.Format == width + 1 ? width + 1 : width;
    }

    /// <summary>Rewrites the columns if a numeric one cannot take an item. Returns false if the collection is too large for that.</summary>
    private bool TryAdapt(scoped Item item, bool becomesNumeric)
    {
        if (item.Key.Length + item.Value.Length > MaxFewRowsBytes)
            return false;
        bool fitsKeys = !_hasNumericKeys
            || (_hasIntegerKeys ? PackedIntegers.Fits(item.Key, Keys.Format) : Numerals.Fits(item.Key, Keys.Format));
        bool fitsValues = !_hasNumericValues || Numerals.Fits(item.Value, Math.Min((int)Values.Format, Numerals.MaxLength / 2));
        if (fitsKeys && fitsValues && !becomesNumeric)
            return true;
        PooledBuffer rows = PooledBuffer.Rent(2 * _length);
        try
        {
            ColumnItemWriter.WriteRows(new StoredCollection(Stored), rows);
            Rewrite(rows.Span, item);
        }
        finally
        {
            rows.Release();
        }

        return Fits(Count, _length);
    }

    private bool TryWrite(scoped ReadOnlySpan<byte> rows, scoped Item next, scoped ReadOnlySpan<byte> tail, bool checksSize)
    {
        // Integers cannot represent an empty key. A load, which checks the size, has no next row.
        bool allowsIntegers = _type == EntryType.Set && (checksSize || !next.Key.IsEmpty);
        PackedColumnPlan keys = new(allowsNumerals: true, isSorted: true, AreKeysIndexed, allowsIntegers);
        PackedColumnPlan values = new(AllowsNumericValues, isSorted: false, isIndexed: false);
        keys.Allow(next.Key);
        values.Allow(next.Value);
        for (SpanReader reader = new(rows); reader.Remaining > 0;)
        {
            keys.Add(reader.ReadBytes());
            values.Add(reader.ReadBytes());
        }

        int valuesStart = StoredCollection.HeaderBytes + keys.Bytes;
        int length = valuesStart + values.Bytes + tail.Length;
        bool isNumeric = (keys.IsNumeric || keys.Format == 0) && (values.IsNumeric || values.Format == 0);
        if (checksSize && length > MaxBytesOf(keys.Rows, isNumeric))
            return false;
        EnsureCapacity(length);
        _record = null;
        _length = length;
        _valuesStart = valuesStart;
        _hasNumericKeys = keys.IsNumeric;
        _hasIntegerKeys = keys.HasIntegers;
        _hasNumericValues = values.IsNumeric;
        _keyCursor = default;
        _valueCursor = default;
        TailLength = tail.Length;
        SetCount(keys.Rows);
        WriteColumns(rows, keys.Format, values.Format);
        tail.CopyTo(_buffer.AsSpan(length - tail.Length));
        return true;
    }

    private void WriteColumns(scoped ReadOnlySpan<byte> rows, byte keyFormat, byte valueFormat)
    {
        ColumnWriter keys = new(_buffer.AsSpan(StoredCollection.HeaderBytes), keyFormat, Count);
        ColumnWriter values = new(_buffer.AsSpan(_valuesStart), valueFormat, Count);
        for (SpanReader reader = new(rows); reader.Remaining > 0;)
        {
            if (_hasIntegerKeys)
                PackedIntegers.Encode(reader.ReadBytes(), keys.Add(keyFormat));
            else
                Write(ref keys, reader.ReadBytes(), _hasNumericKeys ? keyFormat : 0);
            Write(ref values, reader.ReadBytes(), _hasNumericValues ? valueFormat : 0);
        }
    }

    private bool FindNumeral(scoped ReadOnlySpan<byte> key, out int row)
    {
        if (_hasIntegerKeys && PackedIntegers.TryParse(key, out long number))
        {
            row = PackedIntegers.Search(Keys, Count, number, out bool isFound);
            return isFound;
        }

        if (!_hasIntegerKeys && Numerals.Fits(key, Keys.Format))
        {
            row = Keys.Search(Numerals.Encode(key, stackalloc byte[Keys.Format]), out bool isFound);
            return isFound;
        }

        // No row has this key, but the caller needs its place.
        row = 0;
        for (int high = Count; row < high;)
        {
            int middle = (row + high) >>> 1;
            if (KeyAt(middle).SequenceCompareTo(key) < 0)
                row = middle + 1;
            else
                high = middle;
        }

        return false;
    }

    private ReadOnlySpan<byte> EncodeKey(scoped ReadOnlySpan<byte> text, Span<byte> destination) =>
        _hasIntegerKeys ? PackedIntegers.Encode(text, destination) : Numerals.Encode(text, destination);

    private ReadOnlySpan<byte> DecodeKey(scoped ReadOnlySpan<byte> stored, int row) =>
        _hasIntegerKeys ? PackedIntegers.Decode(stored, TextAt(row)) : Numerals.Decode(stored, TextAt(row));

    /// <summary>Returns the buffer for one decoded string.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private Span<byte> TextAt(int place)
    {
        // The spans of earlier reads keep the old array.
        int start = place * Numerals.MaxLength;
        if (_texts.Length < start + Numerals.MaxLength)
            _texts = new byte[BitOperations.RoundUpToPowerOf2((uint)Math.Max(Count, place + 1)) * Numerals.MaxLength];
        return _texts.AsSpan(start, Numerals.MaxLength);
    }
}
