using Grid.Storage.Pages;

namespace Grid.Storage;

/// <content>Maintains the physical memory of slabs that are in use.</content>
public sealed unsafe partial class PagePool
{
    /// <summary>Pages are released only if they make up at least 1/IdlePart of a slab.</summary>
    private const int IdlePart = 4;

    /// <summary>The number of slabs' worth of free pages of each size that is kept ready for writers.</summary>
    private const int ReadySlabs = 2;

    /// <summary>
    /// Returns to the OS the pages that have been free since the previous call. After a mass deletion, the remaining entries keep nearly
    /// every slab alive, so whole slabs cannot be freed. Call this about every ten seconds from a background thread.
    /// </summary>
    /// <returns>The number of bytes released.</returns>
    public long GiveBackIdle()
    {
        long bytes = 0;
        for (int number = 1; number < Volatile.Read(ref _numbers); number++)
        {
            // Lock for each slab, so that an allocation waits for at most one.
            lock (_lock)
            {
                if (_pages[number] is { } pages)
                    bytes += GiveBackIdle(pages);
            }
        }

        return bytes;
    }

    /// <summary>
    /// Moves the used parts of slabs that were not prepared to huge pages. These are the first slabs of each page size, which hold the
    /// whole index of most silos. Call this about once a second from a background thread.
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
                if (_pages[number] is not { IsThinned: false } pages || pages.TouchedBytes - pages.HugeBytes < HugePages.PageBytes / 2)
                    continue;
                bytes += pages.TouchedBytes - pages.HugeBytes;
                used = (_slabs[number].Data!, pages.HugeBytes = pages.TouchedBytes);
            }

            SystemPages.Collapse(used.Data, used.Length);
        }

        return bytes;
    }

    private long GiveBackIdle(SlabPages pages)
    {
        Slab slab = _slabs[pages.Slab];
        ReadOnlySpan<ushort> idle = pages.TakeIdle();
        int more = idle.Length - pages.UnusedPages;
        if (more * IdlePart < pages.Pages || _freePages[pages.PageLog2 - SmallestPageLog2] <= ReadySlabs * pages.Pages)
        {
            if (pages.IsThinned && pages.Free * IdlePart < pages.Pages)
            {
                pages.IsThinned = false;
                SystemPages.Allow(slab.Data!, allowed: true);
            }

            return 0;
        }

        if (!pages.IsThinned)
        {
            pages.IsThinned = true;
            SystemPages.Allow(slab.Data!, allowed: false);
        }

        // OS pages are not aligned with pool pages, so adjacent pages are released together.
        ushort[] inOrder = idle.ToArray();
        Array.Sort(inOrder);
        for (int i = 0; i < inOrder.Length;)
        {
            int first = i++;
            while (i < inOrder.Length && inOrder[i] == inOrder[i - 1] + 1)
                i++;
            SystemPages.Release((nint)slab.Base + (inOrder[first] << pages.PageLog2), (long)(i - first) << pages.PageLog2);
        }

        pages.UnusedPages = idle.Length;
        return (long)more << pages.PageLog2;
    }
}
