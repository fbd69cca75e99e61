using Grid.Formats.Queries;

namespace Grid.Commands.Queries;

/// <summary>An immutable set of item keys, as sorted, disjoint intervals. It does not depend on the items that an index has.</summary>
internal sealed class KeyRanges
{
    /// <summary>Sorts after every item, because an item starts with a small tag.</summary>
    public static readonly byte[] Last = [byte.MaxValue];

    /// <summary>Creates the union of intervals, each of which excludes its end.</summary>
    public KeyRanges(params IEnumerable<(byte[] Start, byte[] End)> intervals)
    {
        List<(byte[] Start, byte[] End)> merged = [];
        foreach ((byte[] start, byte[] end) in intervals.OrderBy(static interval => interval.Start, ByteOrder.Instance))
        {
            if (!IsBefore(start, end))
                continue;
            if (merged is not [.., var last] || IsBefore(last.End, start))
                merged.Add((start, end));
            else if (IsBefore(last.End, end))
                merged[^1] = (last.Start, end);
        }

        Intervals = [.. merged];
    }

    public (byte[] Start, byte[] End)[] Intervals { get; }

    /// <summary>Returns the interval of the keys that start with a prefix.</summary>
    public static (byte[] Start, byte[] End) StartingWith(byte[] prefix)
    {
        int last = prefix.AsSpan().LastIndexOfAnyExcept(byte.MaxValue);
        return (prefix, last < 0 ? Last : [.. prefix.AsSpan(0, last), (byte)(prefix[last] + 1)]);
    }

    public KeyRanges Union(KeyRanges other) => new(Intervals.Concat(other.Intervals));

    public KeyRanges Except(KeyRanges other) => Complement().Union(other).Complement();

    public KeyRanges Intersect(KeyRanges other) => Except(other.Complement());

    private static bool IsBefore(byte[] left, byte[] right) => ByteOrder.Instance.Compare(left, right) < 0;

    private KeyRanges Complement() =>
        new(Intervals.Select(static interval => interval.End).Prepend([]).Zip(Intervals.Select(static interval => interval.Start).Append(Last)));
}
