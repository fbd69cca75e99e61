using System.Runtime.CompilerServices;

namespace Grid.Storage.Collections;

/// <summary>A binary search among the keys of a node, which its owner advances one comparison at a time.</summary>
/// <remarks>Its result means nothing if the node has blobs.</remarks>
internal unsafe struct NodeSearch
{
    private readonly byte* _data;

    /// <summary>The table of a column in the format <see cref="Column.Offsets"/>, or null if all keys have the same length.</summary>
    private readonly ushort* _ends;

    /// <summary>The key of the next comparison.</summary>
    private byte* _next;
    private uint _nextLength;

    /// <summary>The number of indexes from <see cref="Index"/> on that can be the result. The last of them is never compared.</summary>
    private int _candidates;

    /// <param name="node">The node.</param>
    /// <param name="low">The index of the first key to compare.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public NodeSearch(Node node, int low)
    {
        Column keys = node.Keys;
        _data = (byte*)Unsafe.AsPointer(ref keys.Data);
        _ends = keys.Format == Column.Offsets ? (ushort*)_data - node.Count : null;
        _nextLength = keys.Format;
        Aim(low, node.Count - low + 1);
    }

    /// <summary>When the search is over, the first index whose key isn't less.</summary>
    public int Index { get; private set; }

    public readonly bool IsOver => _candidates <= 1;

    /// <summary>Whether the search has found its key.</summary>
    public readonly bool IsEqual => _candidates == 0;

    /// <summary>Makes the next comparison of a search that isn't over.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Step(in SearchKey key)
    {
        int half = _candidates >> 1;
        if (!key.TryCompareHeads(_next, _nextLength, out int lessMask))
        {
            int order = new ReadOnlySpan<byte>(_next, (int)_nextLength).SequenceCompareTo(key.Bytes);
            if (order == 0)
            {
                Index += half - 1;
                _candidates = 0;
                return;
            }

            lessMask = order >> 31;
        }

        Aim(Index + (half & lessMask), _candidates - half);
    }

    /// <summary>Prefetches the key of the next comparison. If the search is over, that is useless but harmless.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public readonly void Prefetch()
    {
        CacheHints.Prefetch(_next, 1);
        CacheHints.Prefetch(_next + SearchKey.HeadBytes - 1, 1);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void Aim(int low, int candidates)
    {
        Index = low;
        _candidates = candidates;
        int index = low + (candidates >> 1) - 1;
        if (_ends is null)
        {
            _next = _data + (index * (int)_nextLength);
            return;
        }

        // The first key starts at 0, whatever precedes the table.
        uint start = (uint)(Unsafe.ReadUnaligned<ushort>(_ends + index - 1) & (-index >> 31));
        _nextLength = Unsafe.ReadUnaligned<ushort>(_ends + index) - start;
        _next = _data + start;
    }
}
