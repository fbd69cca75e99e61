using System.Runtime.CompilerServices;
using Grid.Formats.Collections;

namespace Grid.Storage.Collections;

/// <summary>A handle to a counted B+ tree. A copy of the handle is a read-only view for as long as the nodes are shared.</summary>
internal struct Tree
{
    /// <summary>The ID of the root.</summary>
    public int Root;

    /// <summary>The height of the root above the leaves.</summary>
    public short Level;

    /// <summary>Whether the tree uses the <see cref="ValueCoding"/>.</summary>
    public bool CodesValues;

    /// <summary>False if no value has been coded yet.</summary>
    public bool HasCodedValues;

    /// <summary>The number of items.</summary>
    public long Count;

    /// <summary>The memory of the nodes and of the items' blobs.</summary>
    public long Bytes;

    /// <summary>An upper bound on <see cref="Bytes"/> if no value were coded.</summary>
    public readonly long DecodedBytes => HasCodedValues ? 2 * Bytes : Bytes;

    /// <summary>Returns whether the nodes of a level are too many to be in the CPU cache.</summary>
    public readonly bool IsCold(int level) => level <= 1 && Bytes > (level == 0 ? 1 << 20 : 32 << 20);
}

/// <summary>Reads a tree by key or by rank. It remembers its leaf, so reading neighboring ranks takes constant time.</summary>
/// <remarks>
/// Reset the reader after the tree has changed or the heap has moved a node. Until then, its items stay valid. Do not copy a reader of a
/// tree that has coded values.
/// </remarks>
internal unsafe struct TreeReader(Tree tree, NodeHeap heap)
{
    /// <summary>The number of cache lines in a typical node.</summary>
    private const int TypicalLines = 28;
    private const int MinTextBytes = 256;
    private const int MaxTextBytes = 16 << 10;

    private Node _leaf;
    private long _leafRank;
    private int _leafCount;
    private bool _hasBlobs;
    private byte* _keys;
    private byte* _values;
    private ColumnCursor _cursor;

    /// <summary>The texts of the coded values that were read. When it is full, it is left to the spans that still refer to it.</summary>
    private byte[] _texts = [];
    private int _textLength;

    /// <summary>Returns whether the key exists.</summary>
    /// <param name="key">The key.</param>
    /// <param name="rank">The number of items with a lower key.</param>
    public bool Find(ReadOnlySpan<byte> key, out long rank)
    {
        Node node = heap[tree.Root];
        long before = 0;
        for (int level = tree.Level; level > 0; level--)
        {
            // The first separator of a node is not a bound.
            int child = Search(node, 1, key, out bool isSeparator) - (isSeparator ? 0 : 1);
            Node parent = node;
            node = heap[parent.ChildAt(child)];

            // Each comparison waits for the previous one. Loading the whole node at once overlaps their cache misses.
            if (tree.IsCold(level - 1))
                CacheHints.Prefetch(node.Start, TypicalLines);
            before += parent.ItemsBefore(child);
        }

        Enter(node, before);
        rank = before + Search(node, 0, key, out bool isFound);
        return isFound;
    }

    /// <summary>Makes the reader read another tree, or its tree after a change.</summary>
    public void Reset(in Tree changed)
    {
        tree = changed;
        _leafCount = 0;
        _textLength = 0;
    }

    /// <remarks>The common case makes no call, so it needs no stack frame.</remarks>
    [MethodImpl(MethodImplOptions.NoInlining)]
    public Item At(long rank)
    {
        if ((ulong)(rank - _leafRank) >= (ulong)_leafCount || _hasBlobs)
            return AtAnywhere(rank);
        int index = (int)(rank - _leafRank);
        Column values = new(ref *_values, _leafCount);
        if (!values.IsNear(index, _cursor))
            return AtAnywhere(rank);
        return ToItem(new Column(ref *_keys, _leafCount).IndexedAt(index), values.NearAt(index, ref _cursor));
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private Item AtAnywhere(long rank)
    {
        if ((ulong)(rank - _leafRank) >= (ulong)_leafCount)
            Seek(rank);
        int index = (int)(rank - _leafRank);
        int blob = _leaf.BlobAt(index);
        return blob != 0 ? heap.Blobs[blob] : ToItem(_leaf.Keys.IndexedAt(index), _leaf.Values.At(index, ref _cursor));
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private Item ToItem(ReadOnlySpan<byte> key, ReadOnlySpan<byte> stored) =>
        tree.HasCodedValues && ValueCoding.IsCoded(stored) ? Decode(key, stored) : new Item(key, stored);

    [MethodImpl(MethodImplOptions.NoInlining)]
    private Item Decode(ReadOnlySpan<byte> key, ReadOnlySpan<byte> stored)
    {
        if (_texts.Length - _textLength < Numerals.MaxLength)
        {
            _texts = GC.AllocateUninitializedArray<byte>(Math.Clamp(4 * _texts.Length, MinTextBytes, MaxTextBytes));
            _textLength = 0;
        }

        ReadOnlySpan<byte> value = ValueCoding.Decode(stored, _texts.AsSpan(_textLength, Numerals.MaxLength));
        _textLength += Math.Min(1 + value.Length, Numerals.MaxLength);
        return new Item(key, value);
    }

    private void Seek(long rank)
    {
        Node node = heap[tree.Root];
        long rest = rank;
        long items = tree.Count;
        for (int level = tree.Level; level > 0; level--)
        {
            int child = node.ChildAtRank(ref rest, items);
            items = node.ItemsAt(child);
            node = heap[node.ChildAt(child)];
        }

        if (tree.IsCold(0) && rank != 0 && rank != tree.Count - 1)
            CacheHints.Prefetch(node.Start, TypicalLines);
        Enter(node, rank - rest);
    }

    private void Enter(Node leaf, long rank)
    {
        _leaf = leaf;
        _leafRank = rank;
        _leafCount = leaf.Count;
        _hasBlobs = leaf.HasBlobs;
        _keys = leaf.Start + Node.HeaderBytes;
        _values = leaf.Start + leaf.Header.ValuesStart;
        _cursor = default;
    }

    /// <summary>Returns the first index from <paramref name="low"/> on whose key is not less than <paramref name="key"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private readonly int Search(Node node, int low, ReadOnlySpan<byte> key, out bool isEqual) =>
        node.HasBlobs ? SearchWithBlobs(node, low, key, out isEqual) : node.Keys.Search(low, key, out isEqual);

    private readonly int SearchWithBlobs(Node node, int low, ReadOnlySpan<byte> key, out bool isEqual)
    {
        isEqual = false;
        for (int high = node.Count; low < high;)
        {
            int middle = (low + high) >>> 1;
            int order = heap.Blobs.KeyOf(node, middle).SequenceCompareTo(key);
            isEqual = order == 0;
            if (isEqual)
                return middle;
            if (order < 0)
                low = middle + 1;
            else
                high = middle;
        }

        return low;
    }
}
