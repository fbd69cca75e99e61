using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Grid.Formats.Collections;

namespace Grid.Storage.Collections;

/// <summary>Reads and edits the rows of a packed <see cref="StoredCollection"/>. It reads a record in place, and edits a copy.</summary>
/// <remarks>A row is an item, except in a <see cref="PackedSortedSet"/>.</remarks>
[SkipLocalsInit]
internal sealed unsafe partial class PackedRows
{
    /// <summary>Serialized items of this size cannot be packed, even if they are numeric.</summary>
    public const int MaxSerializedBytes = 40 << 10;

    /// <summary>Each edit copies the whole record, and beyond this size a tree adds only a few percent.</summary>
    private const int MaxBytes = 2048;

    /// <summary>A tree stores numbers as text, so they stay packed longer: 512 integers of any size fit.</summary>
    private const int MaxNumericBytes = 5248;

    /// <summary>A tree has two items for each member, so a sorted set stays packed longer: 128 members of 64 bytes fit.</summary>
    private const int MaxShortSortedSetRows = 128;
    private const int MaxShortSortedSetBytes = 10 << 10;
    private const int MaxSortedSetBytes = 4096;

    /// <summary>A few large items also stay packed, because a tree would give each of them an array.</summary>
    private const int MaxFewRows = 8;
    private const int MaxFewRowsBytes = 15 << 10;

    private byte[] _buffer = new byte[256];

    /// <summary>The texts of numerals. Each row has its own place, so reading one does not invalidate another.</summary>
    private byte[] _texts = [];

    /// <summary>The record value while it is read in place, or null.</summary>
    private byte* _record;
    private int _length;
    private int _valuesStart;
    private EntryType _type;
    private bool _hasNumericKeys;
    private bool _hasIntegerKeys;
    private bool _hasNumericValues;
    private ColumnCursor _keyCursor;
    private ColumnCursor _valueCursor;

    public int Count { get; private set; }

    /// <summary>Whether the rows are still those of the record, and not a copy.</summary>
    public bool IsInRecord => _record is not null;

    public bool HasIntegerKeys => _hasIntegerKeys;

    /// <summary>The record value.</summary>
    public ReadOnlySpan<byte> Stored => MemoryMarshal.CreateReadOnlySpan(ref Start, _length);

