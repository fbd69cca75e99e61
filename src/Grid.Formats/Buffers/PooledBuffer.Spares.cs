using System.Numerics;
using System.Runtime.CompilerServices;

namespace Grid.Formats.Buffers;

/// <content>
/// Reuses small buffers together with their arrays. A lane's thread creates a reply and two items for each write, and releases them a round
/// trip later. The shared array pool keeps only one array of each size for a thread, and takes a lock for the others.
/// </content>
public sealed partial class PooledBuffer
{
    private const int MinSpareBytes = 256;
    private const int SpareSizes = 5;
    private const int MaxSpareBytes = MinSpareBytes << (SpareSizes - 1);

    /// <summary>The total capacity of the buffers of one size that a thread keeps.</summary>
    private const int MaxSpareListBytes = 64 << 10;

    [ThreadStatic]
    private static SpareList[]? _spares;

    private PooledBuffer? _nextSpare;
    private bool _isRecyclable;

    /// <summary>Like <see cref="Rent"/>, for a buffer that usually ends with <see cref="Recycle"/> on the same thread.</summary>
    internal static PooledBuffer RentRecyclable(int capacity)
    {
        if (capacity > MaxSpareBytes)
            return Rent(capacity);
        capacity = Math.Max(capacity, MinSpareBytes);
        ref SpareList spares = ref SparesOf(capacity);
        if (spares.Newest is not { } buffer)
            return new(BytePool.Instance.Rent(capacity), 0, received: false) { _isRecyclable = true };
        spares.Newest = buffer._nextSpare;
        spares.Bytes -= buffer._array.Length;
        buffer._nextSpare = null;
        buffer._references = 1;
        return buffer;
    }

    /// <summary>
    /// Like <see cref="Release"/>, but the instance itself can be rented again. A later use through a stale variable would go undetected.
    /// </summary>
    internal void Recycle()
    {
        if (!_isRecyclable || _array.Length > MaxSpareBytes || Volatile.Read(ref _references) != 1 || !TryKeepAsSpare())
            Release();
    }

    /// <summary>Like <see cref="ReleaseReceived"/>, with <see cref="Recycle"/>.</summary>
    internal void RecycleReceived()
    {
        if (IsReceived || IsHandedOver)
            Recycle();
    }

    /// <summary>Returns the thread's list for a size, which is rounded up to a power of two as in the array pool.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ref SpareList SparesOf(int bytes) =>
        ref (_spares ??= new SpareList[SpareSizes])[BitOperations.Log2((uint)((2 * bytes) - 1) / MinSpareBytes)];

    private bool TryKeepAsSpare()
    {
        ref SpareList spares = ref SparesOf(_array.Length);
        if (spares.Bytes >= MaxSpareListBytes)
            return false;
        _references = 0;
        _length = 0;
        IsHandedOver = false;
        _nextSpare = spares.Newest;
        spares.Newest = this;
        spares.Bytes += _array.Length;
        return true;
    }

    private struct SpareList
    {
        public PooledBuffer? Newest;
        public int Bytes;
    }
}
