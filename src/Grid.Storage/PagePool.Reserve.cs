namespace Grid.Storage;

/// <content>
/// The reserve holds slabs for data that is about to arrive. It is released if it isn't used for as long as freed slabs are kept.
/// </content>
public sealed partial class PagePool
{
    private readonly Stack<byte[]> _reserved = new();
    private readonly Stack<byte[]> _committed = new();
    private long _reserveUsedAt;

    /// <summary>
    /// Allocates slabs for up to <paramref name="bytes"/> of pages, without physical memory. Allocating them one at a time during a load
    /// would cause a full garbage collection every few slabs.
    /// </summary>
    /// <remarks>The reserve takes at most half of the available memory, because the amount of data is an estimate.</remarks>
    internal void Reserve(long bytes)
    {
        if (Memory.LimitBytes > 0)
            bytes = Math.Min(bytes, (Memory.LimitBytes - Memory.UsedBytes) / 2);
        for (long reserved = SlabBytes; reserved <= bytes && Heap?.HasCapacityFor(reserved + SlabBytes) != false; reserved += SlabBytes)
        {
            byte[] data = GC.AllocateUninitializedArray<byte>(SlabArrayBytes, pinned: true);
            lock (_lock)
            {
                _reserved.Push(data);
                _reserveUsedAt = time.GetTimestamp();
            }
        }
    }

    /// <summary>Commits the physical memory of one reserved slab. Several threads can call this concurrently.</summary>
    /// <returns>False if no such slab is left.</returns>
    internal bool CommitReserved()
    {
        byte[]? data;
        lock (_lock)
        {
            if (!_reserved.TryPop(out data))
                return false;
        }

        // This writes to the slab, so no writer may get it meanwhile.
        SystemPages.Back(data);
        lock (_lock)
        {
            _committed.Push(data);
            _reserveUsedAt = time.GetTimestamp();
        }

        return true;
    }

    /// <summary>Takes a slab from the reserve.</summary>
    /// <remarks>
    /// The first slab of a page size is rarely filled, so it is taken only for the sizes of index segments and of most records, and only
    /// if its memory is committed already.
    /// </remarks>
    private byte[]? TakeReserved(int size)
    {
        if (_slabsOfSize[size] == 0 && (_committed.Count == 0 || size + SmallestPageLog2 is not (SmallestPageLog2 or LargestPageLog2)))
            return null;
        if (!_committed.TryPop(out byte[]? data) && !_reserved.TryPop(out data))
            return null;
        _reserveUsedAt = time.GetTimestamp();
        return data;
    }

    /// <summary>Leaves the reserve to the garbage collector, because data that is not stored in slabs needs the heap.</summary>
    /// <returns>False if the reserve is empty.</returns>
    private bool TryDropReserve()
    {
        lock (_lock)
        {
            bool hasSlabs = _reserved.Count + _committed.Count > 0;
            _reserved.Clear();
            _committed.Clear();
            return hasSlabs;
        }
    }

    /// <summary>Moves an unused reserve to the front of the freed slabs, which are released next.</summary>
    private void ExpireReserve()
    {
        if (time.GetElapsedTime(_reserveUsedAt) < keepsFreed)
            return;
        while (_committed.TryPop(out byte[]? data) || _reserved.TryPop(out data))
            _freed.Insert(0, (data, _reserveUsedAt));
    }
}
