using System.Numerics;
using System.Runtime.CompilerServices;
using Grid.Storage.Records;

namespace Grid.Storage.Index;

/// <summary>
/// Maps a key's hash to its record, using extendible hashing on the high bits. A directory of 2^depth entries points to the segments. A
/// full segment splits and a sparse one merges with its sibling, so resizing touches one segment at a time.
/// </summary>
/// <remarks>
/// <para>
/// A directory entry: page number of the segment (bits 0-31), its depth (32-37), whether it has overflow pages (38).
/// </para>
/// <para>
/// There is one writer. <see cref="SequenceStripes"/> protects concurrent readers: every change to a segment, or to a record that it
/// references, happens between Enter and Exit on the segment's stripe.
/// </para>
/// </remarks>
internal sealed unsafe partial class HashIndex
{
    public const ulong OverflowFlag = 1UL << 38;

    private const int FreeDepth = 16;
    private const int DepthMost = 40;

    private readonly PagePool _pool;
    private readonly RecordHeap _heap;
    private readonly SequenceStripes _stripes;
    private readonly int[] _segmentsAtDepth = new int[DepthMost + 1];
    private SegmentPages _pages;
    private ulong[] _directory;
    private int _depth;

    public HashIndex(PagePool pool, RecordHeap heap, SequenceStripes stripes)
    {
        _pool = pool;
        _heap = heap;
        _stripes = stripes;
        _pages = new SegmentPages(pool);
        _directory = [_pages.Compose([], 0)];
        _segmentsAtDepth[0] = 1;
    }

    /// <summary>The number of entries.</summary>
    public long Count { get; private set; }

    /// <summary>The size of the segments and the directory, in bytes.</summary>
    public long MemoryBytes => ((long)Pages << Segment.PageLog2) + ((long)_directory.Length * sizeof(ulong));

    /// <summary>The number of segment pages.</summary>
    public int Pages => _pages.Count;

    /// <summary>The directory, for readers on other threads.</summary>
    public ulong[] Directory => Volatile.Read(ref _directory);

    /// <summary>Number of top bits of the hash by which the directory is indexed.</summary>
    public int Depth => _depth;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static int DirectoryIndex(ulong hash, int depth) => (int)((hash >> 1) >> (63 - depth));

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static int DepthOf(ulong entry) => (int)(entry >> 32) & 63;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static uint PageOf(ulong entry) => (uint)entry;

    public static bool HasOverflow(ulong entry) => (entry & OverflowFlag) != 0;

    /// <summary>Prefetches the slot for a hash. Only the directory is read.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void PrefetchSlot(ulong hash)
    {
        ulong entry = _directory[DirectoryIndex(hash, _depth)];
        int depth = DepthOf(entry);
        CacheHints.Prefetch(_pages.At(PageOf(entry)) + Segment.Home(Segment.Tag(hash, depth), depth), lines: 2);
    }

    /// <summary>Prefetches the record for a hash, if a matching slot is near its home position.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void PrefetchRecord(ulong hash)
    {
        ulong entry = _directory[DirectoryIndex(hash, _depth)];
        int depth = DepthOf(entry);
        ulong* page = _pages.At(PageOf(entry));
        uint tag = Segment.Tag(hash, depth);
        for (int at = Segment.Seek(page, tag, depth); at < Segment.Words && page[at] != 0 && Segment.TagOf(page[at]) <= tag; at++)
        {
            if (Segment.TagOf(page[at]) == tag)
                _heap.Prefetch(page[at] & Segment.AddressMask);
        }
    }

    /// <summary>Returns the address of the record with this key, or 0.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ulong Find(ReadOnlySpan<byte> key, ulong hash) => Find(key, hash, out _);

    /// <summary>Returns the address of the record with this key, or 0, and the directory entry of its segment.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ulong Find(ReadOnlySpan<byte> key, ulong hash, out ulong entry)
    {
        entry = _directory[DirectoryIndex(hash, _depth)];
        int depth = DepthOf(entry);
        ulong* page = _pages.At(PageOf(entry));
        uint tag = Segment.Tag(hash, depth);
        for (int at = Segment.Seek(page, tag, depth); at < Segment.Words; at++)
        {
            ulong slot = page[at];
            uint found = Segment.TagOf(slot);
            if (found == tag && slot != 0)
            {
                if (KeyEquals(slot & Segment.AddressMask, key))
                    return slot & Segment.AddressMask;
            }
            else if (found > tag || slot == 0)
            {
                break;
            }
        }

        return HasOverflow(entry) && FindInOverflow(key, tag, page, out SlotPlace place) ? place.Address : 0;
    }

