using System.Buffers;
using System.Runtime.CompilerServices;
using Grid.Storage.Records;

namespace Grid.Storage.Index;

/// <summary>Splitting, merging, and the directory.</summary>
internal sealed unsafe partial class HashIndex
{
    // A segment with at most MergeBelow entries tries to merge with its sibling. The result must leave space to grow.
    private const int MergeBelow = 132;
    private const int MergedMost = 264;

    // An empty segment is split in advance only if it is expected to receive clearly more entries than it can hold.
    private const int SplitAheadAbove = Segment.EntriesMax * 9 / 8;

    private int _dismantled;

    /// <summary>Inserts an entry into a segment that is empty or full.</summary>
    private void GrowAndInsert(ulong hash, ulong address, in SlotPlace place)
    {
        try
        {
            if (Segment.Count(place.Page) == 0)
                InsertIntoEmpty(hash, address, place.Entry);
            else
                SplitAndInsert(hash, address);
        }
        catch
        {
            // No page was available. The index does not reference the record, so it must be freed here.
            _heap.Free(address);
            throw;
        }
    }

    /// <summary>
    /// Builds the index in bulk when entries arrive in hash order, as those of a snapshot do, by splitting a segment to its final depth
    /// while it is still empty.
    /// </summary>
    /// <remarks>
    /// Otherwise, a segment that covers too many hashes receives entries that all have the same few home positions. Each insert then probes
    /// the whole run, and each split moves it. In hash order, all entries so far lie below <paramref name="hash"/>, which gives their density.
    /// In any other order the estimate is meaningless, so the depth never exceeds one that full segments have already required.
    /// </remarks>
    private void InsertIntoEmpty(ulong hash, ulong address, ulong entry)
    {
        while (DepthOf(entry) < _depth && !HasOverflow(entry) && (double)Count / hash * (ulong.MaxValue >> DepthOf(entry)) > SplitAheadAbove)
        {
            Split(hash, entry);
            entry = _directory[DirectoryIndex(hash, _depth)];
        }

        int depth = DepthOf(entry);
        TryInsert(hash, address, new SlotPlace(_pages.At(PageOf(entry)), Segment.Home(Segment.Tag(hash, depth), depth), entry));
    }

    private void SplitAndInsert(ulong hash, ulong address)
    {
        while (true)
        {
            ulong entry = _directory[DirectoryIndex(hash, _depth)];
            int depth = DepthOf(entry);
            if (depth >= DepthLimit)
            {
                AddToOverflow(hash, address, entry);
                return;
            }

            Split(hash, entry);
            entry = _directory[DirectoryIndex(hash, _depth)];
            depth = DepthOf(entry);
            ulong* page = _pages.At(PageOf(entry));
            uint tag = Segment.Tag(hash, depth);
            int at = Segment.Home(tag, depth);
            while (at < Segment.Words && page[at] != 0 && Segment.TagOf(page[at]) <= tag)
                at++;
            if (!HasOverflow(entry) && TryInsert(hash, address, new SlotPlace(page, at, entry)))
                return;
        }
    }

    [SkipLocalsInit]
    private void Split(ulong hash, ulong entry)
    {
        int depth = DepthOf(entry);
        if (depth == _depth)
            DoubleDirectory();

        Span<ulong> room = stackalloc ulong[Segment.Words];
        ulong[]? rented = null;
        Span<ulong> slots = _pages.Gather(_pages.At(PageOf(entry)), room, ref rented);
        // At every depth, the tag contains the bit that decides the split.
        uint bit = 1u << (Segment.TagBits - 1 - (depth & 7));
        int left = 0;
        while (left < slots.Length && (Segment.TagOf(slots[left]) & bit) == 0)
            left++;
        ulong leftEntry = ComposeAt(slots[..left], depth, depth + 1);
        ulong rightEntry;
        try
        {
            rightEntry = ComposeAt(slots[left..], depth, depth + 1);
        }
        catch
        {
            _pages.FreeSegment(leftEntry);
            throw;
        }

        if (rented is not null)
            ArrayPool<ulong>.Shared.Return(rented);

        int span = 1 << (_depth - depth);
        int first = DirectoryIndex(hash, _depth) & -span;
        _stripes.Enter(PageOf(entry));
        _directory.AsSpan(first, span / 2).Fill(leftEntry);
        _directory.AsSpan(first + (span / 2), span / 2).Fill(rightEntry);
        _stripes.Exit(PageOf(entry));
        _pages.FreeSegment(entry);
        _segmentsAtDepth[depth]--;
        _segmentsAtDepth[depth + 1] += 2;
    }

