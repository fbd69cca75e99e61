using System.Runtime.CompilerServices;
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

    public ReadOnlySpan<byte> Bytes { get; }

    /// <summary>Returns the first index from <paramref name="low"/> on whose key isn't less. The node must have no blobs.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    public int IndexIn(Node node, int low, out bool isEqual)
    {
        Column keys = node.Keys;
        byte* data = (byte*)Unsafe.AsPointer(ref keys.Data);
        int index = keys.Format == Column.Offsets
            ? LowerBound(new VariableKeys(data, node.Count), low, node.Count)
            : LowerBound(new FixedKeys(data, keys.Format), low, node.Count);
        isEqual = index < node.Count && keys.IndexedAt(index).SequenceEqual(Bytes);
        return index;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private int LowerBound<TKeys>(TKeys keys, int low, int end)
        where TKeys : struct, IKeys
    {
        // The result is one of the next candidates, the last of which is never compared.
        for (int candidates = end - low + 1; candidates > 1;)
        {
            int half = candidates >> 1;
            byte* stored = keys.At(low + half - 1, out int length);
            low += half & MaskIfLess(stored, length);
            candidates -= half;
        }

        return low;
    }

    /// <summary>Returns -1 if a stored key is less than this one, and otherwise 0.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private int MaskIfLess(byte* stored, int length)
    {
        Vector256<byte> head = Vector256.Load(stored);
        uint differences = ~Vector256.Equals(head, _head).ExtractMostSignificantBits();
        uint lower = Vector256.LessThan(head, _head).ExtractMostSignificantBits();
        int isShorter = (length - Bytes.Length) >> 31;
        int shared = Bytes.Length + ((length - Bytes.Length) & isShorter);
        if (shared >= HeadBytes && differences == 0)
            return new ReadOnlySpan<byte>(stored, length).SequenceCompareTo(Bytes) >> 31;

        // At the end of the shorter key, the lengths decide. The lowest bit that is left is that of the first difference.
        ulong end = 1UL << (HeadBytes + ((shared - HeadBytes) & ((shared - HeadBytes) >> 31)));
        ulong deciding = differences | end;
        ulong isLower = (lower & (end - 1)) | (end & (ulong)(long)isShorter);
        return (int)(-(long)(deciding & (0 - deciding) & isLower) >> 63);
    }

    private interface IKeys
    {
        byte* At(int index, out int length);
    }

    private readonly struct FixedKeys(byte* data, int keyBytes) : IKeys
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        public byte* At(int index, out int length)
        {
            length = keyBytes;
            return data + (index * keyBytes);
        }
    }

    /// <summary>Keys in the format <see cref="Column.Offsets"/>, whose table ends where they begin.</summary>
    private readonly struct VariableKeys(byte* data, int count) : IKeys
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        public byte* At(int index, out int length)
        {
            ushort* end = (ushort*)data - count + index;

            // The first key starts at 0, whatever precedes the table.
            int start = Unsafe.ReadUnaligned<ushort>(end - 1) & (-index >> 31);
            length = Unsafe.ReadUnaligned<ushort>(end) - start;
            return data + start;
        }
    }
}
