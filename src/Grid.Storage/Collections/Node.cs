using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;

namespace Grid.Storage.Collections;

/// <summary>A B+ tree node: a header, and a <see cref="Column"/> each for the keys, values and blob numbers of its cells.</summary>
/// <remarks>
/// An inner node's value is a link: the number of items under the child (36 bits), and the child's ID (28 bits). This struct is a
/// pointer, which is valid until the node is resized or the heap is compacted.
/// </remarks>
internal readonly unsafe struct Node(byte* start)
{
    public const int HeaderBytes = 22;
    public const int IdBits = 28;

    /// <summary>The maximum number of cells. All possible leaves together then have fewer items than a link can count.</summary>
    public const int MaxCells = 256;

    /// <summary>The size of a node without cells.</summary>
    public const int EmptyBytes = HeaderBytes + 3;

    /// <summary>The number of links that are summed at once.</summary>
    private const int BlockLinks = 8;

    public byte* Start => start;

    public ref NodeHeader Header => ref *(NodeHeader*)start;

    public int Id => Header.Id;

    public int Count => Header.Count;

    /// <summary>The number of bytes in use.</summary>
    public int Length => Header.Length;

    public int Level => Header.Level;

    public bool IsLeaf => Header.Level == 0;

    /// <summary>False if no cell refers to a blob.</summary>
    public bool HasBlobs => start[Header.BlobsStart] != 0;

    public Column Keys => new(ref start[HeaderBytes], Count);

    public Column Values => new(ref start[Header.ValuesStart], Count);

    /// <summary>The number of items in or under the node.</summary>
    public long Items => ItemsBefore(Count);

    private Column Blobs => new(ref start[Header.BlobsStart], Count);

    private ulong* Links => (ulong*)(start + Header.ValuesStart + 1);

    public static ulong LinkTo(Node child) => ((ulong)child.Items << IdBits) | (uint)child.Id;

    /// <summary>Returns the number of a cell's blob, or 0.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int BlobAt(int index) => HasBlobs ? ReadBlob(index) : 0;

    /// <summary>Prefetches the first bytes of the values and of the blob numbers.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void PrefetchFormats()
    {
        CacheHints.Prefetch(start + Header.ValuesStart, 1);
        CacheHints.Prefetch(start + Header.BlobsStart, 1);
    }

    /// <summary>Prefetches a value, if all values have the same length.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void PrefetchValue(int index)
    {
        if (Values.Format < Column.Lengths)
            CacheHints.Prefetch(ref Unsafe.Add(ref Values.Data, Values.OffsetOf(index)), 1);
    }

    /// <summary>Prefetches the bytes that inserting or removing a cell moves.</summary>
    public void PrefetchFrom(int index)
    {
        byte* first = (byte*)Unsafe.AsPointer(ref Keys.Data) + Keys.OffsetOf(index);
        CacheHints.Prefetch(first, (int)((start + Length - first) / CacheHints.LineBytes) + 1);
    }

    /// <summary>Returns the ID of a child.</summary>
    public int ChildAt(int index) => (int)(Unsafe.ReadUnaligned<ulong>(Links + index) & ((1 << IdBits) - 1));

    /// <summary>Returns the number of items under a child.</summary>
    public long ItemsAt(int index) => (long)(Unsafe.ReadUnaligned<ulong>(Links + index) >> IdBits);

    public void SetLink(int index, int child, long items) => Unsafe.WriteUnaligned(Links + index, ((ulong)items << IdBits) | (uint)child);

    public void AddItems(int index, long items) =>
        Unsafe.WriteUnaligned(Links + index, Unsafe.ReadUnaligned<ulong>(Links + index) + ((ulong)items << IdBits));

    /// <summary>Returns the number of items in or under the first <paramref name="cells"/> cells.</summary>
    public long ItemsBefore(int cells)
    {
        if (IsLeaf)
            return cells;

        // The first vector takes the remainder. It can include 24 bytes after the last link, which are masked.
        int index = cells % Vector256<long>.Count;
        ulong* links = Links;
        Vector256<long> sums = ItemsFrom(links) & Vector256.LessThan(Vector256<long>.Indices, Vector256.Create((long)index));
        for (ulong* next = links + index, end = links + cells; next < end; next += Vector256<long>.Count)
            sums += ItemsFrom(next);
        return Vector256.Sum(sums);
    }

    /// <summary>Returns the child that holds a rank, searching from the nearer end. The last child also holds the end.</summary>
    /// <param name="rank">The rank in this node, which is changed to the rank in the child.</param>
    /// <param name="items">The number of items under this node.</param>
    public int ChildAtRank(ref long rank, long items)
    {
        int index = Count - 1;
        items -= ItemsAt(index);
        if (rank >= items)
        {
            rank -= items;
            return index;
        }

        long rest = rank;
        if (rest < items / 2)
        {
            for (index = 0; index + BlockLinks < Count && ItemsInBlock(index) is var block && rest >= block; index += BlockLinks)
                rest -= block;
        }
        else
        {
            for (; index >= BlockLinks && items > rest; index -= BlockLinks)
                items -= ItemsInBlock(index - BlockLinks);
            (index, rest) = items > rest ? (0, rest) : (index, rest - items);
        }

        // The child is one of the next eight. A sum can include 24 bytes after the last link, but then exceeds the rank anyway.
        Skip(4, ItemsAt(index) + ItemsAt(index + 1) + ItemsAt(index + 2) + ItemsAt(index + 3), ref index, ref rest);
        Skip(2, ItemsAt(index) + ItemsAt(index + 1), ref index, ref rest);
        Skip(1, ItemsAt(index), ref index, ref rest);
        rank = rest;
        return index;
    }

    /// <summary>Returns the node's length after a cell is inserted.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int LengthWith(in Cell cell) =>
        Length
        + Keys.GrowthOf(cell.Key.Length, isIndexed: true)
        + Values.GrowthOf(cell.Value.Length, isIndexed: false)
        + Blobs.GrowthOf(cell.BlobBytes, isIndexed: false);

    /// <summary>Inserts a copy of a cell, which must fit and must not refer to this node.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    public void Insert(int index, in Cell cell)
    {
        int blob = cell.Blob;
        int length = Length;
        length += Blobs.Insert(index, new ReadOnlySpan<byte>(&blob, cell.BlobBytes), isIndexed: false, length - Header.BlobsStart);
        int valueBytes = Values.Insert(index, cell.Value, isIndexed: false, length - Header.ValuesStart);
        int keyBytes = Keys.Insert(index, cell.Key, isIndexed: true, length + valueBytes - HeaderBytes);
        Header.ValuesStart += (ushort)keyBytes;
        Header.BlobsStart += (ushort)(keyBytes + valueBytes);
        Header.Length = (ushort)(length + keyBytes + valueBytes);
        Header.Count++;
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    public void Remove(int index, int count)
    {
        int length = Length;
        length -= Blobs.Remove(index, count, length - Header.BlobsStart);
        int valueBytes = Values.Remove(index, count, length - Header.ValuesStart);
        int keyBytes = Keys.Remove(index, count, length - valueBytes - HeaderBytes);
        Header.ValuesStart -= (ushort)keyBytes;
        Header.BlobsStart -= (ushort)(keyBytes + valueBytes);
        Header.Length = (ushort)(length - keyBytes - valueBytes);
        Header.Count -= (ushort)count;
    }

    /// <summary>Fills the start of <paramref name="cells"/> with references to all cells.</summary>
    public void ReadCells(Span<Cell> cells)
    {
        Column keys = Keys;
        Column values = Values;
        ColumnCursor cursor = default;
        for (int index = 0; index < Count; index++)
            cells[index] = new Cell(keys.IndexedAt(index), values.At(index, ref cursor), BlobAt(index));
    }

    /// <summary>Replaces the contents of a node that has the capacity for the shape of the cells.</summary>
    public void WriteCells(ReadOnlySpan<Cell> cells, in NodeShape shape)
    {
        Header.Count = (ushort)cells.Length;
        Header.ValuesStart = (ushort)(HeaderBytes + shape.Keys.Bytes(isIndexed: true));
        Header.BlobsStart = (ushort)(Header.ValuesStart + shape.Values.Bytes(isIndexed: false));
        Header.Length = (ushort)(Header.BlobsStart + shape.Blobs.Bytes(isIndexed: false));
        Span<byte> bytes = new(start, Length);
        ColumnWriter keys = new(bytes[HeaderBytes..], shape.Keys.Format(isIndexed: true), Count);
        ColumnWriter values = new(bytes[Header.ValuesStart..], shape.Values.Format(isIndexed: false), Count);
        ColumnWriter blobs = new(bytes[Header.BlobsStart..], shape.Blobs.Format(isIndexed: false), Count);
        foreach (ref readonly Cell cell in cells)
        {
            keys.Add(cell.Key);
            values.Add(cell.Value);
        }

        for (int index = 0; HasBlobs && index < cells.Length; index++)
        {
            int blob = cells[index].Blob;
            blobs.Add(new ReadOnlySpan<byte>(&blob, cells[index].BlobBytes));
        }
    }

    /// <summary>Skips some children unless they hold the rank. A branch would be mispredicted half the time.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static void Skip(int children, long items, ref int index, ref long rank)
    {
        long mask = (items - 1 - rank) >> 63;
        index += children & (int)mask;
        rank -= items & mask;
    }

    private int ReadBlob(int index)
    {
        byte* column = start + Header.BlobsStart;
        if (*column == sizeof(int))
            return Unsafe.ReadUnaligned<int>(column + 1 + (sizeof(int) * index));
        ReadOnlySpan<byte> number = Blobs[index];
        return number.IsEmpty ? 0 : MemoryMarshal.Read<int>(number);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private long ItemsInBlock(int first) => Vector256.Sum(ItemsFrom(Links + first) + ItemsFrom(Links + first + Vector256<long>.Count));

    /// <summary>Returns the counts of four links.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Vector256<long> ItemsFrom(ulong* links) => Vector256.Load((long*)links) >>> IdBits;

    /// <summary>The shapes of the columns of a node that is yet to be written.</summary>
    internal struct NodeShape
    {
        public ColumnShape Keys;
        public ColumnShape Values;
        public ColumnShape Blobs;

        public NodeShape(ReadOnlySpan<Cell> cells)
        {
            foreach (ref readonly Cell cell in cells)
            {
                Keys.Add(cell.Key.Length);
                Values.Add(cell.Value.Length);
                Blobs.Add(cell.BlobBytes);
            }
        }

        public readonly int Length =>
            HeaderBytes + Keys.Bytes(isIndexed: true) + Values.Bytes(isIndexed: false) + Blobs.Bytes(isIndexed: false);
    }
}

/// <summary>The first bytes of a node. <see cref="NodeSlots"/> uses only the first three fields.</summary>
[StructLayout(LayoutKind.Sequential, Pack = 2)]
internal struct NodeHeader
{
    /// <summary>The number by which links refer to the node, or 0 in a free slot.</summary>
    public int Id;
    public ushort Length;
    public byte SizeClass;

    /// <summary>The height above the leaves.</summary>
    public byte Level;

    /// <summary>The version of the mutation that created the node, which determines whether a snapshot shares it.</summary>
    public ulong Version;
    public ushort Count;
    public ushort ValuesStart;
    public ushort BlobsStart;
}
