using Grid.Storage.Collections;
using Grid.Storage.SecondaryIndexes;

namespace Grid.Commands.Queries;

/// <summary>A set of an index's items, as sorted, disjoint intervals of their ranks. It is valid until the index changes.</summary>
internal readonly struct Ranks
{
    private readonly (long Start, long End)[] _intervals = [];
    private readonly int _length;

    /// <summary>Finds the items whose keys are in a set.</summary>
    public Ranks(SecondaryIndex index, KeyRanges keys)
    {
        TreeReader items = index.Read();
        foreach ((byte[] startKey, byte[] endKey) in index.Count > 0 ? keys.Intervals : [])
        {
            // Most shards have no item for a selective query, which one search shows.
            long start = RankOf(startKey);
            if (start == index.Count || items.At(start).Key.SequenceCompareTo(endKey) >= 0)
                continue;
            long end = RankOf(endKey);
            if (_length == 0)
                _intervals = new (long, long)[keys.Intervals.Length];
            _intervals[_length++] = (start, end);
            Count += end - start;
        }

        long RankOf(byte[] key)
        {
            // A key that is only a tag is the open end of a range, which usually needs no search.
            if (key.Length == 1 && items.At(0).Key.SequenceCompareTo(key) >= 0)
                return 0;
            if (key.Length == 1 && items.At(index.Count - 1).Key.SequenceCompareTo(key) < 0)
                return index.Count;
            items.Find(key, out long rank);
            return rank;
        }
    }

    public long Count { get; }

    public bool Contains(long rank) => Next(rank - 1) == rank;

    /// <summary>Returns the lowest rank above a rank, or -1.</summary>
    public long Next(long rank) =>
        FirstEndingAfter(rank + 1) is var at && at < _length ? Math.Max(rank + 1, _intervals[at].Start) : -1;

    /// <summary>Returns the highest rank below a rank, or -1.</summary>
    public long Previous(long rank)
    {
        int at = FirstEndingAfter(rank - 1);
        return at < _length && _intervals[at].Start < rank ? rank - 1 : at > 0 ? _intervals[at - 1].End - 1 : -1;
    }

    private int FirstEndingAfter(long rank)
    {
        int low = 0;
        for (int high = _length; low < high;)
        {
            int middle = (low + high) >>> 1;
            (low, high) = _intervals[middle].End > rank ? (low, middle) : (middle + 1, high);
        }

        return low;
    }
}
