using System.Runtime.CompilerServices;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;

namespace Grid.Storage.Collections;

/// <summary>Reads a tree by key or by rank. It remembers its leaf, so reading neighboring ranks takes constant time.</summary>
/// <remarks>
/// Reset the reader after the tree has changed or the heap has moved a node. Until then, its items stay valid. Do not copy a reader of a
/// tree that has coded items.
/// </remarks>
internal unsafe struct TreeReader(Tree tree, NodeHeap heap)
{
    /// <summary>The number of cache lines in a typical node.</summary>
    private const int TypicalLines = 28;
    private const int SharedLeafLines = 8;
    private const int MinTextBytes = 256;
    private const int MaxTextBytes = 16 << 10;

    private Node _leaf;
    private long _leafRank;
    private int _leafCount;
    private bool _hasBlobs;
    private byte* _keys;
    private byte* _values;
    private ColumnCursor _cursor;
    private int _firstCodedByte;

    /// <summary>The results of the searches that are expected next, if any.</summary>
    private SearchBatch? _ahead;

    /// <summary>The decoded values and keys that were read. When it is full, it is left to the spans that still refer to it.</summary>
    private byte[] _texts = [];
    private int _textLength;

    /// <summary>Returns whether the key exists.</summary>
    /// <param name="key">The key.</param>
    /// <param name="rank">The number of items with a lower key.</param>
    public bool Find(ReadOnlySpan<byte> key, out long rank)
    {
        if (_ahead is null || !_ahead.TryTake(key, out Node leaf, out long before, out int index, out bool isFound))
            return Descend(key, out rank);
        Enter(leaf, before);
        rank = before + index;
        return isFound;
    }

    /// <summary>Empties a batch, and makes <see cref="Find"/> use its results until the next <see cref="Reset"/>.</summary>
    public void SearchAhead(SearchBatch batch)
    {
        batch.Reset(tree);
        _ahead = batch;
    }

    /// <summary>Returns the number of the shared member of a sorted set's item, or 0 if there is none.</summary>
    public readonly int FindSharedMember(ReadOnlySpan<byte> key)
    {
        SearchKey wanted = new(key);
        Node leaf = FindLeaf(wanted, out _);
        int index;
        if (key[0] == SortedSetLayout.MemberTag && leaf.Keys.Format == SharedMembers.HashedTagBytes)
            index = heap.Blobs.Members.FindByHash(leaf, key[SortedSetLayout.MemberPrefixBytes..]);
        else
            index = Search(leaf, 0, wanted, out bool isFound) is var place && isFound ? place : -1;
        return index < 0 ? 0 : Math.Min(leaf.BlobAt(index), 0);
    }

