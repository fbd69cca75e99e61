namespace Grid.Storage.Eviction;

/// <summary>How valuable an entry is. The ranks of one keyspace are comparable across shards, and the lowest is evicted first.</summary>
/// <param name="Score">The use count for LFU, the expiry for <see cref="EvictionPolicy.SoonestToExpire"/>, and 0 for LRU.</param>
/// <param name="LastUse">The time of the last use on the <see cref="UseClock"/>, which is also comparable across keyspaces.</param>
internal readonly record struct VictimRank(long Score, long LastUse)
{
    /// <summary>The rank of an expired entry, which is below all others.</summary>
    public static VictimRank Expired { get; } = new(-1, 0);

    public static int Compare(VictimRank left, VictimRank right) =>
        left.Score != right.Score ? left.Score.CompareTo(right.Score) : left.LastUse.CompareTo(right.LastUse);
}
