using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Grid.Storage.Pages;

/// <summary>
/// Asks the OS to commit and release the memory of slabs. On Linux it requests 2 MiB transparent huge pages, which reduce TLB misses on
/// random lookups. The requests are hints, and failures are ignored.
/// </summary>
/// <param name="systemPageBytes">The size of the OS's ordinary pages. The OS extends every range to whole pages of this size.</param>
/// <param name="advise">Gives the OS an advice for an address and a length.</param>
internal sealed unsafe partial class HugePages(int systemPageBytes, Action<nint, nint, PageAdvice> advise)
{
    public const int PageBytes = 2 << 20;

    private const string ModeFile = "/sys/kernel/mm/transparent_hugepage/enabled";

    public static HugePages OfSystem { get; } = CreateForSystem();

    /// <summary>
    /// Whether huge pages have <see cref="PageBytes"/>. A huge page replaces one page of 8-byte table entries, so with 16 or 64 KiB pages
    /// it has 32 or 512 MiB, which is more than a slab.
    /// </summary>
    private bool AreUsable => (long)systemPageBytes / sizeof(long) * systemPageBytes == PageBytes;

    /// <summary>Returns an instance that commits and releases memory, but never requests huge pages.</summary>
    public HugePages WithOrdinaryPages() => new(systemPageBytes, (address, length, advice) =>
    {
        if (advice is not (PageAdvice.HugePage or PageAdvice.Collapse))
            advise(address, length, advice);
    });

    /// <summary>Returns <see cref="WithOrdinaryPages"/> if an administrator has disabled huge pages, and otherwise this instance.</summary>
    /// <remarks>Linux would collapse pages in spite of that setting.</remarks>
    public HugePages WithModeFrom(string modeFile)
    {
        try
        {
            return File.ReadAllText(modeFile).Contains("[never]", StringComparison.Ordinal) ? WithOrdinaryPages() : this;
        }
        catch (Exception unknown) when (unknown is IOException or UnauthorizedAccessException)
        {
            return this;
        }
    }

    /// <summary>Requests huge pages for a pinned array and commits it by touching each page.</summary>
    public void Back(byte[] pinned)
    {
        (nint first, nint end) = WholePages(StartOf(pinned), pinned.Length);

        // A huge page must lie entirely within the advised range, and the array is not aligned.
        if (AreUsable)
            Advise(first & -PageBytes, (end + PageBytes - 1) & -PageBytes, PageAdvice.HugePage);
        for (nint page = first; page < end; page += systemPageBytes)
            *(byte*)page = 0;
        GC.KeepAlive(pinned);
    }

    /// <summary>Moves the start of a pinned array, which is in use, to huge pages. Requires Linux 6.1. Can take milliseconds.</summary>
    public void Collapse(byte[] pinned, int length)
    {
        nint start = StartOf(pinned);

        // One at a time, because the system call stops at the first page that it cannot move.
        for (nint page = start & -PageBytes; AreUsable && page < start + length; page += PageBytes)
            Advise(page, page + PageBytes, PageAdvice.Collapse);
        GC.KeepAlive(pinned);
    }

    /// <summary>
    /// Enables or disables huge pages for a pinned array. Disable them after releasing part of it, or the OS recommits that part.
    /// </summary>
    /// <param name="pinned">The array.</param>
    /// <param name="allowed">Whether the OS may use huge pages.</param>
    /// <param name="length">The length of the affected part at the start of the array. By default, it is the whole array.</param>
    public void Allow(byte[] pinned, bool allowed, int length = int.MaxValue)
    {
        nint start = StartOf(pinned);
        (nint first, nint end) = WholePages(start, pinned.Length);

        // A huge page must lie entirely within the advised range.
        if (length < pinned.Length)
            end = Math.Min(end, (start + length + PageBytes - 1) & -PageBytes);
        if (AreUsable || !allowed)
            Advise(first, end, allowed ? PageAdvice.HugePage : PageAdvice.NoHugePage);
    }

    /// <summary>Releases the physical memory of a pinned array and discards its contents.</summary>
    public void Release(byte[] pinned)
    {
        Release(StartOf(pinned), pinned.Length);

        // The GC must not reuse the memory before the release completes.
        GC.KeepAlive(pinned);
    }

    /// <summary>Releases the OS pages that lie entirely within part of a pinned array. The rest of the array keeps its contents.</summary>
    public void Release(nint start, long length)
    {
        (nint first, nint end) = WholePages(start, length);
        Advise(first, end, PageAdvice.DontNeed);
    }

    private static HugePages CreateForSystem()
    {
        HugePages pages = new(FindSystemPageBytes(), static (address, length, advice) =>
        {
            if (OperatingSystem.IsLinux())
                _ = Request(address, length, advice);
        });
        return OperatingSystem.IsLinux() ? pages.WithModeFrom(ModeFile) : pages;
    }

    /// <summary>
    /// Returns the size to which <c>madvise</c> itself rounds, because too small a guess destroys data. It rejects an address that is not
    /// a multiple of that size, even for an empty range.
    /// </summary>
    private static int FindSystemPageBytes()
    {
        int bytes = Environment.SystemPageSize;
        while (OperatingSystem.IsLinux() && bytes < PageBytes && Request(address: bytes, length: 0, PageAdvice.Normal) != 0)
            bytes *= 2;
        return bytes;
    }

    private static nint StartOf(byte[] pinned) => (nint)Unsafe.AsPointer(ref MemoryMarshal.GetArrayDataReference(pinned));

    private (nint First, nint End) WholePages(nint start, long length) =>
        ((start + systemPageBytes - 1) & -systemPageBytes, (start + (nint)length) & -systemPageBytes);

    private void Advise(nint first, nint end, PageAdvice advice)
    {
        if (first < end)
            advise(first, end - first, advice);
    }

    // https://man7.org/linux/man-pages/man2/madvise.2.html
    [LibraryImport("libc", EntryPoint = "madvise")]
    private static partial int Request(nint address, nint length, PageAdvice advice);
}

/// <summary>The advices of <c>madvise</c>, which have these values on all Linux architectures that .NET supports.</summary>
internal enum PageAdvice
{
    Normal = 0,
    DontNeed = 4,
    HugePage = 14,
    NoHugePage = 15,
    Collapse = 25,
}