    /// <summary>The values as they are stored.</summary>
    public Column Values
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => new(ref Unsafe.Add(ref Start, _valuesStart), Count);
    }

    /// <summary>The bytes after the columns, which edits of the rows preserve.</summary>
    public ReadOnlySpan<byte> Tail
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => MemoryMarshal.CreateReadOnlySpan(ref Unsafe.Add(ref Start, _length - TailLength), TailLength);
    }

    public int TailLength { get; private set; }

    private Column Keys
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => new(ref Unsafe.Add(ref Start, StoredCollection.HeaderBytes), Count);
    }

    private ref byte Start
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => ref _record is null ? ref MemoryMarshal.GetArrayDataReference(_buffer) : ref *_record;
    }

    /// <summary>A sorted set reads its members in score order, which is random access.</summary>
    private bool AreKeysIndexed => _type == EntryType.SortedSet;

    public void Create(EntryType type) => Open([(byte)type, 0, 0, 0], isPinned: false);

    /// <param name="value">The record value.</param>
    /// <param name="isPinned">Whether it stays at its address for as long as it is read.</param>
    public void Open(ReadOnlySpan<byte> value, bool isPinned)
    {
        StoredCollection stored = new(value);
        _record = isPinned ? (byte*)Unsafe.AsPointer(ref MemoryMarshal.GetReference(value)) : null;
        if (!isPinned)
        {
            EnsureCapacity(value.Length);
            value.CopyTo(_buffer);
        }

        _length = value.Length;
        _valuesStart = StoredCollection.HeaderBytes + stored.Keys.Bytes;
        _type = stored.Type;
        _hasNumericKeys = stored.HasNumericKeys;
        _hasIntegerKeys = stored.HasIntegerKeys;
        _hasNumericValues = stored.HasNumericValues;
        _keyCursor = default;
        _valueCursor = default;
        Count = stored.Rows;
        TailLength = _type == EntryType.SortedSet ? _length - _valuesStart - Values.Bytes : 0;
    }

    /// <summary>Replaces the contents with serialized rows. Returns false if they are too large; open it again after that.</summary>
    public bool TryLoad(EntryType type, ReadOnlySpan<byte> rows)
    {
        _type = type;
        return rows.Length <= MaxSerializedBytes && TryWrite(rows, next: default, tail: [], checksSize: true);
    }

    /// <summary>Replaces the rows with as many others, and keeps the tail.</summary>
    /// <param name="rows">The serialized rows.</param>
    /// <param name="next">A row that the columns must be able to take.</param>
    public void Rewrite(ReadOnlySpan<byte> rows, Item next = default)
    {
        Span<byte> tail = stackalloc byte[TailLength];
        Tail.CopyTo(tail);
        TryWrite(rows, next, tail, checksSize: false);
    }

    /// <remarks>The common case makes no call, so it needs no stack frame.</remarks>
    [MethodImpl(MethodImplOptions.NoInlining)]
    public Item At(int row)
    {
        Column keys = Keys;
        Column values = Values;
        return !_hasNumericKeys && !_hasNumericValues && keys.IsNear(row, _keyCursor) && values.IsNear(row, _valueCursor)
            ? new Item(keys.NearAt(row, ref _keyCursor), values.NearAt(row, ref _valueCursor))
            : _hasIntegerKeys && values.Format == 0 ? IntegerAt(row) : AtAnywhere(row);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ReadOnlySpan<byte> KeyAt(int row)
    {
        ReadOnlySpan<byte> key = Keys.At(row, ref _keyCursor);
        return _hasNumericKeys ? DecodeKey(key, row) : key;
    }

    /// <summary>Returns a key if the rows <see cref="HasIntegerKeys"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public long IntegerKeyAt(int row) => PackedIntegers.Read(Keys.IndexedAt(row));

    /// <summary>Returns an upper bound on the total length of the keys before a row.</summary>
    public int KeyBytesBefore(int row) => Keys.OffsetOf(row) * (_hasNumericKeys ? 2 : 1);

    public bool Find(scoped ReadOnlySpan<byte> key, out int row)
    {
        if (_hasNumericKeys)
            return FindNumeral(key, out row);
        if (_record is not null)
            CacheHints.Prefetch(_record, 1 + (Math.Min(_valuesStart, MaxBytes) / CacheHints.LineBytes));
        row = Keys.Search(key, out bool isFound);
        return isFound;
    }

    /// <summary>Inserts a row. Returns false, with no row changed, if the result would be too large.</summary>
    public bool TryInsert(int row, scoped Item item)
    {
        if (!TryAdapt(item, CouldBecomeNumeric(item)))
            return false;
        ReadOnlySpan<byte> key = _hasNumericKeys ? EncodeKey(item.Key, stackalloc byte[Keys.Format]) : item.Key;
        ReadOnlySpan<byte> value = _hasNumericValues ? Numerals.Encode(item.Value, stackalloc byte[ValueWidthFor(item.Value)]) : item.Value;
        int growth = Keys.GrowthOf(key.Length, AreKeysIndexed) + Values.GrowthOf(value.Length, isIndexed: false);
        if (!Fits(Count + 1, _length + growth))
            return false;
        BeginEdit(growth);
        _length += Values.Insert(row, value, isIndexed: false, _length - _valuesStart);
        int keyBytes = Keys.Insert(row, key, AreKeysIndexed, _length - StoredCollection.HeaderBytes);
        _length += keyBytes;
        _valuesStart += keyBytes;
        SetCount(Count + 1);
        return true;
    }

    /// <summary>Replaces a row's value. Returns false, with no row changed, if the result would be too large.</summary>
    /// <remarks>With <paramref name="mayEditRecord"/>, a value of the same size is written without copying the record.</remarks>
    public bool TryReplace(int row, scoped ReadOnlySpan<byte> text, bool mayEditRecord = false)
    {
        if (!mayEditRecord)
            BeginEdit(0);
        Span<byte> stored = Values[row];
        bool fits = _hasNumericValues ? Numerals.Fits(text) && ValueWidthFor(text) == stored.Length : text.Length == stored.Length;
        if (!fits)
            return TryResize(row, text);
        if (_hasNumericValues)
            Numerals.Encode(text, stored);
        else
            text.CopyTo(stored);
        return true;
    }

    public void Remove(int row, int count)
    {
        BeginEdit(0);
        _length -= Values.Remove(row, count, _length - _valuesStart);
        int keyBytes = Keys.Remove(row, count, _length - StoredCollection.HeaderBytes);
        _length -= keyBytes;
        _valuesStart -= keyBytes;
        SetCount(Count - count);
    }

    /// <summary>Replaces bytes of the tail, and returns the whole tail for writing.</summary>
    public Span<byte> SpliceTail(int index, int removed, scoped ReadOnlySpan<byte> inserted)
    {
        BeginEdit(inserted.Length);
        int start = _length - TailLength;
        Span<byte> rest = _buffer.AsSpan((start + index + removed).._length);
        Span<byte> moved = _buffer.AsSpan(start + index + inserted.Length, rest.Length);
        ShortCopy.Move(ref MemoryMarshal.GetReference(rest), ref MemoryMarshal.GetReference(moved), rest.Length);
        inserted.CopyTo(_buffer.AsSpan(start + index));
        _length += inserted.Length - removed;
        TailLength += inserted.Length - removed;
        return _buffer.AsSpan(start.._length);
    }

    /// <summary>Replaces a value with one that needs another size or coding.</summary>
    private bool TryResize(int row, scoped ReadOnlySpan<byte> text)
    {
        if (!TryAdapt(new Item([], text), becomesNumeric: false))
            return false;
        ReadOnlySpan<byte> value = _hasNumericValues ? Numerals.Encode(text, stackalloc byte[ValueWidthFor(text)]) : text;
        int oldLength = Values[row].Length;
        int growth = Values.GrowthOf(value.Length, isIndexed: false);
        if (value.Length != oldLength && !Fits(Count, _length + growth - oldLength))
            return false;
        BeginEdit(growth);
        _length -= Values.Remove(row, 1, _length - _valuesStart);
        _length += new Column(ref _buffer[_valuesStart], Count - 1).Insert(row, value, isIndexed: false, _length - _valuesStart);
        return true;
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private Item IntegerAt(int row) => new(PackedIntegers.Decode(Keys.IndexedAt(row), TextAt(row)), []);

    [MethodImpl(MethodImplOptions.NoInlining)]
    private Item AtAnywhere(int row)
    {
        ReadOnlySpan<byte> value = Values.At(row, ref _valueCursor);
        if (_hasNumericValues)
            value = Numerals.Decode(value, TextAt(_hasNumericKeys ? Count + row : row));
        return new Item(KeyAt(row), value);
    }

    private bool Fits(int rows, int bytes) =>
        (bytes <= MaxBytes && rows <= PackedSortedSet.MaxMembers)
        || bytes <= MaxBytesOf(rows, (_hasNumericKeys || Keys.Format == 0) && (_hasNumericValues || Values.Format == 0));

    private int MaxBytesOf(int rows, bool isNumeric)
    {
        if (rows <= MaxFewRows)
            return MaxFewRowsBytes;
        if (_type == EntryType.SortedSet)
            return rows <= MaxShortSortedSetRows ? MaxShortSortedSetBytes : rows <= PackedSortedSet.MaxMembers ? MaxSortedSetBytes : 0;
        return rows > StoredCollection.MaxRows ? 0 : isNumeric ? MaxNumericBytes : MaxBytes;
    }

    /// <summary>Copies the record to the buffer if necessary, and adds capacity.</summary>
    private void BeginEdit(int growth)
    {
        EnsureCapacity(_length + growth);
        if (_record is not null)
        {
            Stored.CopyTo(_buffer);
            _record = null;
        }

        _keyCursor = default;
        _valueCursor = default;
    }

    private void SetCount(int count)
    {
        Count = count;
        int flags = (_hasNumericKeys ? StoredCollection.NumericKeysFlag : 0) | (_hasNumericValues ? StoredCollection.NumericValuesFlag : 0);
        flags |= _hasIntegerKeys ? StoredCollection.IntegerKeysFlag : 0;
        MemoryMarshal.Write(_buffer, (ushort)((int)_type | flags | (count << StoredCollection.RowsShift)));
    }

    private void EnsureCapacity(int length)
    {
        if (_buffer.Length < length)
            Array.Resize(ref _buffer, Math.Max(length, 2 * _buffer.Length));
    }
}
