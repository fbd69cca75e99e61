using System.IO.Hashing;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;

namespace Grid.Storage.Collections;

/// <summary>
/// A working copy of the data that a stream's entries share: the base time of their IDs, and their lists of field names. It follows the
/// tree handle in the stream's record, so snapshots and drafts have their own.
/// </summary>
/// <remarks>
/// Layout: <c>[base time u64] [tag u8 for each list number]</c>, then for each list <c>[latest time u64] [length u16] [number u8]
/// [names]</c>. A tag is a hash of the names, or 0 for an unused number. Each name has a varint length prefix. A list is unused when all
/// remaining entries are newer than its latest time, so removals need not update anything.
/// </remarks>
internal sealed class StreamDictionary
{
    /// <summary>The number of lists. The entries of any further list keep their own names.</summary>
    public const int MaxLists = 32;

    /// <summary>The number of bytes that can be read after the end of <see cref="NamesOf"/>.</summary>
    public const int Padding = 16;

    private const int MaxBytes = 4096;
    private const int TagsOffset = sizeof(ulong);
    private const int FirstList = TagsOffset + MaxLists;
    private const int LengthOffset = sizeof(ulong);
    private const int NumberOffset = LengthOffset + sizeof(ushort);
    private const int NamesOffset = NumberOffset + 1;
    private const ulong NoBase = ulong.MaxValue;

    private byte[] _bytes = new byte[128];
    private int _length;

    public ReadOnlySpan<byte> Stored => _bytes.AsSpan(0, _length);

    /// <summary>An upper bound on the length of any list's names.</summary>
    public int MaxNamesBytes => _length - FirstList;

    public ulong BaseMs => MemoryMarshal.Read<ulong>(_bytes);

    public void Create()
    {
        MemoryMarshal.Write(_bytes, NoBase);
        _bytes.AsSpan(TagsOffset, MaxLists).Clear();
        _length = FirstList;
    }

    public void Open(ReadOnlySpan<byte> stored)
    {
        EnsureCapacity(stored.Length);
        stored.CopyTo(_bytes);
        _length = stored.Length;
    }

    /// <summary>Sets the base time, unless it has been set. Call it before the first key that depends on it is stored.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void InitializeBase(ulong timeMs)
    {
        if (BaseMs == NoBase)
            MemoryMarshal.Write(_bytes, Math.Min(timeMs, NoBase - 1));
    }

    /// <summary>Returns the number of a list and records its use by an entry, or returns -1 if there is no such list.</summary>
    public int Use(ReadOnlySpan<byte> names, ulong timeMs)
    {
        for (int list = FirstList; list < _length; list = EndOf(list))
        {
            // Most streams have one list. Others can have new names in every entry, which the tags reject without a search.
            if (!_bytes.AsSpan(list + NamesOffset, LengthOf(list)).SequenceEqual(names))
            {
                if (list == FirstList && NumbersWith(TagOf(names)) == 0)
                    break;
                continue;
            }

            MemoryMarshal.Write(_bytes.AsSpan(list), Math.Max(timeMs, LatestTimeOf(list)));
            return _bytes[list + NumberOffset];
        }

        return -1;
    }

    /// <summary>Returns the names of a list, followed by <see cref="Padding"/> bytes.</summary>
    /// <exception cref="InvalidOperationException">There is no such list, which means that the stream is corrupt.</exception>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ReadOnlySpan<byte> NamesOf(int number)
    {
        for (int list = FirstList; list < _length; list = EndOf(list))
        {
            if (_bytes[list + NumberOffset] == number)
                return _bytes.AsSpan(list + NamesOffset, LengthOf(list) + Padding);
        }

        throw new InvalidOperationException("A stream's entry refers to field names that the stream does not have.");
    }

    /// <summary>Adds a list for an entry. Returns false if the dictionary is full.</summary>
    public bool TryAdd(ReadOnlySpan<byte> names, ulong timeMs)
    {
        int number = (int)uint.TrailingZeroCount(NumbersWith(tag: 0));
        int end = _length + NamesOffset + names.Length;
        if (number == MaxLists || end > MaxBytes)
            return false;
        EnsureCapacity(end);
        Span<byte> added = _bytes.AsSpan(_length);
        MemoryMarshal.Write(added, timeMs);
        MemoryMarshal.Write(added[LengthOffset..], (ushort)names.Length);
        added[NumberOffset] = (byte)number;
        names.CopyTo(added[NamesOffset..]);
        _bytes[TagsOffset + number] = TagOf(names);
        _length = end;
        return true;
    }

    /// <summary>Removes the lists that only entries before a time have used. Returns whether there were any.</summary>
    public bool RemoveUnused(ulong oldestEntryMs)
    {
        int oldLength = _length;
        for (int list = FirstList; list < _length;)
        {
            int end = EndOf(list);
            if (LatestTimeOf(list) >= oldestEntryMs)
            {
                list = end;
                continue;
            }

            _bytes[TagsOffset + _bytes[list + NumberOffset]] = 0;
            _bytes.AsSpan(end.._length).CopyTo(_bytes.AsSpan(list));
            _length -= end - list;
        }

        return _length < oldLength;
    }

    private static byte TagOf(ReadOnlySpan<byte> names) => Math.Max((byte)XxHash3.HashToUInt64(names), (byte)1);

    /// <summary>Returns a bit for each list number that has a tag.</summary>
    private uint NumbersWith(byte tag) =>
        Vector256.Equals(Vector256.Create(_bytes, TagsOffset), Vector256.Create(tag)).ExtractMostSignificantBits();

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private ulong LatestTimeOf(int list) => MemoryMarshal.Read<ulong>(_bytes.AsSpan(list));

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private int LengthOf(int list) => MemoryMarshal.Read<ushort>(_bytes.AsSpan(list + LengthOffset));

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private int EndOf(int list) => list + NamesOffset + LengthOf(list);

    private void EnsureCapacity(int length)
    {
        if (_bytes.Length < length + Padding)
            Array.Resize(ref _bytes, Math.Max(length + Padding, 2 * _bytes.Length));
    }
}
