using System.Runtime.CompilerServices;
using Grid.Storage.Pages;

namespace Grid.Storage.Records;

/// <summary>Emptying sparse pages, slot by slot.</summary>
internal sealed unsafe partial class RecordHeap
{
    // A free page or two per size class is not worth compacting.
    private const long FreeBytesIgnored = 128 * 1024;
    private const int CallsBeforeRetry = 256;

    private int _evacuating = None;
    private int _evacuatedSlots;
    private int _quietCalls;

    /// <summary>The size of the free slots and unusable page tails, in bytes.</summary>
    public long FreeBytes => PageBytes - UsedBytes;

    /// <summary>Returns whether free space exceeds 1/<paramref name="divisor"/> of used space.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsSparse(int divisor) => (FreeBytes - FreeBytesIgnored) * divisor > UsedBytes;

    /// <summary>Like <see cref="IsSparse"/>, but returns false for a number of calls after a failed attempt.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool NeedsCompaction(int divisor) => IsSparse(divisor) && --_quietCalls < 0;

    /// <summary>Postpones compaction for a number of writes.</summary>
    public void PostponeCompaction() => _quietCalls = CallsBeforeRetry;

    /// <summary>
    /// Finds the next record to move out of a sparse page, visiting at most <paramref name="slotsMax"/> slots. The caller must immediately
    /// copy the record to a slot from <see cref="Allocate"/> and free the old slot.
    /// </summary>
    /// <returns>False if no page is worth emptying or all visited slots were free.</returns>
    public bool NextToMove(ref int slotsMax, out ulong address)
    {
        address = 0;
        if (_evacuating < 0 && !ChoosePage())
        {
            // No size class has a page's worth of free slots, so avoid checking on every write.
            PostponeCompaction();
            slotsMax = 0;
            return false;
        }

        ref PageState p = ref _pages[_evacuating];
        uint units = (uint)SizeClasses.Units(p.Class);
        while (slotsMax > 0 && _evacuatedSlots < p.Bump)
        {
            slotsMax--;
            ulong candidate = p.Address + (ulong)((uint)_evacuatedSlots++ * units);
            if ((*(uint*)(pool.At(candidate) + Record.MetaOffset) & Record.LiveFlag) != 0)
            {
                address = candidate;
                return true;
            }
        }

        // A page is released with its last record. Any remaining record could not be moved, so start over.
        if (_evacuatedSlots == p.Bump)
            _evacuatedSlots = 0;
        return false;
    }

    // Chooses the size class with the most free bytes, among those whose other pages can absorb their sparsest page.
    private bool ChoosePage()
    {
        int best = None;
        long bestBytes = 0;
        for (int sizeClass = 0; sizeClass < _classes.Length; sizeClass++)
        {
            ref ClassState state = ref _classes[sizeClass];
            long freeBytes = (state.Slots - state.Used) * SizeClasses.Units(sizeClass);
            if (freeBytes <= bestBytes)
                continue;
            int page = None;
            for (int bin = 0; bin < Bins && page < 0; bin++)
                page = state.Heads[bin];
            if (page < 0)
                continue;
            ref PageState p = ref _pages[page];
            long freeElsewhere = state.Slots - state.Used - (p.Capacity - p.Used);
            if (p.Used <= freeElsewhere)
            {
                best = page;
                bestBytes = freeBytes;
            }
        }

        if (best < 0)
            return false;
        Unlink(best);
        _pages[best].Place = Evacuating;
        _evacuating = best;
        _evacuatedSlots = 0;
        return true;
    }
}
