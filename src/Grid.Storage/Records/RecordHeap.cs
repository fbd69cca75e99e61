using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics.X86;
using Grid.Storage.Pages;

namespace Grid.Storage.Records;

/// <summary>Stores the records of one keyspace, in pages of one size class each or, for large records, in dedicated arrays.</summary>
/// <remarks>Written by the shard's writer only.</remarks>
internal sealed unsafe partial class RecordHeap(PagePool pool)
{
    /// <summary>Marks the address of a record in a dedicated array. The other bits are its table index.</summary>
    public const ulong LargeBit = 1UL << 39;

    private const int None = -1;
    private const int Bins = 8;
    private const int CacheLineBytes = 64;
    private const int PrefetchedLinesMax = 4;
    private const int CopiedLinesMax = 32;

    // The states of a page that is not in a bin.
    private const sbyte Full = -1;
    private const sbyte Current = -2;
    private const sbyte Evacuating = -3;

    private readonly ClassState[] _classes = MakeClasses();
    private PageState[] _pages = new PageState[4];
    private int _pageCount;
    private int _freePage = None;

    /// <summary>The total size of the pages, in bytes.</summary>
    public long PageBytes { get; private set; }

    /// <summary>The total size of the occupied slots, in bytes.</summary>
    public long UsedBytes { get; private set; }

    /// <summary>The number of cache lines to prefetch for an average slot. The hardware prefetcher handles longer records.</summary>
    /// <remarks>It is only a hint, so any thread can read it.</remarks>
    public int PrefetchedLines { get; private set; } = 1;

    /// <summary>The size of the page and array tables, in bytes.</summary>
    public long TableBytes => ((long)_pages.Length * sizeof(PageState)) + ((long)_classes.Length * Unsafe.SizeOf<ClassState>()) + LargeTableBytes;

    /// <summary>Number of pages held.</summary>
    public int Pages { get; private set; }

    /// <summary>Returns the first byte of the record at <paramref name="address"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ref byte At(ulong address)
    {
        if ((address & LargeBit) != 0)
            return ref MemoryMarshal.GetArrayDataReference(LargeAt(address));
        return ref *pool.At(address);
    }

    /// <summary>Prefetches a record, assuming the average record size.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Prefetch(ulong address)
    {
        if (!Sse.IsSupported || (address & LargeBit) != 0)
            return;
        byte* slot = pool.At(address);
        for (int line = 0; line < PrefetchedLines; line++)
            Sse.Prefetch0(slot + (line * CacheLineBytes));
    }

    /// <summary>Prefetches the part of a record that <see cref="Prefetch"/> omits. It reads the record's header.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void PrefetchRest(ulong address)
    {
        if ((address & LargeBit) != 0)
            return;
        byte* slot = pool.At(address);
        int lines = Math.Min(2 + (new Record(ref *slot).Length / CacheLineBytes), CopiedLinesMax);
        CacheHints.Prefetch(slot + (PrefetchedLines * CacheLineBytes), lines - PrefetchedLines);
    }

    /// <summary>Allocates an uninitialized slot of the size class.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ulong Allocate(int sizeClass)
    {
        ref ClassState state = ref _classes[sizeClass];
        int page = state.Current;
        if (page < 0 || _pages[page].Used == _pages[page].Capacity)
            page = NextPage(sizeClass);
        ref PageState p = ref _pages[page];
        int units = SizeClasses.Units(sizeClass);
        ulong address;
        if (p.FreeHead != 0)
        {
            address = p.Address + (ulong)(p.FreeHead - 1);
            p.FreeHead = *(ushort*)pool.At(address);
        }
        else
        {
            address = p.Address + (ulong)(p.Bump * units);
            p.Bump++;
        }

        p.Used++;
        state.Used++;
        UsedBytes += units << PagePool.UnitLog2;
        return address;
    }

    /// <summary>Frees the slot or array at <paramref name="address"/>.</summary>
    public void Free(ulong address)
    {
        if ((address & LargeBit) != 0)
        {
            FreeLarge(address);
            return;
        }

        int page = PageOf(address);
        ref PageState p = ref _pages[page];
        byte* slot = pool.At(address);
        *(ushort*)slot = p.FreeHead;
        *(uint*)(slot + Record.MetaOffset) = 0;
        p.FreeHead = (ushort)(address - p.Address + 1);
        p.Used--;
        _classes[p.Class].Used--;
        UsedBytes -= SizeClasses.Units(p.Class) << PagePool.UnitLog2;
        if (p.Used == 0)
        {
            Release(page);
        }
        else if (p.Place >= Full)
        {
            int bin = p.Used * Bins / p.Capacity;
            if (bin != p.Place)
            {
                if (p.Place >= 0)
                    Unlink(page);
                Link(page, bin);
            }
        }
    }