    /// <summary>Finds the slot of a key, or its insertion point.</summary>
    [SkipLocalsInit]
    public bool Locate(ReadOnlySpan<byte> key, ulong hash, out SlotPlace place)
    {
        ulong entry = _directory[DirectoryIndex(hash, _depth)];
        int depth = DepthOf(entry);
        ulong* page = _pages.At(PageOf(entry));
        uint tag = Segment.Tag(hash, depth);
        int at = Segment.Seek(page, tag, depth);
        for (; at < Segment.Words; at++)
        {
            ulong slot = page[at];
            uint found = Segment.TagOf(slot);
            if (slot == 0 || found > tag)
                break;
            if (found == tag && KeyEquals(slot & Segment.AddressMask, key))
            {
                place = new SlotPlace(page, at, entry);
                return true;
            }
        }

        if (HasOverflow(entry) && FindInOverflow(key, tag, page, out place))
        {
            place.Entry = entry;
            return true;
        }

        place = new SlotPlace(page, at, entry);
        return false;
    }

    /// <summary>Finds the slot that references the record at <paramref name="address"/>.</summary>
    /// <exception cref="InvalidOperationException">No such slot exists, which means that the index is corrupt.</exception>
    public SlotPlace LocateAddress(ulong hash, ulong address)
    {
        ulong entry = _directory[DirectoryIndex(hash, _depth)];
        int depth = DepthOf(entry);
        ulong* page = _pages.At(PageOf(entry));
        ulong slot = Segment.Slot(Segment.Tag(hash, depth), address);
        for (int at = Segment.Home(Segment.TagOf(slot), depth); at < Segment.Words && page[at] != 0; at++)
        {
            if (page[at] == slot)
                return new SlotPlace(page, at, entry);
        }

        for (uint next = Segment.Overflow(page); next != 0; next = Segment.Overflow(page))
        {
            page = _pages.At(next);
            int at = new ReadOnlySpan<ulong>(page + 1, Segment.Count(page)).IndexOf(slot);
            if (at >= 0)
                return new SlotPlace(page, at + 1, entry) { InOverflow = true };
        }

        throw new InvalidOperationException($"The index has no entry for the record at {address:x} with hash {hash:x16}.");
    }

    /// <summary>
    /// Returns the slots of the segment that covers <paramref name="from"/> in tag order, omitting those with a smaller tag.
    /// </summary>
    /// <param name="from">A hash.</param>
    /// <param name="room">A buffer for one segment, used unless the segment has overflow pages.</param>
    /// <param name="rented">Receives a pooled array if the segment has overflow pages.</param>
    /// <param name="end">The first hash beyond the segment; 0 if it is the last one.</param>
    public Span<ulong> SlotsFrom(ulong from, Span<ulong> room, ref ulong[]? rented, out ulong end)
    {
        ulong entry = _directory[DirectoryIndex(from, _depth)];
        int depth = DepthOf(entry);
        end = depth == 0 ? 0 : ((from >> (64 - depth)) + 1) << (64 - depth);
        ulong* page = _pages.At(PageOf(entry));
        uint tag = Segment.Tag(from, depth);
        if (HasOverflow(entry))
        {
            Span<ulong> all = _pages.Gather(page, room, ref rented);
            int first = 0;
            while (first < all.Length && Segment.TagOf(all[first]) < tag)
                first++;
            return all[first..];
        }

        int at = Segment.Home(tag, depth);
        while (at < Segment.Words && page[at] != 0 && Segment.TagOf(page[at]) < tag)
            at++;
        return room[..SegmentPages.Collect(page, at, room)];
    }

    /// <summary>Inserts an entry at the <paramref name="place"/> that an unsuccessful <see cref="Locate"/> returned.</summary>
    public void Insert(ulong hash, ulong address, in SlotPlace place)
    {
        if (Segment.Count(place.Page) == 0 || !TryInsert(hash, address, place))
            GrowAndInsert(hash, address, place);
        Count++;
    }

