using Grid.Storage;
using Grid.Storage.Eviction;

namespace Grid.Replication.Capacity;

/// <summary>
/// The next victims of all shards that could make room under one limit. They decide which entries are cold enough to evict. Immutable.
/// </summary>
/// <remarks>
/// Within a keyspace, its policy ranks the entries. Between keyspaces, the time of the last use does. An entry that is nearly as cold as
/// the coldest nominee qualifies too, so that shards with similar data evict for their own writes without waiting for each other.
/// </remarks>
internal sealed class Nominees
{
    /// <summary>An entry may be more recent than the coldest by 1/N of that one's age.</summary>
    private const int TolerancePart = 4;

    private readonly Dictionary<string, (KeyspaceUsage Coldest, VictimRank Median)> _byKeyspace = [];

    /// <summary>The nominees, coldest first.</summary>
    private readonly List<(ShardAccount Shard, string? Owner, KeyspaceUsage Usage)> _all = [];

    /// <param name="shards">The shards. Those without a primary are skipped.</param>
    /// <param name="keyspace">The only keyspace to consider, or null for all.</param>
    public Nominees(IEnumerable<ShardAccount> shards, string? keyspace)
    {
        Comparer<VictimRank> byRank = Comparer<VictimRank>.Create(VictimRank.Compare);
        var keyspaces = shards
            .Where(static shard => shard.Owner is not null)
            .SelectMany(static shard => shard.Keyspaces.Values, static (shard, usage) => (Shard: shard, shard.Owner, Usage: usage))
            .Where(one => one.Usage.Nominee is not null && (keyspace ?? one.Usage.Keyspace) == one.Usage.Keyspace)
            .OrderBy(static one => RankOf(one.Usage), byRank)
            .ThenBy(static one => one.Shard.Shard)
            .GroupBy(static one => one.Usage.Keyspace, static (_, all) => all.ToArray())
            .OrderBy(static all => RankOf(all[0].Usage).LastUse);
        foreach (var all in keyspaces)
        {
            _byKeyspace[all[0].Usage.Keyspace] = (all[0].Usage, RankOf(all[(all.Length - 1) / 2].Usage));
            _all.AddRange(all);
        }
    }

    public bool IsEmpty => _all.Count == 0;

    /// <summary>Returns whether an entry may be evicted. That is always true of the coldest nominee.</summary>
    /// <param name="keyspace">The entry's keyspace.</param>
    /// <param name="rank">The entry's rank.</param>
    /// <param name="entries">The number of entries in its shard's part of the keyspace.</param>
    /// <param name="now">The time on the <see cref="UseClock"/>.</param>
    public bool IsCold(string keyspace, VictimRank rank, long entries, long now)
    {
        if (_byKeyspace.TryGetValue(keyspace, out var peers) && VictimRank.Compare(rank, RankOf(peers.Coldest)) > 0)
        {
            // The best of a full sample is cold among its neighbors. Among a few entries, even the best can be hot.
            bool isOneOfFew = entries < Keyspace.SampleEntries;
            if (!IsNear(rank, peers.Coldest, now) || (isOneOfFew && VictimRank.Compare(rank, peers.Median) > 0))
                return false;
        }

        return IsEmpty || keyspace == _all[0].Usage.Keyspace || IsAsOld(rank, RankOf(_all[0].Usage), now);
    }

    /// <summary>Returns the shard on <paramref name="silo"/> that should evict next, or null if none of them has a cold nominee.</summary>
    public ShardAccount? FindEvictor(string silo, long now)
    {
        foreach ((ShardAccount shard, string? owner, KeyspaceUsage usage) in _all)
        {
            if (owner == silo && IsCold(usage, now))
                return shard;
        }

        return null;
    }

    /// <summary>Returns the part of an excess that the primaries on <paramref name="silo"/> evict. The parts of all silos add up to it.</summary>
    public Amount ShareOf(Amount excess, string silo, long now)
    {
        string?[] owners = [.. _all.Where(one => IsCold(one.Usage, now)).Select(static one => one.Owner).Distinct()];
        if (!owners.Contains(silo))
            return default;
        Amount share = excess / owners.Length;
        return owners[0] == silo ? excess - (share * (owners.Length - 1)) : share;
    }

    private static VictimRank RankOf(in KeyspaceUsage usage) => usage.Nominee!.Value;

    private static bool IsAsOld(VictimRank rank, VictimRank coldest, long now) =>
        rank.LastUse - coldest.LastUse <= Math.Max(now - coldest.LastUse, 0) / TolerancePart;

    private static bool IsNear(VictimRank rank, in KeyspaceUsage usage, long now)
    {
        VictimRank coldest = RankOf(usage);
        if (coldest == VictimRank.Expired)
            return false;
        return usage.Policy == EvictionPolicy.SoonestToExpire
            ? rank.Score - coldest.Score <= (coldest.Score - UseClock.ToMs(coldest.LastUse)) / TolerancePart
            : rank.Score - coldest.Score < KeyUsageTracker.CountPerUse && IsAsOld(rank, coldest, now);
    }

    private bool IsCold(in KeyspaceUsage usage, long now) => IsCold(usage.Keyspace, RankOf(usage), usage.Used.Entries, now);
}
