using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;

namespace Grid.Storage.Collections;

/// <summary>
/// The value of a collection's record: <c>[header u16] [keys] [values] [score order]</c> for a packed collection, and <c>[header u16]
/// [tree handle]</c> for a large one. Keys and values are each a <see cref="Column"/>. This layout exists only in memory.
/// </summary>
/// <remarks>Header bits: 0-2 type, 3 tree, 4 keys are <see cref="Numerals"/>, 5 values are, 6-15 number of rows in the columns.</remarks>
internal readonly ref struct StoredCollection(ReadOnlySpan<byte> value)
{
    public const int HeaderBytes = 2;
    public const int TreeFlag = 1 << 3;
    public const int NumericKeysFlag = 1 << 4;
    public const int NumericValuesFlag = 1 << 5;
    public const int RowsShift = 6;
    public const int MaxRows = ushort.MaxValue >> RowsShift;

    private const int TypeMask = TreeFlag - 1;

    private readonly ReadOnlySpan<byte> _value = value;
    private readonly int _header = MemoryMarshal.Read<ushort>(value);

    public static int TreeLength => HeaderBytes + Unsafe.SizeOf<Tree>();

    public EntryType Type => (EntryType)(_header & TypeMask);

    public bool IsTree => (_header & TreeFlag) != 0;

    public Tree Tree => Unsafe.ReadUnaligned<Tree>(ref MemoryMarshal.GetReference(_value[HeaderBytes..TreeLength]));

    /// <summary>The number of items.</summary>
    public long Count => IsTree ? Tree.Count : Rows + (Type == EntryType.SortedSet ? ScoreOrder.Length : 0);

    /// <summary>The memory used outside the record.</summary>
    public long TreeBytes => IsTree ? Tree.Bytes : 0;

    public int Rows => _header >> RowsShift;

    public bool HasNumericKeys => (_header & NumericKeysFlag) != 0;

    public bool HasNumericValues => (_header & NumericValuesFlag) != 0;

    public Column Keys => ColumnAt(HeaderBytes);

    public Column Values => ColumnAt(HeaderBytes + Keys.Bytes);

    /// <summary>The rows of a packed sorted set in score order.</summary>
    public ReadOnlySpan<byte> ScoreOrder => _value[(HeaderBytes + Keys.Bytes + Values.Bytes)..];

    /// <summary>Serializes the items of a packed collection, as snapshots and digests need them.</summary>
    public void WriteItems(PooledBuffer items)
    {
        if (Type == EntryType.SortedSet)
            PackedSortedSet.WriteItems(this, items);
        else
            WriteRows(items);
    }

    /// <summary>Serializes each row of a packed collection as an item.</summary>
    public void WriteRows(PooledBuffer items)
    {
        // An item's two lengths take at most 6 bytes, and a numeral doubles in size.
        Span<byte> output = items.GetSpan((2 * _value.Length) + (6 * Rows));
        Span<byte> keyText = stackalloc byte[Numerals.MaxLength];
        Span<byte> valueText = stackalloc byte[Numerals.MaxLength];
        Column keys = Keys;
        Column values = Values;
        ColumnCursor keyCursor = default;
        ColumnCursor valueCursor = default;
        int length = 0;
        for (int row = 0; row < Rows; row++)
        {
            ReadOnlySpan<byte> key = keys.At(row, ref keyCursor);
            ReadOnlySpan<byte> text = values.At(row, ref valueCursor);
            length = BufferFields.WriteBytes(output, length, HasNumericKeys ? Numerals.Decode(key, keyText) : key);
            length = BufferFields.WriteBytes(output, length, HasNumericValues ? Numerals.Decode(text, valueText) : text);
        }

        items.Advance(length);
    }

    private Column ColumnAt(int start) => new(ref Unsafe.AsRef(in _value[start]), Rows);
}
