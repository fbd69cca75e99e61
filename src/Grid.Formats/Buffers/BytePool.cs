using System.Buffers;
using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Grid.Formats.Buffers;

/// <summary>Pools byte arrays of any size without letting idle arrays crowd out the data or outlast a burst of traffic.</summary>
/// <remarks>
/// <see cref="ArrayPool{T}.Shared"/> retains up to 32 arrays of each size per CPU, regardless of the heap limit. It keeps them even when an
/// allocation is about to fail, and in a process that no longer collects garbage. It is therefore used only for small arrays. Larger ones
/// are kept until <see cref="Trim"/> finds them idle, at sizes at which the total is a small part of the heap. The largest are held weakly,
/// so that the garbage collector can reclaim them. A silo trims the pool on a timer, and full collections do so in any process. Thread-safe.
/// </remarks>
internal sealed class BytePool : ArrayPool<byte>
{
    private const int StrongArraysPerCpu = 32;

    /// <summary>Arrays that are held strongly use at most 1/N of the heap.</summary>
    private const int HeapPart = 8;

    /// <summary>Arrays up to this size are not on the large object heap, and are rented too often for a lock.</summary>
    private const int MaxSharedBytes = 64 << 10;

    private const int MaxPooledLog2 = 30;
    private const int MaxPooledBytes = 1 << MaxPooledLog2;
    private const int MaxWeakArraysPerSize = 64;

    private readonly int _maxStrongArraysPerSize;
    private readonly long _maxStrongBytes;
    private readonly Bucket[] _buckets = [.. Enumerable.Range(0, MaxPooledLog2 + 1).Select(static _ => new Bucket())];
    private long _unreportedBytes;

    internal BytePool(long heapBytes, int cpus)
    {
        _maxStrongArraysPerSize = StrongArraysPerCpu * cpus;

        // All smaller sizes together take as much as the largest one.
        _maxStrongBytes = heapBytes / HeapPart / _maxStrongArraysPerSize / 2;
    }

    /// <summary>The pool of this process.</summary>
    public static BytePool Instance { get; } = new BytePool(Heap.LimitBytes, Environment.ProcessorCount).TrimAfterCollections();

    /// <inheritdoc/>
    public override byte[] Rent(int minimumLength) =>
        minimumLength is <= MaxSharedBytes or > MaxPooledBytes ? Shared.Rent(minimumLength) : RentLarge(minimumLength);

    /// <inheritdoc/>
    [MethodImpl(MethodImplOptions.NoInlining)]
    public override void Return(byte[] array, bool clearArray = false)
    {
        if (array.Length is <= MaxSharedBytes or > MaxPooledBytes)
        {
            Shared.Return(array, clearArray);
            return;
        }

        if (clearArray)
            Array.Clear(array);
        Bucket bucket = _buckets[BitOperations.Log2((uint)array.Length)];
        lock (bucket.Lock)
        {
            if (array.Length > _maxStrongBytes)
            {
                if (bucket.Weak.Count < MaxWeakArraysPerSize)
                    bucket.Weak.Push(new WeakReference<byte[]>(array));
            }
            else if (bucket.Strong.Count < _maxStrongArraysPerSize)
            {
                bucket.Strong.Add(array);
            }
        }
    }

    /// <summary>Leaves the arrays that have not been rented since the previous call to the garbage collector.</summary>
    /// <returns>Their total size in bytes, including those that full collections have trimmed since the previous call.</returns>
    public long Trim()
    {
        long bytes = Interlocked.Exchange(ref _unreportedBytes, 0);
        for (int log2 = 0; log2 < _buckets.Length; log2++)
        {
            Bucket bucket = _buckets[log2];
            lock (bucket.Lock)
            {
                bytes += (long)bucket.IdleCount << log2;
                bucket.Strong.RemoveRange(0, bucket.IdleCount);
                bucket.IdleCount = bucket.Strong.Count;
            }
        }

        return bytes;
    }

    /// <summary>Makes every full garbage collection call <see cref="Trim"/> for as long as the pool lives. Returns the pool.</summary>
    internal BytePool TrimAfterCollections()
    {
        _ = new CollectionTrimmer(this);
        return this;
    }

    private byte[] RentLarge(int minimumLength)
    {
        uint length = BitOperations.RoundUpToPowerOf2((uint)minimumLength);
        if (_buckets[BitOperations.Log2(length)].TryTake() is { } array)
            return array;
        if (length > _maxStrongBytes)
            CallMemory.Check(length);
        return GC.AllocateUninitializedArray<byte>((int)length);
    }

    /// <summary>An unreachable object that revives itself. Once it is in the oldest generation, only full collections finalize it.</summary>
    private sealed class CollectionTrimmer(BytePool pool)
    {
        /// <summary>A <see cref="WeakReference"/> would be finalized together with this object.</summary>
        private GCHandle _pool = GCHandle.Alloc(pool, GCHandleType.Weak);

        ~CollectionTrimmer()
        {
            if (_pool.Target is not BytePool alive)
            {
                _pool.Free();
                return;
            }

            // The arrays become garbage only now, after the collection, so the next caller must learn of them.
            long bytes = alive.Trim();
            Interlocked.Add(ref alive._unreportedBytes, bytes);
            GC.ReRegisterForFinalize(this);
        }
    }

    /// <summary>The returned arrays of one size.</summary>
    private sealed class Bucket
    {
        public Lock Lock { get; } = new();

        /// <summary>A stack, so that surplus arrays stay at the start.</summary>
        public List<byte[]> Strong { get; } = [];

        public Stack<WeakReference<byte[]>> Weak { get; } = new();

        /// <summary>The number of arrays at the start of <see cref="Strong"/> that have not been rented since the last trim.</summary>
        public int IdleCount { get; set; }

        public byte[]? TryTake()
        {
            lock (Lock)
            {
                if (Strong.Count > 0)
                {
                    byte[] newest = Strong[^1];
                    Strong.RemoveAt(Strong.Count - 1);
                    IdleCount = Math.Min(IdleCount, Strong.Count);
                    return newest;
                }

                while (Weak.TryPop(out WeakReference<byte[]>? weak))
                {
                    if (weak.TryGetTarget(out byte[]? array))
                        return array;
                }

                return null;
            }
        }
    }
}