    /// <summary>
    /// Finds the empty slot for a hash whose tag is greater than all others in its run, as most are in hash order. No key has that hash.
    /// </summary>
    /// <returns>False if there is no such slot, or if the segment might have to split.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryLocateEnd(ulong hash, out SlotPlace place)
    {
        ulong entry = _directory[DirectoryIndex(hash, _depth)];
        int depth = DepthOf(entry);
        ulong* page = _pages.At(PageOf(entry));
        uint tag = Segment.Tag(hash, depth);
        int at = Segment.Home(tag, depth);
        while (at < Segment.Words && page[at] != 0 && Segment.TagOf(page[at]) < tag)
            at++;
        place = new SlotPlace(page, at, entry);
        return at < Segment.Words && page[at] == 0 && !HasOverflow(entry) && Segment.Count(page) is > 0 and < Segment.EntriesMax;
    }

    /// <summary>Inserts an entry at the <paramref name="place"/> that <see cref="TryLocateEnd"/> returned.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void InsertAtEnd(ulong hash, ulong address, in SlotPlace place)
    {
        Enter(place);
        place.Page[place.At] = Segment.Slot(Segment.Tag(hash, DepthOf(place.Entry)), address);
        place.Page[0]++;
        Exit(place);
        Count++;
    }

    /// <summary>Points a slot to another record.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void Replace(in SlotPlace place, ulong address) =>
        place.Page[place.At] = (place.Page[place.At] & ~Segment.AddressMask) | address;

    /// <summary>Starts a change of the segment or of a record that it references.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Enter(in SlotPlace place) => Enter(place.Entry);

    /// <summary>Starts a change of a record that the segment references.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Enter(ulong entry) => _stripes.Enter(PageOf(entry));

    /// <summary>Ends the change.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Exit(in SlotPlace place) => Exit(place.Entry);

    /// <summary>Ends the change.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Exit(ulong entry) => _stripes.Exit(PageOf(entry));

    /// <summary>Removes an entry.</summary>
    public void Remove(ulong hash, in SlotPlace place)
    {
        Count--;
        int depth = DepthOf(place.Entry);
        Enter(place);
        if (place.InOverflow)
            RemoveFromOverflow(hash, place);
        else
            Segment.Remove(place.Page, place.At, depth);
        Exit(place);
        if (depth > 0 && !HasOverflow(place.Entry) && Segment.Count(place.Page) <= MergeBelow)
            TryMergeWithSibling(hash);
    }

    /// <summary>Returns up to <paramref name="pagesMax"/> pages to the pool. The index is unusable afterward.</summary>
    /// <returns>The number of pages returned.</returns>
    public int Dismantle(int pagesMax)
    {
        int released = 0;
        while (Pages > 0 && released < pagesMax)
        {
            ulong entry = _directory[_dismantled];
            int before = Pages;
            _pages.FreeSegment(entry);
            released += before - Pages;
            _dismantled += 1 << (_depth - DepthOf(entry));
        }

        if (Pages == 0)
            _directory = [];
        return released;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool TryInsert(ulong hash, ulong address, in SlotPlace place)
    {
        ulong* page = place.Page;
        if (Segment.Count(page) >= Segment.EntriesMax)
            return false;
        int gap = Segment.FindGap(page, place.At);
        if (gap == Segment.Words)
            return false;
        Enter(place);
        for (int at = gap; at > place.At; at--)
            page[at] = page[at - 1];
        page[place.At] = Segment.Slot(Segment.Tag(hash, DepthOf(place.Entry)), address);
        page[0]++;
        Exit(place);
        return true;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool KeyEquals(ulong address, ReadOnlySpan<byte> key) =>
        (address & RecordHeap.LargeBit) == 0
            ? Record.SmallKeyEquals(_pool.At(address), key)
            : LargeKeyEquals(address, key);

    [MethodImpl(MethodImplOptions.NoInlining)]
    private bool LargeKeyEquals(ulong address, ReadOnlySpan<byte> key) =>
        new Record(ref _heap.At(address)).Key.SequenceEqual(key);

    private int DepthLimit => Math.Clamp(BitOperations.Log2((ulong)Count | 1) - 4, FreeDepth, DepthMost);
}
