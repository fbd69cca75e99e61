using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Grid.Storage.Pages;

/// <summary>
/// Asks the OS to commit and release the memory of slabs. On Linux it requests 2 MiB transparent huge pages, which reduce TLB misses on
/// random lookups. The requests are hints, and failures are ignored.
/// </summary>
internal static unsafe partial class HugePages
{
    public const int PageBytes = 2 << 20;

    private const int AdviseDontNeed = 4;
    private const int AdviseHugePage = 14;
    private const int AdviseNoHugePage = 15;
    private const int AdviseCollapse = 25;
    private const int SmallPageBytes = 4096;

    /// <summary>Requests huge pages for a pinned array and commits it by touching each page.</summary>
    public static void Back(byte[] pinned)
    {
        (nint first, nint end) = WholePages(StartOf(pinned), pinned.Length);

        // A huge page must lie entirely within the advised range, and the array is not aligned.
        Advise(first & -PageBytes, (end + PageBytes - 1) & -PageBytes, AdviseHugePage);
        for (nint page = first; page < end; page += SmallPageBytes)
            *(byte*)page = 0;
    }

    /// <summary>Moves the start of a pinned array, which is in use, to huge pages. Requires Linux 6.1. Can take milliseconds.</summary>
    public static void Collapse(byte[] pinned, int length)
    {
        nint start = StartOf(pinned);

        // One at a time, because the system call stops at the first page that it cannot move.
        for (nint page = start & -PageBytes; page < start + length; page += PageBytes)
            Advise(page, page + PageBytes, AdviseCollapse);
        GC.KeepAlive(pinned);
    }

    /// <summary>
    /// Enables or disables huge pages for a pinned array. Disable them after releasing part of it, or the OS recommits that part.
    /// </summary>
    public static void Allow(byte[] pinned, bool allowed)
    {
        (nint first, nint end) = WholePages(StartOf(pinned), pinned.Length);
        Advise(first, end, allowed ? AdviseHugePage : AdviseNoHugePage);
    }

    /// <summary>Releases the physical memory of a pinned array and discards its contents.</summary>
    public static void Release(byte[] pinned)
    {
        Release(StartOf(pinned), pinned.Length);

        // The GC must not reuse the memory before the release completes.
        GC.KeepAlive(pinned);
    }

    /// <summary>Releases the physical memory of part of a pinned array that is still in use.</summary>
    public static void Release(nint start, long length)
    {
        (nint first, nint end) = WholePages(start, length);
        Advise(first, end, AdviseDontNeed);
    }

    private static nint StartOf(byte[] pinned) => (nint)Unsafe.AsPointer(ref MemoryMarshal.GetArrayDataReference(pinned));

    private static (nint First, nint End) WholePages(nint start, long length) =>
        ((start + SmallPageBytes - 1) & -SmallPageBytes, (start + (nint)length) & -SmallPageBytes);

    private static void Advise(nint first, nint end, int advice)
    {
        if (OperatingSystem.IsLinux() && first < end)
            _ = Request(first, (nuint)(end - first), advice);
    }

    // https://man7.org/linux/man-pages/man2/madvise.2.html
    [LibraryImport("libc", EntryPoint = "madvise")]
    private static partial int Request(nint address, nuint length, int advice);
}
