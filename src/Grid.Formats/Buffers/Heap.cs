namespace Grid.Formats.Buffers;

/// <summary>The managed heap of this process, from which the limits of buffers and calls are derived.</summary>
internal static class Heap
{
    /// <summary>The heap's limit, or the memory of the container or machine if it has none.</summary>
    public static long LimitBytes { get; } = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;

    /// <summary>Returns the last part of a heap, which data must leave to the rest of the process.</summary>
    public static long HeadroomOf(long limitBytes) => Math.Clamp(limitBytes / 10, 12 << 20, 64 << 20);

    /// <summary>Returns a limit, or 1/<paramref name="part"/> of the heap if that is less.</summary>
    public static long Cap(long maxBytes, int part) => Math.Min(maxBytes, LimitBytes / part);

    /// <summary>Returns the heap's size, optionally after a full collection.</summary>
    public static long Measure(bool collects)
    {
        if (collects)
            GC.Collect();
        return GC.GetTotalMemory(forceFullCollection: false);
    }
}
