using Grid.Replication.Comparison;

namespace Grid.Replication.Regions;

/// <summary>The consecutive <see cref="HashRanges"/> of a keyspace that one call between regions compares.</summary>
/// <param name="Keyspace">The keyspace.</param>
/// <param name="Bits">From 1 to <see cref="HashRanges.MaxBits"/>.</param>
/// <param name="First">The first range.</param>
/// <param name="Count">The number of ranges, at most <see cref="MaxCount"/>.</param>
internal readonly record struct RangePage(string Keyspace, int Bits, long First, int Count)
{
    public const int MaxCount = 2048;

    public HashRanges Ranges => new(Bits);

    public bool IsValid => Bits is >= 1 and <= HashRanges.MaxBits && Count is >= 1 and <= MaxCount && First >= 0
        && First <= Ranges.Count - Count;

    /// <summary>Returns the pages that cover a keyspace, with 8 to 16 entries in a range.</summary>
    public static IEnumerable<RangePage> Cover(string keyspace, long entries)
    {
        HashRanges ranges = new(Math.Max(1, HashRanges.For(entries, entriesPerRange: 8).Bits));
        for (long first = 0; first < ranges.Count; first += MaxCount)
            yield return new RangePage(keyspace, ranges.Bits, first, (int)Math.Min(MaxCount, ranges.Count));
    }
}
