using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;

namespace Grid.Storage.Collections;

/// <summary>A key that is searched for in the nodes of a tree.</summary>
/// <remarks>
/// A CPU mispredicts half the branches of a binary search, which would cost more than the comparisons. Each comparison therefore takes
/// the first <see cref="HeadBytes"/> of both keys at once, and its result moves the search without a branch. It can read that far past
/// the start of a node's last key, for which every slab has room.
/// </remarks>
internal readonly unsafe ref struct SearchKey
{
    /// <summary>The number of bytes that are compared at once.</summary>
    public const int HeadBytes = 32;

    private readonly Vector256<byte> _head;

    public SearchKey(ReadOnlySpan<byte> bytes)
    {
        Vector256<byte> head = default;
        bytes[..Math.Min(bytes.Length, HeadBytes)].CopyTo(new Span<byte>(&head, HeadBytes));
        _head = head;
        Bytes = bytes;
    }

    /// <summary>Refers to a key in a buffer of at least <see cref="HeadBytes"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public SearchKey(ref byte buffer, int length)
    {
        _head = Vector256.LoadUnsafe(ref buffer);
        Bytes = MemoryMarshal.CreateReadOnlySpan(ref buffer, length);
    }

    public ReadOnlySpan<byte> Bytes { get; }

    /// <summary>Returns the first index from <paramref name="low"/> on whose key isn't less. The node must have no blobs.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    public int IndexIn(Node node, int low, out bool isEqual)
    {
        NodeSearch search = new(node, low);
        while (!search.IsOver)
            search.Step(this);
        isEqual = search.IsEqual;
        return search.Index;
    }

    /// <summary>Compares a stored key with this one, if they differ in a byte of their heads.</summary>
    /// <param name="stored">The stored key.</param>
    /// <param name="length">Its length.</param>
    /// <param name="lessMask">-1 if it is less, and otherwise 0.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryCompareHeads(byte* stored, uint length, out int lessMask)
    {
        uint same = (uint)BitOperations.TrailingZeroCount(~Vector256.Equals(Vector256.Load(stored), _head).ExtractMostSignificantBits());
        lessMask = 0;
        if (same >= length || same >= (uint)Bytes.Length || same == HeadBytes)
            return false;
        lessMask = (stored[same] - Unsafe.Add(ref MemoryMarshal.GetReference(Bytes), same)) >> 31;
        return true;
    }
}
