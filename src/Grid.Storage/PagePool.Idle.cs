using Grid.Storage.Pages;

namespace Grid.Storage;

/// <content>Maintains the physical memory of slabs that are in use.</content>
public sealed unsafe partial class PagePool
{
    /// <summary>Releasing pages splits huge pages, so idle pages must make up at least 1/IdlePart of a slab's physical memory.</summary>
    private const int IdlePart = 4;

    /// <summary>Less idle memory in a slab is not worth releasing, and less growth is not worth keeping pages ready for.</summary>
    private const int NegligibleBytes = 256 << 10;

    /// <summary>The number of slabs' worth of free pages that is kept ready for writers while the use of their size grows.</summary>
    private const int ReadySlabs = 2;

    /// <summary>The rented bytes of each page size at the previous call of <see cref="GiveBackIdle()"/>.</summary>
    private readonly long[] _rentedBefore = new long[LargestPageLog2 - SmallestPageLog2 + 1];

    /// <summary>
    /// Returns to the OS the pages that have been free since the previous call. After a mass deletion, the remaining entries keep nearly
    /// every slab alive, so whole slabs cannot be freed. Call this about every ten seconds from a background thread.
    /// </summary>
    /// <returns>The number of bytes released.</returns>
    public long GiveBackIdle()
    {
        Span<bool> keepsReady = stackalloc bool[_rentedBefore.Length];
        FindSizesToKeepReady(keepsReady);
        long bytes = 0;
        for (int number = 1; number < Volatile.Read(ref _numbers); number++)
        {
            // Lock for each slab, so that an allocation waits for at most one.
            lock (_lock)
            {
                if (_pages[number] is not { } pages)
                    continue;
                int idle = pages.TakeIdleCount();
                if (!keepsReady[pages.PageLog2 - SmallestPageLog2])
                    bytes += Release(pages, idle);
            }
        }

        return bytes;
    }

    /// <summary>
    /// Moves the used parts of slabs to huge pages, if they were not prepared or were released since. The first slabs of each page size are
    /// not prepared, and hold the whole index of most silos. Call this about once a second from a background thread.
    /// </summary>
    /// <returns>The number of bytes for which huge pages were requested.</returns>
    internal long UseHugePages()
    {
        long bytes = 0;
        for (int number = 1; number < Volatile.Read(ref _numbers); number++)
        {
            (byte[] Data, int Length) used;
            lock (_lock)
            {
                if (_pages[number] is not { IsDense: true } pages || pages.TouchedBytes - pages.HugeBytes < HugePages.PageBytes / 2)
                    continue;
                bytes += pages.TouchedBytes - pages.HugeBytes;
                used = (_slabs[number].Data!, pages.HugeBytes = pages.TouchedBytes);
            }

            SystemPages.Allow(used.Data, allowed: true, used.Length);
            SystemPages.Collapse(used.Data, used.Length);
        }

        return bytes;
    }

    private void FindSizesToKeepReady(Span<bool> keepsReady)
    {
        lock (_lock)
        {
            for (int size = 0; size < keepsReady.Length; size++)
            {
                long freeBytes = (long)_freePages[size] << (size + SmallestPageLog2);
                long rentedBytes = ((long)_slabsOfSize[size] * SlabBytes) - freeBytes;
                keepsReady[size] = rentedBytes - _rentedBefore[size] >= NegligibleBytes && freeBytes <= ReadySlabs * SlabBytes;
                _rentedBefore[size] = rentedBytes;
            }
        }
    }

    private long Release(SlabPages pages, int idle)
    {
        int committedIdle = idle - pages.UnusedPages;
        long bytes = (long)committedIdle << pages.PageLog2;
        if (bytes < NegligibleBytes || committedIdle * IdlePart < pages.Pages - pages.UnusedPages)
            return 0;
        Slab slab = _slabs[pages.Slab];
        SystemPages.Allow(slab.Data!, allowed: false);

        // OS pages are not aligned with pool pages, so adjacent pages are released together.
        ReadOnlySpan<ushort> descending = pages.MarkUnused(idle);
        for (int i = 0; i < descending.Length;)
        {
            int first = i++;
            while (i < descending.Length && descending[i] == descending[i - 1] - 1)
                i++;
            SystemPages.Release((nint)slab.Base + (descending[i - 1] << pages.PageLog2), (long)(i - first) << pages.PageLog2);
        }

        return bytes;
    }
}
