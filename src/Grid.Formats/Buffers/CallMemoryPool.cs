namespace Grid.Formats.Buffers;

/// <summary>
/// Limits the memory that all running calls hold together, such as Lua values, uncommitted changes and replies. If they filled the heap,
/// allocations would fail on arbitrary threads, and the runtime would abort the process.
/// </summary>
/// <remarks>
/// The calls may hold at least a third, and at most half, of the memory that the rest of the process leaves free. They hold no more than
/// they have allocated, and no more than the heap has grown since they began. A call fails only after a collection, so garbage does not
/// count. Thread-safe.
/// </remarks>
/// <param name="heapBytes">The heap's limit.</param>
/// <param name="measure">Returns the heap's size, after a full collection if its argument is true.</param>
internal sealed class CallMemoryPool(long heapBytes, Func<bool, long> measure)
{
    /// <summary>Smaller amounts are not worth a measurement.</summary>
    public const int MinCheckedBytes = 1 << 20;

    private readonly Lock _lock = new();

    /// <summary>The part of the heap that the data leaves free. Calls can always use half of it, so that a full silo still responds.</summary>
    private readonly long _headroomBytes = Heap.HeadroomOf(heapBytes);
    private int _calls;
    private long _allocatedBytes;
    private long _plannedBytes;

    /// <summary>The smallest size of the heap that was measured since there were no calls.</summary>
    private long _baselineBytes;

    public static CallMemoryPool OfProcess { get; } = new(Heap.LimitBytes, Heap.Measure);

    /// <summary>Returns whether the heap has room for a reply that is copied outside a call.</summary>
    public bool HasRoomFor(long bytes)
    {
        long maxUsedBytes = heapBytes - (_headroomBytes / 2) - bytes;
        return bytes < MinCheckedBytes || measure(false) <= maxUsedBytes || measure(true) <= maxUsedBytes;
    }

    /// <summary>Starts counting a call.</summary>
    public void Enter()
    {
        lock (_lock)
        {
            if (_calls++ == 0)
                _baselineBytes = long.MaxValue;
        }
    }

    /// <summary>Stops counting a call.</summary>
    public void Exit(MemoryUse last)
    {
        lock (_lock)
        {
            _calls--;
            Replace(last, default);
        }
    }

    /// <summary>Counts the current use of a call in place of its previous one, unless the call must fail.</summary>
    /// <exception cref="CallMemoryException">The call must fail.</exception>
    public void Demand(MemoryUse previous, MemoryUse current)
    {
        lock (_lock)
        {
            Replace(previous, current);
            if (_allocatedBytes + _plannedBytes <= _headroomBytes / 2 || Fits(current, collects: false) || Fits(current, collects: true))
                return;
            Replace(current, previous);
            throw new CallMemoryException(heapBytes);
        }
    }

    private void Replace(MemoryUse previous, MemoryUse current)
    {
        _allocatedBytes += current.AllocatedBytes - previous.AllocatedBytes;
        _plannedBytes += current.PlannedBytes - previous.PlannedBytes;
    }

    private bool Fits(MemoryUse call, bool collects)
    {
        long usedBytes = measure(collects);
        _baselineBytes = Math.Min(_baselineBytes, usedBytes);
        long heldBytes = Math.Min(_allocatedBytes, usedBytes - _baselineBytes);
        long freeBytes = heapBytes - _headroomBytes - usedBytes - _plannedBytes;

        // While anything is free, a call below the average leaves it to the larger ones to fail.
        if ((call.AllocatedBytes + call.PlannedBytes) * _calls < _allocatedBytes + _plannedBytes && freeBytes > 0)
            return true;

        // A collection must leave enough room that the next one does not follow at once.
        long marginBytes = collects ? heldBytes + (_headroomBytes / 8) : 0;
        return heldBytes + _plannedBytes + marginBytes <= freeBytes;
    }
}

/// <summary>The memory of one call.</summary>
/// <param name="AllocatedBytes">The bytes that it has allocated, including garbage.</param>
/// <param name="PlannedBytes">The bytes that it is about to allocate.</param>
internal readonly record struct MemoryUse(long AllocatedBytes, long PlannedBytes);

/// <summary>Ends a call for which the <see cref="CallMemoryPool"/> has no memory.</summary>
internal sealed class CallMemoryException(long heapBytes) : OutOfMemoryException(
    $"the running commands need more than a third of the free memory of the silo, which has {heapBytes >> 20} MiB; nothing was written. " +
    "Split the work, or give the silo more memory");
