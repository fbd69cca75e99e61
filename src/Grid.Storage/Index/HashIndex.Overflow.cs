namespace Grid.Storage.Index;

/// <summary>The unordered overflow pages of a segment that is full and cannot be split.</summary>
internal sealed unsafe partial class HashIndex
{
    private bool FindInOverflow(ReadOnlySpan<byte> key, uint tag, ulong* page, out SlotPlace place)
    {
        while (Segment.Overflow(page) != 0)
        {
            page = _pages.At(Segment.Overflow(page));
            int count = Segment.Count(page);
            for (int at = 1; at <= count; at++)
            {
                if (Segment.TagOf(page[at]) == tag && KeyEquals(page[at] & Segment.AddressMask, key))
                {
                    place = new SlotPlace(page, at, 0) { InOverflow = true };
                    return true;
                }
            }
        }

        place = default;
        return false;
    }

    private void AddToOverflow(ulong hash, ulong address, ulong entry)
    {
        int depth = DepthOf(entry);
        ulong slot = Segment.Slot(Segment.Tag(hash, depth), address);
        ulong* segment = _pages.At(PageOf(entry));
        uint first = Segment.Overflow(segment);
        bool hasCapacity = first != 0 && Segment.Count(_pages.At(first)) < Segment.Words - 1;
        // Rent before entering the stripe, so that a failed allocation cannot leave the stripe locked.
        uint added = hasCapacity ? 0 : _pages.Rent();
        _stripes.Enter(PageOf(entry));
        if (hasCapacity)
        {
            ulong* page = _pages.At(first);
            page[Segment.Count(page) + 1] = slot;
            page[0]++;
        }
        else
        {
            _pages.AddOverflowPage(segment, added, [slot]);
            SetOverflowFlag(hash, entry, entry | OverflowFlag);
        }

        _stripes.Exit(PageOf(entry));
    }

    // The gap is filled from the first page, the only one that is not full.
    private void RemoveFromOverflow(ulong hash, in SlotPlace place)
    {
        ulong* segment = _pages.At(PageOf(place.Entry));
        uint first = Segment.Overflow(segment);
        ulong* page = _pages.At(first);
        int last = Segment.Count(page);
        place.Page[place.At] = page[last];
        page[0]--;
        if (last > 1)
            return;
        Segment.SetHeader(segment, Segment.Count(segment), Segment.Overflow(page));
        _pages.Return(first);
        if (Segment.Overflow(segment) == 0)
            SetOverflowFlag(hash, place.Entry, place.Entry & ~OverflowFlag);
    }

    private void SetOverflowFlag(ulong hash, ulong entry, ulong replacement)
    {
        int span = 1 << (_depth - DepthOf(entry));
        int first = DirectoryIndex(hash, _depth) & -span;
        _directory.AsSpan(first, span).Fill(replacement);
    }
}
