using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;
using System.Runtime.Intrinsics.X86;

namespace Grid.Storage.Collections;

/// <summary>A B+ tree node in a 4 KiB page: a header, slots that grow upward, and cells that grow downward.</summary>
/// <remarks>
/// A leaf's slot is its cell's offset (16 bits). An inner node's slot also holds the number of items under its child (48 more bits), so
/// that rank calculations read contiguous memory.
/// </remarks>
internal readonly unsafe struct Node(byte* page)
{
    public const int PageLog2 = 12;
    public const int PageBytes = 1 << PageLog2;

    /// <summary>The bytes available for slots and cells.</summary>
    public const int Capacity = PageBytes - HeaderBytes;

    private const int HeaderBytes = 32;
    private const int OffsetBits = 16;
    private const int CacheLineBytes = 64;

    /// <summary>The number of inner slots that are summed at once. The sum of their offsets cannot carry into their counts.</summary>
    private const int BlockSlots = 8;

    public byte* Page => page;

    public ref NodeHeader Header => ref *(NodeHeader*)page;

    public int Count => Header.Count;

    public bool IsLeaf => Header.Level == 0;

    public int SlotBytes => IsLeaf ? sizeof(ushort) : sizeof(ulong);

    public int UsedBytes => Header.CellBytes + (Count * SlotBytes);

    private ulong* InnerSlots => (ulong*)(page + HeaderBytes);

    public Cell this[int index]
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => new(page + *(ushort*)(page + HeaderBytes + (index * SlotBytes)));
    }

    public void Reset(int level)
    {
        Header.Level = (byte)level;
        Header.Count = 0;
        Header.CellBytes = 0;
        Header.CellsStart = PageBytes;
        Header.LastInsert = -2;
        Header.HasBlobs = false;
    }

    /// <summary>Returns the number of items under a child.</summary>
    public long ItemsAt(int index) => (long)(InnerSlots[index] >> OffsetBits);

    public void AddItems(int index, long items) => InnerSlots[index] += (ulong)items << OffsetBits;

    /// <summary>Returns the number of items in or under the first <paramref name="cells"/> cells.</summary>
    public long ItemsBefore(int cells)
    {
        if (IsLeaf)
            return cells;
        long items = 0;
        int index = 0;
        for (; index + BlockSlots <= cells; index += BlockSlots)
            items += ItemsInBlock(index);
        for (; index < cells; index++)
            items += ItemsAt(index);
        return items;
    }

    /// <summary>Returns the child that holds the item at a rank, searching from the nearer end. The last child also holds the end.</summary>
    /// <param name="rank">The rank in this node, which is changed to the rank in the child.</param>
    /// <param name="items">The number of items under this node.</param>
    public int ChildAtRank(ref long rank, long items)
    {
        int index;
        long rest = rank;
        if (rest < items / 2)
        {
            for (index = 0; index + BlockSlots < Count && ItemsInBlock(index) is var block && rest >= block; index += BlockSlots)
                rest -= block;
            for (; rest >= ItemsAt(index); index++)
                rest -= ItemsAt(index);
            rank = rest;
            return index;
        }

        for (index = Count; index > BlockSlots && ItemsInBlock(index - BlockSlots) is var block && items - block > rest; index -= BlockSlots)
            items -= block;
        do
            items -= ItemsAt(--index);
        while (items > rest);
        rank = rest - items;
        return index;
    }

    /// <summary>Starts to load the header and the slots of a typical node into the CPU cache.</summary>
    public void PrefetchSlots(bool isLeaf)
    {
        for (int offset = 0, end = isLeaf ? PageBytes / 12 : PageBytes / 4; Sse.IsSupported && offset < end; offset += CacheLineBytes)
            Sse.Prefetch0(page + offset);
    }

    /// <summary>Starts to load the key of a cell into the CPU cache. Even a short one often spans two cache lines.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void PrefetchKey(int index)
    {
        const int TypicalKeyBytes = 28;
        if (!Sse.IsSupported)
            return;
        byte* start = this[index].Start;
        Sse.Prefetch0(start);
        Sse.Prefetch0(start + TypicalKeyBytes);
    }

    public bool HasCapacityFor(Cell cell) => UsedBytes + SlotBytes + cell.Length <= Capacity;

    /// <summary>Inserts a copy of a cell, which must fit and must not be in this page.</summary>
    public void Insert(int index, Cell cell, long items)
    {
        int length = cell.Length, width = SlotBytes;
        if (Header.CellsStart - length < HeaderBytes + ((Count + 1) * width))
            Defragment();
        Header.CellsStart -= (ushort)length;
        Header.CellBytes += (ushort)length;
        Header.HasBlobs |= cell.IsBlob;
        Unsafe.CopyBlockUnaligned(page + Header.CellsStart, cell.Start, (uint)length);
        byte* slot = page + HeaderBytes + (index * width);
        NativeMemory.Copy(slot, slot + width, (nuint)((Count - index) * width));
        if (IsLeaf)
            *(ushort*)slot = Header.CellsStart;
        else
            *(ulong*)slot = Header.CellsStart | ((ulong)items << OffsetBits);
        Header.Count++;
        Header.LastInsert = (short)index;
    }

    /// <summary>Inserts a copy of another node's cell.</summary>
    public void InsertFrom(int index, Node source, int sourceIndex) =>
        Insert(index, source[sourceIndex], source.IsLeaf ? 1 : source.ItemsAt(sourceIndex));

    public void Remove(int index, int count)
    {
        for (int i = index; i < index + count; i++)
            Header.CellBytes -= (ushort)this[i].Length;
        byte* slot = page + HeaderBytes + (index * SlotBytes);
        NativeMemory.Copy(slot + (count * SlotBytes), slot, (nuint)((Count - index - count) * SlotBytes));
        Header.Count -= (ushort)count;
        Header.LastInsert = -2;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private long ItemsInBlock(int first)
    {
        ulong* slots = InnerSlots + first;
        Vector128<ulong> sums = Vector128.Load(slots) + Vector128.Load(slots + 2) + Vector128.Load(slots + 4) + Vector128.Load(slots + 6);
        return (long)(Vector128.Sum(sums) >> OffsetBits);
    }

    /// <summary>Closes the gaps that removed cells have left.</summary>
    [SkipLocalsInit]
    private void Defragment()
    {
        byte* copy = stackalloc byte[PageBytes];
        Unsafe.CopyBlockUnaligned(copy, page, PageBytes);
        Node old = new(copy);
        int start = PageBytes;
        for (int i = 0; i < Count; i++)
        {
            Cell cell = old[i];
            start -= cell.Length;
            Unsafe.CopyBlockUnaligned(page + start, cell.Start, (uint)cell.Length);
            *(ushort*)(page + HeaderBytes + (i * SlotBytes)) = (ushort)start;
        }

        Header.CellsStart = (ushort)start;
    }
}

/// <summary>The first bytes of a node's page.</summary>
internal struct NodeHeader
{
    /// <summary>The version of the mutation that created the node, which determines whether a snapshot shares it.</summary>
    public ulong Version;

    /// <summary>The page's address in the pool.</summary>
    public ulong Address;
    public ushort Count;
    public ushort CellsStart;
    public ushort CellBytes;

    /// <summary>The index of the latest insertion, which reveals sequential patterns.</summary>
    public short LastInsert;

    /// <summary>The height above the leaves.</summary>
    public byte Level;

    /// <summary>False if no cell refers to a blob.</summary>
    public bool HasBlobs;
}