    /// <summary>Releases all arrays and up to <paramref name="pagesMax"/> pages. The heap is unusable afterward.</summary>
    /// <returns>The number of pages released.</returns>
    public int Dismantle(int pagesMax)
    {
        DropLarge();
        int released = 0;
        while (_pageCount > 0 && released < pagesMax)
        {
            ref PageState p = ref _pages[--_pageCount];
            if (p.Capacity == 0)
                continue;
            pool.Return(p.Address);
            PageBytes -= 1L << p.Log2;
            UsedBytes -= (long)p.Used * SizeClasses.Units(p.Class) << PagePool.UnitLog2;
            Pages--;
            released++;
        }

        return released;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private int PageOf(ulong address)
    {
        ref Slab slab = ref pool.Slabs[address >> PagePool.SlabUnitsLog2];
        return slab.PageIds![(int)((address & PagePool.UnitMask) >> (slab.PageLog2 - PagePool.UnitLog2))];
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private int NextPage(int sizeClass)
    {
        ref ClassState state = ref _classes[sizeClass];
        int page = None;
        // Prefer the fullest page with a free slot, so that the others can become empty.
        for (int bin = Bins - 1; bin >= 0 && page < 0; bin--)
            page = state.Heads[bin];
        if (page >= 0)
            Unlink(page);
        else
            page = AddPage(sizeClass);

        // Switch only after the allocation succeeds. If it throws, the old page must remain current.
        if (state.Current >= 0)
            _pages[state.Current].Place = Full;
        _pages[page].Place = Current;
        state.Current = page;
        return page;
    }

    /// <summary>Picks the size of a class's next page.</summary>
    /// <remarks>
    /// Every class of every shard has a partly filled page, so a page is only a sixteenth of the class's data. It is up to half of the data
    /// if that avoids a large unusable tail.
    /// </remarks>
    private static int PageLog2For(int slotBytes, long usedBytes)
    {
        int log2 = PagePool.SmallestPageLog2;
        for (; log2 < PagePool.LargestPageLog2; log2++)
        {
            int pageBytes = 1 << log2;
            bool isTooSmall = pageBytes < Math.Max(2L * slotBytes, usedBytes / 16);
            bool hasLargeTail = pageBytes % slotBytes > pageBytes / 32;
            if (!isTooSmall && !(hasLargeTail && pageBytes <= usedBytes / 4))
                break;
        }

        return log2;
    }

    private int AddPage(int sizeClass)
    {
        int slotBytes = SizeClasses.Units(sizeClass) << PagePool.UnitLog2;
        int log2 = PageLog2For(slotBytes, _classes[sizeClass].Used * slotBytes);
        if (_freePage < 0 && _pageCount == _pages.Length)
            Array.Resize(ref _pages, _pages.Length * 2);
        ulong address = pool.Rent(log2);
        int page = _freePage;
        if (page >= 0)
            _freePage = _pages[page].Next;
        else
            page = _pageCount++;
        Slab slab = pool.Slabs[address >> PagePool.SlabUnitsLog2];
        slab.PageIds![(int)((address & PagePool.UnitMask) >> (log2 - PagePool.UnitLog2))] = page;
        int capacity = (1 << log2) / slotBytes;
        _pages[page] = new PageState
        {
            Address = address,
            EarliestExpiry = long.MaxValue,
            Next = None,
            Previous = None,
            Capacity = (ushort)capacity,
            Class = (byte)sizeClass,
            Log2 = (byte)log2,
        };
        _classes[sizeClass].Slots += capacity;
        PageBytes += 1L << log2;
        Pages++;
        PrefetchedLines = LinesOfSlot();
        return page;
    }

    /// <summary>Computes the prefetch length. Once per new page is often enough for a hint.</summary>
    private int LinesOfSlot()
    {
        long slots = 0;
        foreach (ref readonly ClassState state in _classes.AsSpan())
            slots += state.Used;
        return slots == 0 ? 1 : (int)Math.Min(1 + (UsedBytes / slots / CacheLineBytes), PrefetchedLinesMax);
    }

    private void Release(int page)
    {
        ref PageState p = ref _pages[page];
        ref ClassState state = ref _classes[p.Class];
        if (p.Place == Current)
            state.Current = None;
        else if (p.Place == Evacuating)
            _evacuating = None;
        else if (p.Place >= 0)
            Unlink(page);
        state.Slots -= p.Capacity;
        PageBytes -= 1L << p.Log2;
        Pages--;
        pool.Return(p.Address);
        p = default;
        p.EarliestExpiry = long.MaxValue;
        p.Next = _freePage;
        _freePage = page;
    }

    private void Link(int page, int bin)
    {
        ref PageState p = ref _pages[page];
        ref int head = ref _classes[p.Class].Heads[bin];
        p.Place = (sbyte)bin;
        p.Previous = None;
        p.Next = head;
        if (head >= 0)
            _pages[head].Previous = page;
        head = page;
    }

    private void Unlink(int page)
    {
        ref PageState p = ref _pages[page];
        if (p.Previous >= 0)
            _pages[p.Previous].Next = p.Next;
        else
            _classes[p.Class].Heads[p.Place] = p.Next;
        if (p.Next >= 0)
            _pages[p.Next].Previous = p.Previous;
        p.Place = Full;
    }

    private static ClassState[] MakeClasses()
    {
        var classes = new ClassState[SizeClasses.Count];
        foreach (ref ClassState state in classes.AsSpan())
        {
            state.Current = None;
            for (int bin = 0; bin < Bins; bin++)
                state.Heads[bin] = None;
        }

        return classes;
    }

    /// <summary>One page. An unused entry of the table has capacity 0 and is linked through <see cref="Next"/>.</summary>
    private struct PageState
    {
        public ulong Address;

        /// <summary>A lower bound on the expiry of the page's records.</summary>
        public long EarliestExpiry;
        public int Next;
        public int Previous;
        public ushort Capacity;
        public ushort Used;

        /// <summary>The index of the first slot that has never been used.</summary>
        public ushort Bump;

        /// <summary>First free slot below <see cref="Bump"/>, as its offset in units plus one; 0 = none.</summary>
        public ushort FreeHead;
        public byte Class;
        public byte Log2;

        /// <summary>The page's occupancy bin, or a negative state if it is not in a bin.</summary>
        public sbyte Place;
    }

    [InlineArray(Bins)]
    private struct BinHeads
    {
        private int _first;
    }

    private struct ClassState
    {
        /// <summary>The total number of slots in the size class.</summary>
        public long Slots;
        public long Used;

        /// <summary>The page from which slots are taken.</summary>
        public int Current;
        public BinHeads Heads;
    }
}
