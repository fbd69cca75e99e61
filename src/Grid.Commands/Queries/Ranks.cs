using Grid.Storage.SecondaryIndexes;

namespace Grid.Commands.Queries;

/// <summary>An immutable set of an index's items, as sorted, disjoint intervals of their ranks.</summary>
internal sealed class Ranks
{
    private readonly List<(long Start, long End)> _intervals = [];

    /// <summary>Creates the union of intervals, each of which excludes its end.</summary>
    public Ranks(params IEnumerable<(long Start, long End)> intervals)
    {
        foreach ((long start, long end) in intervals.Where(static interval => interval.Start < interval.End).Order())
        {
            if (_intervals is [.., var last] && start <= last.End)
                _intervals[^1] = (last.Start, Math.Max(last.End, end));
            else
                _intervals.Add((start, end));
        }
    }

    public long Count => _intervals.Sum(static interval => interval.End - interval.Start);

    /// <summary>Returns the interval of the items whose keys start with a prefix.</summary>
    public static (long Start, long End) StartingWith(SecondaryIndex index, byte[] prefix)
    {
        int last = prefix.AsSpan().LastIndexOfAnyExcept(byte.MaxValue);
        return (index.RankOf(prefix), last < 0 ? index.Count : index.RankOf([.. prefix.AsSpan(0, last), (byte)(prefix[last] + 1)]));
    }

    public Ranks Union(Ranks other) => new(_intervals.Concat(other._intervals));

    public Ranks Except(Ranks other) => Complement().Union(other).Complement();

    public Ranks Intersect(Ranks other) => Except(other.Complement());

    public Ranks Within(long start, long end) =>
        new(_intervals.Select(interval => (Math.Max(start, interval.Start), Math.Min(end, interval.End))));

    public bool Contains(long rank) => Next(rank - 1) == rank;

    /// <summary>Returns the lowest rank above a rank, or -1.</summary>
    public long Next(long rank) =>
        FirstEndingAfter(rank + 1) is var at && at < _intervals.Count ? Math.Max(rank + 1, _intervals[at].Start) : -1;

    /// <summary>Returns the highest rank below a rank, or -1.</summary>
    public long Previous(long rank)
    {
        int at = FirstEndingAfter(rank - 1);
        return at < _intervals.Count && _intervals[at].Start < rank ? rank - 1 : at > 0 ? _intervals[at - 1].End - 1 : -1;
    }

    private Ranks Complement() =>
        new(_intervals.Select(static interval => interval.End).Prepend(0)
            .Zip(_intervals.Select(static interval => interval.Start).Append(long.MaxValue)));

    private int FirstEndingAfter(long rank)
    {
        int low = 0;
        for (int high = _intervals.Count; low < high;)
        {
            int middle = (low + high) >>> 1;
            (low, high) = _intervals[middle].End > rank ? (low, middle) : (middle + 1, high);
        }

        return low;
    }
}
