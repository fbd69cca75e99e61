using System.Numerics;
using System.Runtime.CompilerServices;
using Grid.Storage.Index;
using Grid.Storage.Pages;

namespace Grid.Storage;

/// <summary>Prefetch hints for threads that do not hold the writer's lock.</summary>
/// <remarks>These methods may read torn data, so every access is bounds-checked. A wrong hint only fetches the wrong cache line.</remarks>
public sealed unsafe partial class Keyspace
{
    /// <summary>Even a small record often crosses a cache line.</summary>
    private const int MinPrefetchedLines = 2;

    /// <summary>Like <see cref="PrefetchSlot"/> for each hash, but callable from any thread.</summary>
    internal void PrefetchSlotsShared(ReadOnlySpan<ulong> hashes)
    {
        if (Volatile.Read(ref _contents)?.Index.Directory is not { Length: > 0 } directory)
            return;
        Slab[] slabs = _store.Pool.SharedSlabs;
        int directoryDepth = BitOperations.Log2((uint)directory.Length);
        foreach (ulong hash in hashes)
        {
            ulong entry = directory[HashIndex.DirectoryIndex(hash, directoryDepth)];
            int depth = HashIndex.DepthOf(entry);
            ulong page = (ulong)HashIndex.PageOf(entry) << (Segment.PageLog2 - PagePool.UnitLog2);
            Prefetch(slabs, page + (uint)Segment.Home(Segment.Tag(hash, depth), depth), lines: 2);
        }
    }

    /// <summary>Like <see cref="PrefetchRecord"/> for each hash, but callable from any thread.</summary>
    internal void PrefetchRecordsShared(ReadOnlySpan<ulong> hashes)
    {
        if (Volatile.Read(ref _contents) is not { Index.Directory: { Length: > 0 } directory } contents)
            return;
        Slab[] slabs = _store.Pool.SharedSlabs;
        int directoryDepth = BitOperations.Log2((uint)directory.Length);
        int lines = Math.Max(contents.Heap.PrefetchedLines, MinPrefetchedLines);
        foreach (ulong hash in hashes)
        {
            ulong entry = directory[HashIndex.DirectoryIndex(hash, directoryDepth)];
            if (!TryWords(slabs, HashIndex.PageOf(entry), out ReadOnlySpan<ulong> words))
                return;
            int depth = HashIndex.DepthOf(entry);
            uint tag = Segment.Tag(hash, depth);
            int home = Segment.Home(tag, depth);
            int at = home + Segment.CountBefore(in words[home], tag);
            while (at < words.Length - 1 && words[at] != 0 && Segment.TagOf(words[at]) < tag)
                at++;
            if (Segment.TagOf(words[at]) == tag)
                Prefetch(slabs, words[at] & Segment.AddressMask, lines);
        }
    }

    /// <summary>Prefetches from an address in the page pool. That of a large record is beyond the last slab.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static void Prefetch(Slab[] slabs, ulong address, int lines)
    {
        ulong slab = address >> PagePool.SlabUnitsLog2;
        if (slab < (ulong)slabs.Length)
            CacheHints.Prefetch(slabs[slab].Base + ((address & PagePool.UnitMask) << PagePool.UnitLog2), lines);
    }
}
