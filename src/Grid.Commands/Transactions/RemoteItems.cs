using System.Runtime.InteropServices;
using Grid.Formats.Binary;
using Grid.Formats.Collections;

namespace Grid.Commands.Transactions;

/// <summary>The fetched items of one version of a collection on another shard. A miss is reported to the entry, and returns a guess.</summary>
internal sealed class RemoteItems(RemoteEntry entry, long count, bool isTree)
{
    private const int OverheadBytesPerItem = 24;

    /// <summary>The number of new items up to which inserting each is cheaper than sorting all.</summary>
    private const int MaxInsertedItems = 16;

    /// <summary>A search that misses within this many ranks of the last read item continues a walk.</summary>
    private const int MaxStride = 16;

    /// <summary>The rounds after which a call reads ahead of a walk, and those after which it may fetch all items.</summary>
    private const int RoundsBeforeWalk = 2;
    private const int RoundsBeforeWhole = 8;

    /// <summary>The largest average size of items that are fetched before they are missed.</summary>
    private const int MaxReadAheadItemBytes = 4 << 10;
    private const int MaxWholeBytes = 16 << 20;

    /// <summary>The size of the fetched items up to which <see cref="DemandFirst"/> requests them again.</summary>
    private const int MaxRefetchedBytes = 64 << 10;

    /// <summary>A rank, an empty key and an empty value.</summary>
    private const int MinReplyBytesPerItem = 3;

    /// <summary>In the order of their ranks, and so of their keys.</summary>
    private readonly List<FetchedItem> _items = [];
    private long _lastReadRank;
    private long _reads;
    private long _readsBeforeRound;
    private int _rounds;
    private bool _hasMissedInRound;

    /// <summary>The number of items that <see cref="DemandFirst"/> has requested in this round.</summary>
    private long _demanded;

    /// <summary>The number of items in the collection.</summary>
    public long Count => count;

    /// <inheritdoc cref="Collection.IsTree"/>
    public bool IsTree => isTree;

    public long FetchedBytes { get; private set; }

    public Item At(long rank)
    {
        int index = IndexOf(rank);
        bool isListed = index < _items.Count && _items[index].Rank == rank;
        if (isListed && _items[index].HasValue)
        {
            NoteRead(rank);
            return _items[index].Item;
        }

        // A large value is fetched without neighbors. Elsewhere, the nearest item is the most likely to have the layout of the missing one.
        (long start, long end) = isListed ? (rank, rank + 1) : GapBefore(index);
        entry.GuardGroup(missesValue: isListed);
        entry.MissRank(rank, start, end);
        ReadAhead(start, end, isSearch: false);
        bool takesPrevious = !isListed && index > 0 && (index == _items.Count || rank - start < end - rank);
        return _items.Count == 0 ? default : _items[takesPrevious ? index - 1 : index].Item;
    }

    /// <inheritdoc cref="Collection.Find"/>
    public bool Find(ReadOnlySpan<byte> key, out long rank)
    {
        int low = 0;
        for (int high = _items.Count; low < high;)
        {
            int middle = (low + high) >>> 1, order = _items[middle].Item.Key.SequenceCompareTo(key);
            if (order == 0)
            {
                rank = _items[middle].Rank;
                NoteRead(rank);
                return true;
            }

            (low, high) = order < 0 ? (middle + 1, high) : (low, middle);
        }

        (rank, long end) = GapBefore(low);
        if (rank == end)
        {
            NoteRead(rank);
            return false;
        }

        entry.MissKey(key);
        ReadAhead(rank, end, isSearch: true);
        return false;
    }

    /// <summary>Returns whether the items below a rank have been fetched. Otherwise it reports a miss, and requests them.</summary>
    public bool DemandFirst(long end)
    {
        int first = 0;
        while (first < _items.Count && _items[first] is { HasValue: true } item && item.Rank == first)
            first++;
        if (first >= end)
            return true;

        // A reply can repeat the few leading items more cheaply than the member items of a partial range.
        entry.GuardGroup(missesValue: true);
        entry.MissRanks(FetchedBytes <= MaxRefetchedBytes ? 0 : first, end);
        _demanded = Math.Max(_demanded, end);
        return false;
    }

