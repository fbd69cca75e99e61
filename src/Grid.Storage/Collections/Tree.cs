using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using Grid.Formats.Collections;

namespace Grid.Storage.Collections;

/// <summary>A handle to a counted B+ tree. A copy of the handle is a read-only view for as long as the nodes are shared.</summary>
internal struct Tree
{
    public Node Root;

    /// <summary>The number of items.</summary>
    public long Count;

    /// <summary>The memory of the nodes and of the items' blobs.</summary>
    public long Bytes;

    /// <summary>Returns whether the nodes of a level are too many to be in the CPU cache, so that prefetching them is worth its cost.</summary>
    public readonly bool IsCold(int level) => level <= 1 && Bytes > (level == 0 ? 1 << 20 : 64 << 20);

    /// <summary>Returns a node's child, and starts to load it if it is cold.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public readonly Node ChildOf(Node node, int index)
    {
        Node child = node[index].Child;
        if (IsCold(node.Header.Level - 1))
            child.PrefetchSlots(isLeaf: node.Header.Level == 1);
        return child;
    }
}

/// <summary>Reads a tree by key or by rank. It remembers its leaf, so reading neighboring ranks takes constant time.</summary>
/// <remarks>Create a new reader after the tree has changed.</remarks>
internal struct TreeReader(Tree tree, BlobTable blobs)
{
    private const int MaxPrefetchedCells = 20;

    private Node _leaf;
    private long _leafRank;
    private int _leafCount;

    /// <summary>Returns whether the key exists.</summary>
    /// <param name="key">The key.</param>
    /// <param name="rank">The number of items with a lower key.</param>
    public bool Find(ReadOnlySpan<byte> key, out long rank)
    {
        Node node = tree.Root;
        rank = 0;
        while (!node.IsLeaf)
        {
            // The first separator of a node is not a bound.
            int child = Search(node, 1, key, out bool isSeparator) - (isSeparator ? 0 : 1);
            Node parent = node;
            node = tree.ChildOf(parent, child);
            rank += parent.ItemsBefore(child);
        }

        (_leaf, _leafRank, _leafCount) = (node, rank, node.Count);
        rank += Search(node, 0, key, out bool isFound);
        return isFound;
    }

    public Item At(long rank)
    {
        if ((ulong)(rank - _leafRank) >= (ulong)_leafCount)
        {
            Node node = tree.Root;
            long rest = rank, items = tree.Count;
            while (!node.IsLeaf)
            {
                int child = node.ChildAtRank(ref rest, items);
                items = node.ItemsAt(child);
                node = tree.ChildOf(node, child);
            }

            (_leaf, _leafRank, _leafCount) = (node, rank - rest, node.Count);
        }

        return blobs.ItemOf(_leaf[(int)(rank - _leafRank)]);
    }

    /// <summary>Compares keys. For short ones, this is faster than a call to the vectorized comparison.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int Compare(ReadOnlySpan<byte> left, ReadOnlySpan<byte> right)
    {
        int last = Math.Min(left.Length, right.Length) - sizeof(ulong);
        if (last is < 0 or > 3 * sizeof(ulong))
            return left.SequenceCompareTo(right);
        for (int at = 0; ; at = Math.Min(at + sizeof(ulong), last))
        {
            ulong leftWord = BinaryPrimitives.ReadUInt64BigEndian(left[at..]), rightWord = BinaryPrimitives.ReadUInt64BigEndian(right[at..]);
            if (leftWord != rightWord)
                return leftWord < rightWord ? -1 : 1;
            if (at == last)
                return left.Length - right.Length;
        }
    }

    /// <summary>Prefetches the cells that the next steps of a binary search can compare, and returns the number of those steps.</summary>
    private static int PrefetchCandidates(Node node, int low, int high)
    {
        if (high - low <= MaxPrefetchedCells)
        {
            for (int index = low; index < high; index++)
                node.PrefetchKey(index);
            return MaxPrefetchedCells;
        }

        int middle = (low + high) >>> 1, lower = (low + middle) >>> 1, upper = (middle + 1 + high) >>> 1;
        node.PrefetchKey(middle);
        node.PrefetchKey(lower);
        node.PrefetchKey(upper);
        node.PrefetchKey((low + lower) >>> 1);
        node.PrefetchKey((lower + 1 + middle) >>> 1);
        node.PrefetchKey((middle + 1 + upper) >>> 1);
        node.PrefetchKey((upper + 1 + high) >>> 1);
        return 3;
    }

    /// <summary>Returns the first index from <paramref name="low"/> on whose key is not less than <paramref name="key"/>.</summary>
    private readonly int Search(Node node, int low, ReadOnlySpan<byte> key, out bool isEqual)
    {
        int prefetchedSteps = tree.IsCold(node.Header.Level) ? 0 : int.MaxValue;
        for (int high = node.Count; low < high; prefetchedSteps--)
        {
            // Each comparison waits for the previous one. Loading the candidates of several steps together overlaps their cache misses.
            if (prefetchedSteps == 0)
                prefetchedSteps = PrefetchCandidates(node, low, high);
            int middle = (low + high) >>> 1;
            int order = Compare(blobs.KeyOf(node[middle]), key);
            if (order == 0)
            {
                isEqual = true;
                return middle;
            }

            if (order < 0)
                low = middle + 1;
            else
                high = middle;
        }

        isEqual = false;
        return low;
    }
}
