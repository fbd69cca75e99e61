using System.Buffers;
using System.Runtime.CompilerServices;

namespace Grid.Storage.Index;

/// <summary>Allocates, fills and frees the pages of one index: its segments and their chains of overflow pages.</summary>
/// <remarks>A mutable struct, which saves each lookup a cache miss. Do not copy it.</remarks>
internal unsafe struct SegmentPages(PagePool pool)
{
    /// <summary>The number of rented pages.</summary>
    public int Count { get; private set; }

    /// <summary>Copies a page's slots, starting at a position, and returns their number.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public static int Collect(ulong* page, int from, Span<ulong> slots)
    {
        int count = 0;
        for (int at = from; at < Segment.Words; at++)
        {
            if (page[at] != 0)
                slots[count++] = page[at];
        }

        return count;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public readonly ulong* At(uint number) => (ulong*)pool.At((ulong)number << (Segment.PageLog2 - PagePool.UnitLog2));

    /// <summary>Builds a segment from sorted slots, and returns its directory entry.</summary>
    public ulong Compose(ReadOnlySpan<ulong> sorted, int depth)
    {
        uint number = Rent();
        ulong* page = At(number);
        int placed = Segment.Fill(page, sorted, depth);
        ulong entry = number | ((ulong)depth << 32);
        try
        {
            for (ReadOnlySpan<ulong> rest = sorted[placed..]; rest.Length > 0;)
            {
                entry |= HashIndex.OverflowFlag;
                int count = Math.Min(rest.Length, Segment.Words - 1);
                AddOverflowPage(page, Rent(), rest[..count]);
                rest = rest[count..];
            }
        }
        catch
        {
            FreeSegment(entry);
            throw;
        }

        return entry;
    }

    // New pages are prepended, so only the first page of a chain can have free slots.
    public readonly void AddOverflowPage(ulong* segment, uint number, ReadOnlySpan<ulong> slots)
    {
        ulong* page = At(number);
        Segment.SetHeader(page, slots.Length, Segment.Overflow(segment));
        slots.CopyTo(new Span<ulong>(page + 1, slots.Length));
        Segment.SetHeader(segment, Segment.Count(segment), number);
    }

    /// <summary>
    /// Returns a segment's slots in tag order, in <paramref name="room"/> or, if it has overflow pages, in a rented array.
    /// </summary>
    public readonly Span<ulong> Gather(ulong* page, Span<ulong> room, ref ulong[]? rented)
    {
        if (Segment.Overflow(page) == 0)
            return room[..Collect(page, 1, room)];
        int total = Segment.Count(page);
        for (ulong* p = page; Segment.Overflow(p) != 0; total += Segment.Count(p))
            p = At(Segment.Overflow(p));
        rented = ArrayPool<ulong>.Shared.Rent(total);
        Span<ulong> slots = rented.AsSpan(0, total);
        int count = Collect(page, 1, slots);
        for (ulong* p = page; Segment.Overflow(p) != 0;)
        {
            p = At(Segment.Overflow(p));
            new ReadOnlySpan<ulong>(p + 1, Segment.Count(p)).CopyTo(slots[count..]);
            count += Segment.Count(p);
        }

        slots.Sort();
        return slots;
    }

    public uint Rent()
    {
        uint number = (uint)(pool.Rent(Segment.PageLog2) >> (Segment.PageLog2 - PagePool.UnitLog2));
        Count++;
        return number;
    }

    public void Return(uint number)
    {
        Count--;
        pool.Return((ulong)number << (Segment.PageLog2 - PagePool.UnitLog2));
    }

    public void FreeSegment(ulong entry)
    {
        for (uint number = HashIndex.PageOf(entry); number != 0;)
        {
            uint next = Segment.Overflow(At(number));
            Return(number);
            number = next;
        }
    }
}