    /// <inheritdoc cref="RemoteEntry.Accept"/>
    public void Accept(ref SpanReader reader, byte[] reply)
    {
        _items.EnsureCapacity(_items.Count + (int)Math.Min(_demanded, reader.Remaining / MinReplyBytesPerItem));
        _demanded = 0;
        int added = 0;
        int firstUnmerged = 0;
        bool isOrdered = true;
        _rounds++;
        _readsBeforeRound = _reads;
        _hasMissedInRound = false;
        FetchedBytes -= reader.Position;
        for (long tag; (tag = reader.ReadVarLong()) != 0;)
        {
            FetchedItem item = new((tag >> 1) - 1, reply, reader.Position, HasValue: (tag & 1) != 0);
            Item.Read(ref reader);
            FetchedBytes += OverheadBytesPerItem;
            if (++added <= MaxInsertedItems)
            {
                Insert(item);
                firstUnmerged = _items.Count;
                continue;
            }

            isOrdered &= _items.Count == firstUnmerged || _items[^1].Rank < item.Rank;
            _items.Add(item);
        }

        FetchedBytes += reader.Position;
        if (added > MaxInsertedItems)
            Merge(firstUnmerged, isOrdered);
    }

    private void NoteRead(long rank)
    {
        _lastReadRank = rank;
        _reads++;
    }

    /// <summary>Requests more items at a round's first miss, in proportion to the reads, for a loop that guesses don't help.</summary>
    private void ReadAhead(long gapStart, long gapEnd, bool isSearch)
    {
        bool isFirst = !_hasMissedInRound;
        _hasMissedInRound = true;
        if (!isFirst || _rounds < RoundsBeforeWalk || !entry.MayReadAhead || entry.StoredBytes > count * MaxReadAheadItemBytes)
            return;
        long length = MaxStride + _reads - _readsBeforeRound;
        if (_rounds >= RoundsBeforeWhole && _reads >= count && entry.StoredBytes <= MaxWholeBytes)
            RequestGaps();
        else if (isSearch && gapStart - _lastReadRank is >= 0 and <= MaxStride)
            entry.RequestRanks(gapStart, Math.Min(gapEnd, gapStart + length));
        else if (isSearch && _lastReadRank - gapEnd is >= 0 and <= MaxStride)
            entry.RequestRanks(Math.Max(gapStart, gapEnd - length), gapEnd);
    }

    private void RequestGaps()
    {
        for (int index = 0; index <= _items.Count; index++)
        {
            if (GapBefore(index) is var (start, end) && start < end)
                entry.RequestRanks(start, end);
        }
    }

    /// <summary>Returns the index of the first item whose rank is not less than <paramref name="rank"/>.</summary>
    private int IndexOf(long rank)
    {
        if (rank < _items.Count && _items[(int)rank].Rank == rank)
            return (int)rank;
        int low = 0;
        for (int high = _items.Count; low < high;)
        {
            int middle = (low + high) >>> 1;
            (low, high) = _items[middle].Rank < rank ? (middle + 1, high) : (low, middle);
        }

        return low;
    }

    private (long Start, long End) GapBefore(int index) =>
        (index > 0 ? _items[index - 1].Rank + 1 : 0, index < _items.Count ? _items[index].Rank : count);

    private void Insert(FetchedItem item)
    {
        int index = IndexOf(item.Rank);
        if (index == _items.Count || _items[index].Rank != item.Rank)
            _items.Insert(index, item);
        else if (item.HasValue)
            _items[index] = item;
    }

    /// <summary>Merges the items from an index on with the earlier ones. Of two with one rank, it keeps one that has its value.</summary>
    private void Merge(int firstNew, bool areNewOrdered)
    {
        Span<FetchedItem> items = CollectionsMarshal.AsSpan(_items);
        if (!areNewOrdered)
            items[firstNew..].Sort(static (left, right) => left.Rank.CompareTo(right.Rank));
        int kept = firstNew;
        while (kept > 0 && items[kept - 1].Rank >= items[firstNew].Rank)
            kept--;
        FetchedItem[] displaced = items[kept..firstNew].ToArray();
        for (int older = 0, newer = firstNew; older < displaced.Length || newer < items.Length;)
        {
            bool takesOlder = newer == items.Length || (older < displaced.Length && displaced[older].Rank <= items[newer].Rank);
            FetchedItem item = takesOlder ? displaced[older++] : items[newer++];
            if (kept == 0 || items[kept - 1].Rank != item.Rank)
                items[kept++] = item;
            else if (item.HasValue)
                items[kept - 1] = item;
        }

        _items.RemoveRange(kept, _items.Count - kept);
    }

    /// <summary>An item in a reply. A large value is left out until the call reads it.</summary>
    private readonly record struct FetchedItem(long Rank, byte[] Reply, int Position, bool HasValue)
    {
        public Item Item
        {
            get
            {
                SpanReader reader = new(Reply.AsSpan(Position));
                return Item.Read(ref reader);
            }
        }
    }
}