    /// <summary>Makes the reader read another tree, or its tree after a change.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Reset(in Tree changed)
    {
        tree = changed;
        _leafCount = 0;
        _textLength = 0;
        _ahead = null;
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

    /// <summary>Returns the member and score of a sorted set's item, without building the key of a shared member.</summary>
    public ReadOnlySpan<byte> MemberAt(long rank, out double score)
    {
        if (tree.HasSharedMembers && BlobAt(rank) is < 0 and int blob)
        {
            int index = (int)(rank - _leafRank);
            score = SortedSetLayout.ScoreOf(new Item(_leaf.Keys.IndexedAt(index), _leaf.Values.At(index, ref _cursor)));
            return heap.Blobs.Members[blob];
        }

        Item item = At(rank);
        score = SortedSetLayout.ScoreOf(item);
        return SortedSetLayout.MemberOf(item);
    }

    /// <summary>Returns the number of an item's blob, or 0.</summary>
    public int BlobAt(long rank)
    {
        if ((ulong)(rank - _leafRank) >= (ulong)_leafCount)
            Seek(rank);
        return _leaf.BlobAt((int)(rank - _leafRank));
    }

    /// <summary>
    /// Serializes the item at a rank, and the rest of its leaf if that fits in <paramref name="maxBytes"/>. It invalidates the items that
    /// were read before.
    /// </summary>
    /// <returns>The number of items written.</returns>
    public int Write(long rank, PooledBuffer items, long maxBytes)
    {
        int blob = BlobAt(rank);
        if (blob < 0)
            return WriteShared((int)(rank - _leafRank), items, maxBytes);
        if (!_hasBlobs && 2 * (_leaf.Length + _leafCount) <= maxBytes)
            return ColumnItemWriter.WriteLeaf(_leaf, (int)(rank - _leafRank), tree.Coding, items);
        At(rank).Write(items);
        _textLength = 0;
        return 1;
    }

    private bool Descend(ReadOnlySpan<byte> key, out long rank)
    {
        SearchKey wanted = new(key);
        Node node = FindLeaf(wanted, out long before);
        Enter(node, before);

        // Score items mostly differ in the part that the leaf holds.
        if (_hasBlobs && tree.HasSharedMembers && key is [SortedSetLayout.MemberTag, ..])
        {
            int index = heap.Blobs.Members.FindByHash(node, key[SortedSetLayout.MemberPrefixBytes..]);
            if (index >= 0)
            {
                rank = before + index;
                return true;
            }

            if (tree.IsCold(0))
                heap.Blobs.PrefetchMembers(node);
        }

        rank = before + Search(node, 0, wanted, out bool isFound);
        return isFound;
    }

    /// <summary>Serializes the consecutive items with shared members from an index of the leaf on, and returns their number.</summary>
    private int WriteShared(int first, PooledBuffer items, long maxBytes)
    {
        long end = items.Length + maxBytes;
        int index = first;
        for (; index < _leafCount && (index == first || items.Length < end) && _leaf.BlobAt(index) is < 0 and int blob; index++)
        {
            ReadOnlySpan<byte> keyStart = SharedMembers.KeyStartOf(_leaf.Keys.IndexedAt(index));
            ColumnItemWriter.WriteJoined(keyStart, heap.Blobs.Members[blob], _leaf.Values.At(index, ref _cursor), items);
        }

        return index - first;
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private Item AtAnywhere(long rank)
    {
        if ((ulong)(rank - _leafRank) >= (ulong)_leafCount)
            Seek(rank);
        int index = (int)(rank - _leafRank);
        int blob = _leaf.BlobAt(index);
        if (blob > 0)
            return heap.Blobs[blob];
        ReadOnlySpan<byte> value = _leaf.Values.At(index, ref _cursor);
        return blob == 0 ? ToItem(_leaf.Keys.IndexedAt(index), value) : new Item(JoinKey(index, blob), value);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private Item ToItem(ReadOnlySpan<byte> key, ReadOnlySpan<byte> stored) =>
        !stored.IsEmpty && stored[0] >= _firstCodedByte ? Decode(key, stored) : new Item(key, stored);

    [MethodImpl(MethodImplOptions.NoInlining)]
    private Item Decode(ReadOnlySpan<byte> key, ReadOnlySpan<byte> stored)
    {
        ReadOnlySpan<byte> value = ValueCoding.Decode(tree.Coding, stored, ReserveText(Numerals.MaxLength));
        _textLength += Math.Min(1 + value.Length, Numerals.MaxLength);
        return new Item(key, value);
    }

    private ReadOnlySpan<byte> JoinKey(int index, int blob)
    {
        Span<byte> buffer = ReserveText(SortedSetLayout.ScorePrefixBytes + heap.Blobs.Members[blob].Length);
        ReadOnlySpan<byte> key = heap.Blobs.KeyOf(_leaf, index, buffer);
        _textLength += key.Length;
        return key;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private Span<byte> ReserveText(int length)
    {
        if (_texts.Length - _textLength < length)
        {
            _texts = GC.AllocateUninitializedArray<byte>(Math.Clamp(4 * _texts.Length, Math.Max(length, MinTextBytes), MaxTextBytes));
            _textLength = 0;
        }

        return _texts.AsSpan(_textLength, length);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private readonly Node FindLeaf(in SearchKey key, out long itemsBefore)
    {
        Node node = heap[tree.Root];
        itemsBefore = 0;
        for (int level = tree.Level; level > 0; level--)
        {
            // The first separator of a node is not a bound.
            int child = Search(node, 1, key, out bool isSeparator) - (isSeparator ? 0 : 1);
            Node parent = node;
            node = heap[parent.ChildAt(child)];

            // Each comparison waits for the previous one. Loading the whole node at once overlaps their cache misses.
            if (tree.IsCold(level - 1))
                CacheHints.Prefetch(node.Start, level == 1 && tree.HasSharedMembers ? SharedLeafLines : TypicalLines);
            itemsBefore += parent.ItemsBefore(child);
        }

        return node;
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
        bool isScanning = _leafCount > 0 && (rank == _leafRank + _leafCount || rank == _leafRank - 1);
        Enter(node, rank - rest);
        if (_hasBlobs && isScanning && tree.IsCold(0))
            heap.Blobs.PrefetchMembers(node);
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
        _firstCodedByte = ValueCoding.FirstCodedByte(tree.HasCodedItems ? tree.Coding : TreeCoding.None);
    }

    /// <summary>Returns the first index from <paramref name="low"/> on whose key is not less than <paramref name="key"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private readonly int Search(Node node, int low, in SearchKey key, out bool isEqual) =>
        node.HasBlobs ? SearchWithBlobs(node, low, key.Bytes, out isEqual) : key.IndexIn(node, low, out isEqual);

    private readonly int SearchWithBlobs(Node node, int low, ReadOnlySpan<byte> key, out bool isEqual)
    {
        isEqual = false;
        for (int high = node.Count; low < high;)
        {
            int middle = (low + high) >>> 1;
            int order = heap.Blobs.CompareKey(node, middle, key);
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
