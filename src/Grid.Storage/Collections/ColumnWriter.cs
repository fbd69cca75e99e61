using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Grid.Storage.Collections;

/// <summary>Measures the strings of a <see cref="Column"/> before it is written.</summary>
internal struct ColumnShape
{
    private int _shortest;
    private int _longest;
    private int _dataBytes;

    public int Count { get; private set; }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Add(int length)
    {
        _shortest = Count == 0 ? length : Math.Min(_shortest, length);
        _longest = Math.Max(_longest, length);
        _dataBytes += length;
        Count++;
    }

    public readonly byte Format(bool isIndexed) => Column.FormatOf(_shortest, _longest, isIndexed);

    public readonly int Bytes(bool isIndexed) => Column.DataStart(Format(isIndexed), Count) + _dataBytes;
}

/// <summary>Writes a whole <see cref="Column"/> whose format and count are known.</summary>
internal ref struct ColumnWriter
{
    private readonly Span<byte> _column;
    private readonly byte _format;
    private readonly int _dataStart;
    private int _index;
    private int _offset;

    public ColumnWriter(Span<byte> column, byte format, int count)
    {
        column[0] = format;
        _column = column;
        _format = format;
        _dataStart = Column.DataStart(format, count);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Add(scoped ReadOnlySpan<byte> value)
    {
        if (_format != 0)
            ShortCopy.Move(ref MemoryMarshal.GetReference(value), ref MemoryMarshal.GetReference(Add(value.Length)), value.Length);
    }

    /// <summary>Adds a string, and returns its bytes for writing.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public Span<byte> Add(int length)
    {
        Span<byte> bytes = _column.Slice(_dataStart + _offset, length);
        _offset += length;
        if (_format == Column.Lengths)
            _column[1 + _index] = (byte)length;
        else if (_format == Column.Offsets)
            MemoryMarshal.Write(_column[(1 + (sizeof(ushort) * _index))..], (ushort)_offset);
        _index++;
        return bytes;
    }
}
