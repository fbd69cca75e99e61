using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Grid.Storage.Index;
using Grid.Storage.Records;

namespace Grid.Storage;

/// <summary>Prefetch hints for threads that do not hold the writer's lock.</summary>
/// <remarks>These methods may read torn data, so every access is bounds-checked. A wrong hint only fetches the wrong cache line.</remarks>
public sealed partial class Keyspace
{
    /// <summary>The number of index slots that a hint examines.</summary>
    private const int MaxProbedSlots = 8;

    /// <summary>The number of cache lines of a record that a hint fetches.</summary>
    private const int PrefetchedLines = 3;

    /// <summary>Like <see cref="PrefetchSlot"/>, but callable from any thread.</summary>
    public void PrefetchSlotShared(ulong hash)
    {
        if (TryFindSlots(hash, out ReadOnlySpan<ulong> slots, out _))
            CacheHints.Prefetch(MemoryMarshal.AsBytes(slots), lines: 1);
    }

    /// <summary>Like <see cref="PrefetchRecord"/>, but callable from any thread.</summary>
    public void PrefetchRecordShared(ulong hash)
    {
        if (!TryFindSlots(hash, out ReadOnlySpan<ulong> slots, out uint tag))
            return;
        foreach (ulong slot in slots[..Math.Min(slots.Length, MaxProbedSlots)])
        {
            if (slot == 0 || Segment.TagOf(slot) > tag)
                return;
            ulong address = slot & Segment.AddressMask;
            if (Segment.TagOf(slot) < tag || (address & RecordHeap.LargeBit) != 0)
                continue;
            if (TrySlab(_store.Pool.SharedSlabs, address >> PagePool.SlabUnitsLog2, out ReadOnlySpan<byte> slab, out int start))
                CacheHints.Prefetch(slab[(start + (int)((address & PagePool.UnitMask) << PagePool.UnitLog2))..], PrefetchedLines);
            return;
        }
    }

    /// <summary>Finds the index slots from the home position of a hash to the end of its segment.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool TryFindSlots(ulong hash, out ReadOnlySpan<ulong> slots, out uint tag)
    {
        slots = default;
        tag = 0;
        if (Volatile.Read(ref _contents)?.Index.Directory is not { Length: > 0 } directory)
            return false;
        ulong entry = directory[HashIndex.DirectoryIndex(hash, System.Numerics.BitOperations.Log2((uint)directory.Length))];
        if (!TryWords(_store.Pool.SharedSlabs, HashIndex.PageOf(entry), out slots))
            return false;
        int depth = HashIndex.DepthOf(entry);
        tag = Segment.Tag(hash, depth);
        slots = slots[Math.Min(Segment.Home(tag, depth), slots.Length)..];
        return true;
    }
}
