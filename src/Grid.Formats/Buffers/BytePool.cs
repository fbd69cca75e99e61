using System.Buffers;
using System.Numerics;

namespace Grid.Formats.Buffers;

/// <summary>Pools byte arrays of any size without letting idle arrays crowd the data out of a small heap.</summary>
/// <remarks>
/// <see cref="ArrayPool{T}.Shared"/> retains up to 32 arrays of each size per CPU, regardless of the heap limit, and keeps them even when an
/// allocation is about to fail. It is therefore used only for sizes at which that total is a small part of the heap. Larger arrays are
/// held weakly, so that the garbage collector can reclaim them. Thread-safe.
/// </remarks>
internal sealed class BytePool : ArrayPool<byte>
{
    private const int SharedArraysPerCpu = 32;

    /// <summary>Arrays in the shared pool use at most 1/N of the heap, unless that would exclude <see cref="MinSharedBytes"/>.</summary>
    private const int HeapPart = 8;

    /// <summary>Smaller arrays are not on the large object heap, and would not survive long enough if they were held weakly.</summary>
    private const int MinSharedBytes = 64 << 10;

    private const int MaxPooledBytes = 1 << 30;
    private const int MaxWeakArraysPerSize = 64;

    private readonly int _maxSharedBytes;
    private readonly Stack<WeakReference<byte[]>>[] _idle = [.. Enumerable.Range(0, 31).Select(static _ => new Stack<WeakReference<byte[]>>())];

    internal BytePool(long heapBytes, int cpus)
    {
        // All smaller sizes together take as much as the largest one.
        long largest = Math.Clamp(heapBytes / HeapPart / SharedArraysPerCpu / cpus / 2, MinSharedBytes, MaxPooledBytes);
        _maxSharedBytes = 1 << BitOperations.Log2((ulong)largest);
    }

    /// <summary>The pool of this process.</summary>
    public static BytePool Instance { get; } = new(Heap.LimitBytes, Environment.ProcessorCount);

    /// <inheritdoc/>
    public override byte[] Rent(int minimumLength) =>
        minimumLength <= _maxSharedBytes || minimumLength > MaxPooledBytes ? Shared.Rent(minimumLength) : RentLarge(minimumLength);

    /// <inheritdoc/>
    public override void Return(byte[] array, bool clearArray = false)
    {
        if (array.Length <= _maxSharedBytes || array.Length > MaxPooledBytes)
        {
            Shared.Return(array, clearArray);
            return;
        }

        if (clearArray)
            Array.Clear(array);
        Stack<WeakReference<byte[]>> idle = _idle[BitOperations.Log2((uint)array.Length)];
        lock (idle)
        {
            if (idle.Count < MaxWeakArraysPerSize)
                idle.Push(new WeakReference<byte[]>(array));
        }
    }

    private byte[] RentLarge(int minimumLength)
    {
        uint length = BitOperations.RoundUpToPowerOf2((uint)minimumLength);
        Stack<WeakReference<byte[]>> idle = _idle[BitOperations.Log2(length)];
        lock (idle)
        {
            while (idle.TryPop(out WeakReference<byte[]>? weak))
            {
                if (weak.TryGetTarget(out byte[]? array))
                    return array;
            }
        }

        CallMemory.Check(length);
        return GC.AllocateUninitializedArray<byte>((int)length);
    }
}
