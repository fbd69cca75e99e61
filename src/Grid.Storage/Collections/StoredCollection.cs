using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;

namespace Grid.Storage.Collections;

/// <summary>
/// The value of a collection's record: <c>[header u16] [keys] [values] [score order]</c> for a packed collection, and <c>[header u16]
/// [tree handle]</c> for a large one. Keys and values are each a <see cref="Column"/>. This layout exists only in memory.
/// </summary>
/// <remarks>
/// Header bits: 0-2 type, 3 tree, 4 keys are <see cref="Numerals"/>, 5 values are, 6-15 number of rows in the columns. A set has no numeric
/// values, and its bit 5 means that its numeric keys are <see cref="PackedIntegers"/>.
/// </remarks>
internal readonly ref struct StoredCollection(ReadOnlySpan<byte> value)
{
    public const int HeaderBytes = 2;
    public const int TreeFlag = 1 << 3;
    public const int NumericKeysFlag = 1 << 4;
    public const int NumericValuesFlag = 1 << 5;
    public const int IntegerKeysFlag = NumericValuesFlag;
    public const int RowsShift = 6;
    public const int MaxRows = ushort.MaxValue >> RowsShift;

    private const int TypeMask = TreeFlag - 1;

    private readonly ReadOnlySpan<byte> _value = value;
    private readonly int _header = MemoryMarshal.Read<ushort>(value);

    public static int TreeLength => HeaderBytes + Unsafe.SizeOf<Tree>();

    public EntryType Type => (EntryType)(_header & TypeMask);

    public bool IsTree => (_header & TreeFlag) != 0;

    public Tree Tree
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => MemoryMarshal.Read<Tree>(_value[HeaderBytes..]);
    }

    /// <summary>The <see cref="Collections.StreamDictionary"/> that follows the handle of a stream's tree. Other trees have none.</summary>
    public ReadOnlySpan<byte> StreamDictionary => _value[TreeLength..];

    /// <summary>The number of items.</summary>
    public long Count => IsTree ? Tree.Count : Rows + (Type == EntryType.SortedSet ? ScoreOrder.Length : 0);

    /// <summary>The memory used outside the record.</summary>
    public long TreeBytes
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => IsTree ? Tree.Bytes : 0;
    }

    /// <summary>The size of the record value in bytes.</summary>
    public int Length => _value.Length;

    /// <summary>The position after the last byte.</summary>
    public ref byte End => ref Unsafe.Add(ref MemoryMarshal.GetReference(_value), _value.Length);

    public int Rows => _header >> RowsShift;

    public bool HasNumericKeys => (_header & NumericKeysFlag) != 0;

    public bool HasIntegerKeys => (_header & IntegerKeysFlag) != 0 && Type == EntryType.Set;

    public bool HasNumericValues => (_header & NumericValuesFlag) != 0 && Type != EntryType.Set;

    public Column Keys => ColumnAt(HeaderBytes);

    public Column Values => ColumnAt(HeaderBytes + Keys.Bytes);

    /// <summary>The rows of a packed sorted set in score order.</summary>
    public ReadOnlySpan<byte> ScoreOrder => _value[(HeaderBytes + Keys.Bytes + Values.Bytes)..];

    /// <summary>Replaces the handle in the value of a large collection.</summary>
    public static void WriteTree(Span<byte> stored, in Tree tree) => MemoryMarshal.Write(stored[HeaderBytes..], in tree);

    /// <summary>Serializes the items of a packed collection, as snapshots and digests need them.</summary>
    public void WriteItems(PooledBuffer items)
    {
        if (Type == EntryType.SortedSet)
            ColumnItemWriter.WriteSortedSet(this, items);
        else
            ColumnItemWriter.WriteRows(this, items);
    }

    private Column ColumnAt(int start) => new(ref Unsafe.AsRef(in _value[start]), Rows);
}
