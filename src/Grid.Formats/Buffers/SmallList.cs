using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

namespace Grid.Formats.Buffers;

/// <summary>A list that keeps up to two items inside its owner. A <see cref="List{T}"/> costs two more cache misses.</summary>
/// <remarks>Not thread-safe. This is a mutable struct, so keep it in a field that is not read-only.</remarks>
/// <typeparam name="T">The type of the items.</typeparam>
internal struct SmallList<T>
{
    private const int InlineCount = 2;

    private InlineArray2<T> _inline;

    /// <summary>The items after the first two, or null if there have never been any.</summary>
    private T[]? _rest;

    public int Count { readonly get; private set; }

    /// <summary>Gets the item at an index, which must be less than <see cref="Count"/>.</summary>
    [UnscopedRef]
    public ref T this[int index]
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => ref index < InlineCount ? ref _inline[index] : ref _rest![index - InlineCount];
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Add(T item)
    {
        if (Count >= InlineCount && Count - InlineCount == (_rest?.Length ?? 0))
            Array.Resize(ref _rest, 2 * Count);
        this[Count++] = item;
    }

    /// <summary>Removes <paramref name="count"/> items from <paramref name="index"/> on, and keeps the order of the others.</summary>
    public void RemoveRange(int index, int count)
    {
        for (int i = index; i < Count; i++)
            this[i] = i + count < Count ? this[i + count] : default!;
        Count -= count;
    }
}
