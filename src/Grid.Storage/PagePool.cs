using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Grid.Storage.Collections;
using Grid.Storage.Pages;

namespace Grid.Storage;

/// <summary>
/// The page allocator for all shards in a process. It divides 16 MiB slabs into pages of one size each, from 4 to 64 KiB.
/// </summary>
/// <remarks>
/// <para>
/// An address is in units of 8 bytes: the slab number above a 21-bit offset. Slab numbers start at 1, so 0 is never a valid address, and
/// end at 2^18, which allows 4 TiB.
/// </para>
/// <para>
/// Slabs are byte arrays on the pinned heap, so the garbage collector neither scans nor moves them. An empty slab is released, except for
/// one spare per page size. Recently freed slabs are kept briefly, because a dropped copy is usually loaded again.
/// </para>
/// <para>Thread safety: all members may be called from any thread.</para>
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed unsafe partial class PagePool(TimeSpan keepsFreed, TimeProvider time)
{
    internal const int SlabLog2 = 24;

    /// <summary>Slightly less than a power of two, so that two slabs fit in one GC region.</summary>
    internal const int SlabBytes = (1 << SlabLog2) - (1 << LargestPageLog2);

    /// <summary>The length of every slab's array, which leaves room to align the first page and to read a little past the last.</summary>
    internal const int SlabArrayBytes = SlabBytes + CacheLineBytes + SearchKey.HeadBytes;
    internal const int UnitLog2 = 3;
    internal const int SlabUnitsLog2 = SlabLog2 - UnitLog2;
    internal const ulong UnitMask = (1UL << SlabUnitsLog2) - 1;
    internal const int SmallestPageLog2 = 12;
    internal const int LargestPageLog2 = 16;
    internal const int SlabsMax = 1 << 18;
    private const int CacheLineBytes = 64;

    /// <summary>Page sizes with fewer slabs do not trigger preparation, so that a small data set uses little memory.</summary>
    private const int LowFromSlabs = 2;

    private readonly Lock _lock = new();
    private readonly List<SlabPages>[] _withFree = [[], [], [], [], []];
    private readonly int[] _wholeFree = new int[LargestPageLog2 - SmallestPageLog2 + 1];
    private readonly int[] _slabsOfSize = new int[LargestPageLog2 - SmallestPageLog2 + 1];
    private readonly int[] _freePages = new int[LargestPageLog2 - SmallestPageLog2 + 1];
    private readonly Stack<int> _unusedNumbers = new();
    private readonly List<(byte[] Data, long FreedAt)> _freed = [];
    private SlabPages?[] _pages = new SlabPages?[64];
    private Slab[] _slabs = new Slab[64];
    private int _numbers = 1;
    private long _rentedBytes;
    private int _slabCount;
    private bool _isLowReported;

    /// <summary>Creates a pool that does not retain freed slabs.</summary>
    public PagePool()
        : this(TimeSpan.Zero, TimeProvider.System)
    {
    }

    /// <summary>The memory budget for this pool's pages and related allocations.</summary>
    public MemoryBudget Memory { get; } = new();

    /// <summary>
    /// Invoked when writers will soon need a new slab, and not again until <see cref="Prepare"/> runs. The callback should schedule that on
    /// another thread. It runs under the pool's lock and must not call the pool.
    /// </summary>
    public Action? RunsLow { get; set; }

    /// <summary>The maximum number of slabs, by default all that can be addressed. A lower value simulates memory exhaustion.</summary>
    internal int SlabsMost { get; init; } = SlabsMax - 1;

    /// <summary>Commits and releases the physical memory of slabs.</summary>
    internal HugePages SystemPages { get; init; } = HugePages.OfSystem;

    /// <summary>The total size of all slabs, including unused, reserved and recently freed ones, in bytes.</summary>
    public long SlabBytesHeld
    {
        get
        {
            lock (_lock)
                return (long)(_slabCount + _freed.Count + _reserved.Count + _committed.Count) * SlabBytes;
        }
    }

    /// <summary>The total size of the rented pages, in bytes.</summary>
    public long RentedBytes
    {
        get
        {
            lock (_lock)
                return _rentedBytes;
        }
    }

    internal Slab[] Slabs
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => _slabs;
    }

    /// <summary>The slab table, for concurrent readers.</summary>
    internal Slab[] SharedSlabs => Volatile.Read(ref _slabs);

    /// <summary>
    /// Allocates and commits a slab for each page size in use that has less than half a slab of free pages. Call this from a background
    /// thread after <see cref="RunsLow"/>.
    /// </summary>
    /// <remarks>
    /// On Linux, the slab uses 2 MiB huge pages, each of which can take milliseconds to commit. Without preparation, writers commit small
    /// pages on demand, at a few microseconds each.
    /// </remarks>
    /// <returns>The number of slabs created. If memory runs out, the method stops early and <see cref="Memory"/> records it.</returns>
    public int Prepare()
    {
        int made = 0;
        for (int size = 0; size < _slabsOfSize.Length; size++)
        {
            lock (_lock)
            {
                _isLowReported = false;
                if (_slabsOfSize[size] == 0 || !IsLow(size) || _slabCount == SlabsMost)
                    continue;
            }

            byte[] data;
            try
            {
                data = PrepareSlab(size);
            }
            catch (OutOfMemoryException)
            {
                return made;
            }

            lock (_lock)
            {
                List<SlabPages> list = _withFree[size];
                Link(list, AddSlab(size + SmallestPageLog2, data, isCommitted: true));
                list[^1].HugeBytes = SlabBytes;
                // Move it to the front, so that slabs already in use are filled first.
                (list[0], list[^1]) = (list[^1], list[0]);
                (list[0].ListIndex, list[^1].ListIndex) = (0, list.Count - 1);
                _wholeFree[size]++;
            }

            made++;
        }

        return made;
    }

    /// <summary>Releases freed slabs whose retention time has passed. Call this about once a second.</summary>
    /// <returns>The number of bytes released.</returns>
    public long GiveBack()
    {
        List<(byte[] Data, long FreedAt)> gone;
        lock (_lock)
        {
            ExpireReserve();
            int old = 0;
            while (old < _freed.Count && time.GetElapsedTime(_freed[old].FreedAt) >= keepsFreed)
                old++;
            if (old == 0)
                return 0;
            gone = _freed.GetRange(0, old);
            _freed.RemoveRange(0, old);
        }

        // The GC retains free memory for several collections, and an idle silo might never collect.
        foreach ((byte[] data, _) in gone)
            SystemPages.Release(data);
        return (long)gone.Count * SlabBytes;
    }

    /// <summary>Releases every empty slab, including spare, reserved and recently freed ones.</summary>
    public void Trim()
    {
        lock (_lock)
        {
            for (int number = 1; number < _numbers; number++)
            {
                if (_pages[number] is { } pages && pages.Free == pages.Pages)
                {
                    _wholeFree[pages.PageLog2 - SmallestPageLog2]--;
                    Drop(pages);
                }
            }

            _freed.Clear();
            _reserved.Clear();
            _committed.Clear();
        }
    }

    /// <summary>Converts an address to a pointer. The caller must hold the page.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    internal byte* At(ulong address)
    {
        ref Slab slab = ref Unsafe.Add(ref MemoryMarshal.GetArrayDataReference(_slabs), (nint)(address >> SlabUnitsLog2));
        return slab.Base + ((address & UnitMask) << UnitLog2);
    }

    /// <summary>Rents a page of 2^<paramref name="pageLog2"/> bytes with undefined contents.</summary>
    internal ulong Rent(int pageLog2)
    {
        lock (_lock)
        {
            int size = pageLog2 - SmallestPageLog2;
            List<SlabPages> list = _withFree[size];
            SlabPages pages;
            if (list.Count == 0)
            {
                byte[]? reused = TakeFreed() ?? TakeReserved(size);
                pages = AddSlab(pageLog2, reused ?? MakeSlab(), isCommitted: reused is not null);
                Link(list, pages);
            }
            else
            {
                pages = list[^1];
                if (pages.Free == pages.Pages)
                    _wholeFree[size]--;
            }

            int page = pages.Take();
            _freePages[size]--;
            if (pages.Free == 0)
                Unlink(list, pages);
            _rentedBytes += 1L << pageLog2;
            Memory.Take(1L << pageLog2);
            if (!_isLowReported && _slabsOfSize[size] >= LowFromSlabs && IsLow(size))
            {
                _isLowReported = true;
                RunsLow?.Invoke();
            }

            return ((ulong)pages.Slab << SlabUnitsLog2) | ((ulong)page << (pageLog2 - UnitLog2));
        }
    }

    /// <summary>Returns whether a page of 2^<paramref name="pageLog2"/> bytes is available without allocating a slab.</summary>
    internal bool HasFree(int pageLog2)
    {
        lock (_lock)
            return _freePages[pageLog2 - SmallestPageLog2] > 0 || _freed.Count > 0;
    }

    /// <summary>Returns the page at <paramref name="address"/> to the pool.</summary>
    internal void Return(ulong address)
    {
        lock (_lock)
        {
            SlabPages pages = _pages[(int)(address >> SlabUnitsLog2)]!;
            int size = pages.PageLog2 - SmallestPageLog2;
            pages.Put((int)((address & UnitMask) >> (pages.PageLog2 - UnitLog2)));
            _rentedBytes -= 1L << pages.PageLog2;
            Memory.Take(-(1L << pages.PageLog2));
            _freePages[size]++;
            if (pages.Free == 1)
                Link(_withFree[size], pages);
            if (pages.Free < pages.Pages)
                return;
            if (_wholeFree[size] > 0)
                Drop(pages);
            else
                _wholeFree[size]++;
        }
    }

    private bool IsLow(int size) => _freePages[size] < (SlabBytes >> (size + SmallestPageLog2)) / 2;

    private SlabPages AddSlab(int pageLog2, byte[] data, bool isCommitted)
    {
        if (_slabCount == SlabsMost)
        {
            Memory.NoteExhausted();
            throw new InsufficientMemoryException($"The page pool has reached its limit of {SlabsMost:N0} slabs.");
        }

        if (_unusedNumbers.TryPop(out int number) is false)
        {
            number = _numbers++;
            if (number == _slabs.Length)
                GrowTables();
        }

        byte* start = (byte*)Unsafe.AsPointer(ref MemoryMarshal.GetArrayDataReference(data));
        int offset = (int)(-(nint)start & (CacheLineBytes - 1));
        var pages = new SlabPages(number, pageLog2, isCommitted);
        _pages[number] = pages;
        _slabs[number] = new Slab
        {
            Data = data,
            PageIds = new int[pages.Pages],
            Base = start + offset,
            BaseOffset = offset,
            PageLog2 = pageLog2,
        };
        _slabCount++;
        _slabsOfSize[pageLog2 - SmallestPageLog2]++;
        _freePages[pageLog2 - SmallestPageLog2] += pages.Pages;
        return pages;
    }

    private byte[] PrepareSlab(int size)
    {
        byte[]? freed;
        lock (_lock)
            freed = TakeFreed() ?? TakeReserved(size);

        // Parts of a freed slab might have been released to the OS.
        byte[] data = freed ?? MakeSlab();
        SystemPages.Back(data);
        return data;
    }

    /// <summary>Takes the most recently freed slab, so that surplus slabs age out.</summary>
    private byte[]? TakeFreed()
    {
        if (_freed.Count == 0)
            return null;
        byte[] data = _freed[^1].Data;
        _freed.RemoveAt(_freed.Count - 1);
        return data;
    }

    // Other threads can keep using the old table. An entry never changes while its pages are rented, and pages of a new slab are rented
    // under the lock, after the new table is published.
    private void GrowTables()
    {
        int length = (int)BitOperations.RoundUpToPowerOf2((uint)_slabs.Length + 1);
        Array.Resize(ref _pages, length);
        Slab[] slabs = new Slab[length];
        _slabs.CopyTo(slabs, 0);
        Volatile.Write(ref _slabs, slabs);
    }

    private void Drop(SlabPages pages)
    {
        Unlink(_withFree[pages.PageLog2 - SmallestPageLog2], pages);
        if (keepsFreed > TimeSpan.Zero)
            _freed.Add((_slabs[pages.Slab].Data!, time.GetTimestamp()));
        _pages[pages.Slab] = null;
        _slabs[pages.Slab] = default;
        _unusedNumbers.Push(pages.Slab);
        _slabCount--;
        _slabsOfSize[pages.PageLog2 - SmallestPageLog2]--;
        _freePages[pages.PageLog2 - SmallestPageLog2] -= pages.Pages;
    }

    private static void Link(List<SlabPages> list, SlabPages pages)
    {
        pages.ListIndex = list.Count;
        list.Add(pages);
    }

    private static void Unlink(List<SlabPages> list, SlabPages pages)
    {
        SlabPages last = list[^1];
        list[pages.ListIndex] = last;
        last.ListIndex = pages.ListIndex;
        list.RemoveAt(list.Count - 1);
        pages.ListIndex = -1;
    }
}
