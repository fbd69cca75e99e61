namespace Grid.Storage.Pages;

/// <summary>
/// A large pinned array divided into pages of one size. This struct holds the hot fields, and <see cref="SlabPages"/> holds the rest.
/// </summary>
/// <remarks>
/// The holder of a page can use <see cref="Base"/>, because a slab lives while any of its pages is rented. Other threads must use
/// <see cref="Data"/> with bounds checks. All slabs have the same length and <see cref="BaseOffset"/> is less than a cache line, so even a
/// torn copy of this struct cannot lead outside an array.
/// </remarks>
internal unsafe struct Slab
{
    /// <summary>The array, or null while the slab's number is unused.</summary>
    public byte[]? Data;

    /// <summary>The ID that each page's holder assigned to it. Only the holder writes it.</summary>
    public int[]? PageIds;

    /// <summary>The start of the first page, aligned to a cache line.</summary>
    public byte* Base;

    /// <summary>The offset of <see cref="Base"/> in <see cref="Data"/>.</summary>
    public int BaseOffset;

    /// <summary>Binary logarithm of the page size in bytes.</summary>
    public int PageLog2;
}

/// <summary>The free pages of one slab.</summary>
internal sealed class SlabPages
{
    private readonly ushort[] _free;
    private int _leastFree;

    /// <summary>Creates the state of an empty slab.</summary>
    /// <param name="slab">The slab's number.</param>
    /// <param name="pageLog2">The binary logarithm of the page size.</param>
    /// <param name="isCommitted">Whether the slab may have physical memory already.</param>
    public SlabPages(int slab, int pageLog2, bool isCommitted)
    {
        Slab = slab;
        PageLog2 = pageLog2;
        _free = new ushort[PagePool.SlabBytes >> pageLog2];
        Free = _free.Length;
        UnusedPages = isCommitted ? 0 : Free;
        // Highest first, so that pages are handed out in the order of their addresses.
        for (int i = 0; i < _free.Length; i++)
            _free[i] = (ushort)(_free.Length - 1 - i);
    }

    public int Slab { get; }

    public int PageLog2 { get; }

    public int Pages => _free.Length;

    public int Free { get; private set; }

    /// <summary>The index in the list of slabs of this page size that have free pages, or -1.</summary>
    public int ListIndex { get; set; } = -1;

    /// <summary>The number of pages at the bottom of the free stack that have no physical memory.</summary>
    public int UnusedPages { get; private set; }

    /// <summary>The size of the part at the start of the slab that has been in use since memory was last released.</summary>
    public int TouchedBytes { get; private set; }

    /// <summary>Whether at most an eighth of the touched part was released, so that huge pages would commit little unused memory.</summary>
    public bool IsDense
    {
        get
        {
            int touchedPages = TouchedBytes >> PageLog2;
            int releasedPages = UnusedPages - (Pages - touchedPages);
            return releasedPages * 8 <= touchedPages;
        }
    }

    /// <summary>The size of the part at the start of the slab for which huge pages have been requested.</summary>
    public int HugeBytes { get; set; }

    public int Take()
    {
        int page = _free[--Free];
        _leastFree = Math.Min(_leastFree, Free);
        UnusedPages = Math.Min(UnusedPages, Free);
        TouchedBytes = Math.Max(TouchedBytes, (page + 1) << PageLog2);
        return page;
    }

    public void Put(int page) => _free[Free++] = (ushort)page;

    /// <summary>Returns the number of pages that have stayed free since the previous call. They are at the bottom of the stack.</summary>
    public int TakeIdleCount()
    {
        int idle = _leastFree;
        _leastFree = Free;
        return idle;
    }

    /// <summary>Records that the pages at the bottom of the stack lose their physical memory.</summary>
    /// <returns>The pages in descending order. They are reused lowest first, so that the slab becomes dense again.</returns>
    public ReadOnlySpan<ushort> MarkUnused(int count)
    {
        Span<ushort> unused = _free.AsSpan(0, count);
        unused.Sort();
        unused.Reverse();
        int tail = 0;
        while (tail < count && unused[tail] == Pages - 1 - tail)
            tail++;
        UnusedPages = count;
        TouchedBytes = (Pages - tail) << PageLog2;
        HugeBytes = Math.Min(HugeBytes, unused[^1] << PageLog2);
        return unused;
    }
}