    /// <summary>Merges if a page is available. A delete must succeed under memory pressure, so otherwise a later delete retries.</summary>
    private void TryMergeWithSibling(ulong hash)
    {
        if (_pool.Memory.IsExhausted && !_pool.HasFree(Segment.PageLog2))
            return;
        try
        {
            MergeWithSibling(hash);
        }
        catch (OutOfMemoryException)
        {
            // The pool has already recorded that memory is exhausted.
        }
    }

    [SkipLocalsInit]
    private void MergeWithSibling(ulong hash)
    {
        ulong entry = _directory[DirectoryIndex(hash, _depth)];
        int depth = DepthOf(entry);
        int span = 1 << (_depth - depth);
        int first = DirectoryIndex(hash, _depth) & -span;
        ulong sibling = _directory[first ^ span];
        if (DepthOf(sibling) != depth || HasOverflow(sibling))
            return;
        ulong* page = _pages.At(PageOf(entry));
        ulong* siblingPage = _pages.At(PageOf(sibling));
        if (Segment.Count(page) + Segment.Count(siblingPage) > MergedMost)
            return;

        Span<ulong> slots = stackalloc ulong[Segment.Words];
        bool isLeft = (first & span) == 0;
        int count = SegmentPages.Collect(isLeft ? page : siblingPage, 1, slots);
        count += SegmentPages.Collect(isLeft ? siblingPage : page, 1, slots[count..]);
        ulong merged = ComposeAt(slots[..count], depth, depth - 1);

        // Enter both stripes, but only once if they are the same.
        bool two = PageOf(entry) % SequenceStripes.Count != PageOf(sibling) % SequenceStripes.Count;
        _stripes.Enter(PageOf(entry));
        if (two)
            _stripes.Enter(PageOf(sibling));
        _directory.AsSpan(Math.Min(first, first ^ span), 2 * span).Fill(merged);
        if (two)
            _stripes.Exit(PageOf(sibling));
        _stripes.Exit(PageOf(entry));
        _pages.FreeSegment(entry);
        _pages.FreeSegment(sibling);
        _segmentsAtDepth[depth] -= 2;
        _segmentsAtDepth[depth - 1]++;
        // Keep one spare level, so that a segment at the threshold does not repeatedly double and halve the directory.
        if (_depth >= 2 && _segmentsAtDepth[_depth] == 0 && _segmentsAtDepth[_depth - 1] == 0)
            HalveDirectory();
    }

    private void DoubleDirectory()
    {
        ulong[] larger = GC.AllocateUninitializedArray<ulong>(_directory.Length * 2);
        for (int i = 0; i < _directory.Length; i++)
        {
            larger[2 * i] = _directory[i];
            larger[(2 * i) + 1] = _directory[i];
        }

        Volatile.Write(ref _directory, larger);
        _depth++;
    }

    private void HalveDirectory()
    {
        ulong[] smaller = GC.AllocateUninitializedArray<ulong>(_directory.Length / 2);
        for (int i = 0; i < smaller.Length; i++)
            smaller[i] = _directory[2 * i];
        Volatile.Write(ref _directory, smaller);
        _depth--;
    }

    /// <summary>Builds a segment at <paramref name="newDepth"/> from the sorted slots of one at <paramref name="oldDepth"/>.</summary>
    private ulong ComposeAt(Span<ulong> slots, int oldDepth, int newDepth)
    {
        if (oldDepth >> 3 != newDepth >> 3)
        {
            Retag(slots, newDepth);
            slots.Sort();
        }

        return _pages.Compose(slots, newDepth);
    }

    // Recomputes the tags from the keys, because the new depth uses a different range of hash bits.
    private void Retag(Span<ulong> slots, int depth)
    {
        const int Ahead = 8;
        for (int i = 0; i < slots.Length; i++)
        {
            if (i + Ahead < slots.Length)
                _heap.Prefetch(slots[i + Ahead] & Segment.AddressMask);
            ulong address = slots[i] & Segment.AddressMask;
            ulong hash = KeyHash.Compute(new Record(ref _heap.At(address)).Key);
            slots[i] = Segment.Slot(Segment.Tag(hash, depth), address);
        }
    }
}
