using System.Runtime.CompilerServices;
using System.Runtime.Loader;

namespace Grid.Testing;

/// <summary>Makes full garbage collections rare in a test process.</summary>
/// <remarks>
/// The runtime starts a full collection when the pinned or the large object heap has grown by a share of its live size, and has no setting
/// for a minimum. Tests create thousands of page pools, whose slabs have 16 MiB, so a small heap is collected after every few of them.
/// These arrays raise the live sizes. They are never written, so they use no physical memory.
/// </remarks>
internal static class HeapBallast
{
    private const long MaxPinnedBytes = 512 << 20;

    private static readonly List<byte[]> Arrays = [];

    [ModuleInitializer]
    internal static void Allocate()
    {
        // A test can load a second copy of its assembly.
        if (AssemblyLoadContext.GetLoadContext(typeof(HeapBallast).Assembly) != AssemblyLoadContext.Default)
            return;

        // Grid's memory limits count the whole heap, so take only a small share of a small machine.
        int pinnedBytes = (int)Math.Min(MaxPinnedBytes, GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 32);
        Arrays.Add(GC.AllocateUninitializedArray<byte>(pinnedBytes, pinned: true));
        Arrays.Add(GC.AllocateUninitializedArray<byte>(pinnedBytes / 4));
    }
}
