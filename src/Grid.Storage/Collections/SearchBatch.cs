using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Grid.Storage.Collections;

/// <summary>Searches a tree for several keys at once, and keeps the results until a <see cref="TreeReader"/> asks for those keys.</summary>
/// <remarks>
/// Each comparison of a search waits for the previous one, and often for a cache miss. Here the searches take turns, so their waits overlap.
/// A batch only saves time: the reader searches for any key that isn't among the next ones. Reusable.
/// </remarks>
[SkipLocalsInit]
internal sealed unsafe class SearchBatch(NodeHeap heap)
{
    /// <summary>Enough to give 32 members of a sorted set new scores.</summary>
    public const int MaxKeys = 96;
    public const int MaxKeyBytes = 64;

    /// <summary>The number of consecutive positions whose keys the reader may skip.</summary>
    public const int MaxSkipped = 2;

    private readonly Search[] _searches = new Search[MaxKeys];

    /// <summary>For each position, one more than the index of its search, or 0 if it has no result.</summary>
    private readonly byte[] _indexes = new byte[MaxKeys + MaxSkipped + 1];
    private Tree _tree;
    private int _count;
    private int _finished;
    private int _nextPosition;

    /// <summary>Drops all keys, and starts on a tree.</summary>
    public void Reset(in Tree tree)
    {
        _tree = tree;
        _count = _finished = _nextPosition = 0;
        Array.Clear(_indexes);
    }

    /// <summary>Adds a key for the next <see cref="Run"/>, unless it exceeds a limit.</summary>
    /// <param name="position">The number of keys that the reader will ask for before this one.</param>
    /// <param name="key">The key.</param>
    /// <param name="willRemove">Whether its item is likely to be removed if it exists. Otherwise, it is likely to be written.</param>
    public void Add(int position, ReadOnlySpan<byte> key, bool willRemove = false)
    {
        if (position >= MaxKeys || _count == MaxKeys || key.Length > MaxKeyBytes)
            return;
        ref Search search = ref _searches[_count++];
        key.CopyTo(search.KeyBuffer);
        search.KeyLength = key.Length;
        search.Position = (byte)position;
        search.Node = heap[_tree.Root];
        search.ItemsBefore = 0;
        search.HasMetBlobs = false;
        search.WillRemove = willRemove;
    }

    /// <summary>Searches for the keys that were added since the last call.</summary>
    public void Run()
    {
        Span<Search> searches = _searches.AsSpan(_finished.._count);
        for (int level = _tree.Level; level > 0; level--)
        {
            // The first separator of a node is not a bound.
            SearchNodes(searches, low: 1);

            // The CPU overlaps these cache misses only in a loop without unpredictable branches.
            foreach (ref Search search in searches)
                CacheHints.Prefetch(heap[search.Node.ChildAt(search.Child)].Start, 1);
            foreach (ref Search search in searches)
            {
                Node parent = search.Node;
                int child = search.Child;
                search.Node = heap[parent.ChildAt(child)];
                search.ItemsBefore += parent.ItemsBefore(child);
                search.HasMetBlobs |= parent.HasBlobs;
            }
        }

        SearchNodes(searches, low: 0);
        foreach (ref Search search in searches)
        {
            _finished++;
            if (search.HasMetBlobs || search.Node.HasBlobs)
                continue;
            search.Node.PrefetchValue(search.InNode.Index);
            _indexes[search.Position] = (byte)_finished;
        }
    }

    /// <summary>Gets the value that was found for the key at a position, as the leaf stores it.</summary>
    public bool TryGetStoredValue(int position, out ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value)
    {
        key = value = default;
        if (position >= MaxKeys || _indexes[position] == 0)
            return false;
        ref Search search = ref _searches[_indexes[position] - 1];
        if (!search.InNode.IsEqual)
            return false;
        key = search.Node.Keys.IndexedAt(search.InNode.Index);
        value = search.Node.Values[search.InNode.Index];
        return true;
    }

    /// <summary>Gets the result for a key if it is among the next ones, and drops the keys before it.</summary>
    /// <param name="key">The key.</param>
    /// <param name="leaf">The leaf in which the key is or belongs.</param>
    /// <param name="itemsBefore">The number of items before that leaf.</param>
    /// <param name="index">The number of lower keys in that leaf.</param>
    /// <param name="isFound">Whether the key exists.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryTake(ReadOnlySpan<byte> key, out Node leaf, out long itemsBefore, out int index, out bool isFound)
    {
        for (int position = _nextPosition; position <= _nextPosition + MaxSkipped; position++)
        {
            if (_indexes[position] == 0)
                continue;
            ref Search search = ref _searches[_indexes[position] - 1];
            if (!search.Key.SequenceEqual(key))
                continue;
            _nextPosition = position + 1;

            // All leaves at once would exceed the number of cache misses that a CPU can have in flight.
            if (search.WillRemove || !search.InNode.IsEqual)
                search.Node.PrefetchFrom(search.InNode.Index);
            (leaf, itemsBefore, index, isFound) = (search.Node, search.ItemsBefore, search.InNode.Index, search.InNode.IsEqual);
            return true;
        }

        (leaf, itemsBefore, index, isFound) = (default, 0, 0, false);
        return false;
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    [SuppressMessage("Performance", "CA1517", Justification = "The span is written through a reference.")]
    private static void SearchNodes(Span<Search> searches, int low)
    {
        foreach (ref Search search in searches)
        {
            search.InNode = new NodeSearch(search.Node, low);
            search.Node.PrefetchFormats();
            search.InNode.Prefetch();
        }

        for (bool hasStepped = true; hasStepped;)
        {
            hasStepped = false;
            foreach (ref Search search in searches)
            {
                if (search.InNode.IsOver)
                    continue;
                search.InNode.Step(new SearchKey(ref search.KeyBuffer[0], search.KeyLength));
                search.InNode.Prefetch();
                hasStepped = true;
            }
        }
    }

    /// <remarks>The size is a power of two, so that indexing needs no multiplication.</remarks>
    [StructLayout(LayoutKind.Sequential, Size = 128)]
    private struct Search
    {
        public KeyBuffer KeyBuffer;
        public NodeSearch InNode;
        public Node Node;
        public long ItemsBefore;
        public int KeyLength;
        public byte Position;
        public bool HasMetBlobs;
        public bool WillRemove;

        /// <summary>When the search of an inner node is over, the index of the child that holds the key.</summary>
        public readonly int Child => InNode.Index - (InNode.IsEqual ? 0 : 1);

        [UnscopedRef]
        public readonly ReadOnlySpan<byte> Key => KeyBuffer[..KeyLength];
    }

    [InlineArray(MaxKeyBytes)]
    private struct KeyBuffer
    {
        private byte _first;
    }
}
