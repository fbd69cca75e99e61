using Grid.Formats.Buffers;

namespace Grid.Storage.Pages;

/// <summary>
/// Keeps data out of the last part of the managed heap. If data filled the heap, allocations would fail on arbitrary threads, and the
/// runtime would abort the process before anything could report the cause.
/// </summary>
/// <remarks>Thread-safe.</remarks>
/// <param name="limitBytes">The heap's limit.</param>
/// <param name="measure">Returns the heap's size, after a full collection if its argument is true.</param>
internal sealed class HeapGuard(long limitBytes, Func<bool, long> measure)
{
    /// <summary>Measuring takes microseconds, so small arrays share a measurement.</summary>
    private const int MeasureEveryBytes = 1 << 20;

    private readonly long _headroomBytes = Heap.HeadroomOf(limitBytes);
    private long _unmeasuredBytes;

    public static HeapGuard OfProcess() => new(Heap.LimitBytes, Heap.Measure);

    /// <summary>Returns whether data of this size would fit without a collection.</summary>
    public bool HasCapacityFor(long bytes) => Fits(bytes, collects: false);

    /// <summary>Checks an allocation.</summary>
    /// <exception cref="InsufficientMemoryException">It would leave too little for the rest of the process.</exception>
    public void Demand(int bytes)
    {
        if (Interlocked.Add(ref _unmeasuredBytes, bytes) < MeasureEveryBytes)
            return;
        if (!Fits(bytes, collects: false) && !Fits(bytes, collects: true))
            throw new InsufficientMemoryException($"The data does not fit within the heap's limit of {limitBytes >> 20} MiB.");
        Volatile.Write(ref _unmeasuredBytes, 0);
    }

    private bool Fits(long bytes, bool collects) => measure(collects) + bytes + _headroomBytes <= limitBytes;
}
