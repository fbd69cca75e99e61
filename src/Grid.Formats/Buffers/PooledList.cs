using System.Collections;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Grid.Formats.Buffers;

/// <summary>A list that rents its memory while it is long, so that a reused one allocates no more for many items than for few.</summary>
/// <remarks>
/// Not thread-safe. Adding an item and <see cref="Release"/> invalidate the spans and enumerators. A list that is never released does not
/// leak: its array is garbage collected instead of being reused.
/// </remarks>
/// <param name="capacity">The number of items for which the list allocates an array of its own at once.</param>
internal sealed class PooledList<T>(int capacity) : IEnumerable<T>
    where T : unmanaged
{
    private const int MinBytes = 32;

    /// <summary>The size up to which the list grows its own array.</summary>
    private const int MaxOwnBytes = 512;

    private byte[] _bytes = capacity == 0 ? [] : new byte[capacity * Unsafe.SizeOf<T>()];

    /// <summary>The list's own array while <see cref="_bytes"/> is rented, and otherwise null.</summary>
    private byte[]? _own;

    public PooledList()
        : this(capacity: 0)
    {
    }

    public int Count { get; private set; }

    public Span<T> Span => Slots[..Count];

    private Span<T> Slots => MemoryMarshal.Cast<byte, T>(new Span<byte>(_bytes));

    public ref T this[int index] => ref Span[index];

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Add(T item)
    {
        Span<T> slots = Slots;
        int count = Count;
        if ((uint)count >= (uint)slots.Length)
            slots = Grow();
        slots[count] = item;
        Count = count + 1;
    }

    /// <summary>Removes all items, and keeps the memory.</summary>
    public void Clear() => Count = 0;

    /// <summary>Removes all items, and gives back the rented memory.</summary>
    public void Release()
    {
        Count = 0;
        if (_own is null)
            return;
        BytePool.Instance.Return(_bytes);
        _bytes = _own;
        _own = null;
    }

    public Span<T>.Enumerator GetEnumerator() => Span.GetEnumerator();

    IEnumerator<T> IEnumerable<T>.GetEnumerator()
    {
        for (int i = 0; i < Count; i++)
            yield return this[i];
    }

    IEnumerator IEnumerable.GetEnumerator() => ((IEnumerable<T>)this).GetEnumerator();

    [MethodImpl(MethodImplOptions.NoInlining)]
    private Span<T> Grow()
    {
        int size = Math.Max(checked(2 * _bytes.Length), MinBytes);
        byte[] full = _bytes;
        _bytes = size <= MaxOwnBytes ? new byte[size] : BytePool.Instance.Rent(size);
        full.CopyTo(_bytes, 0);
        if (_own is not null)
            BytePool.Instance.Return(full);
        else if (size > MaxOwnBytes)
            _own = full;
        return Slots;
    }
}
