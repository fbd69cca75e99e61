using Grid.Client.Contracts.Operator;
using Grid.Node.Copies;
using Grid.Replication.Primary.Caches;

namespace Grid.Silo.Events;

/// <summary>Collects the cache leases that a silo's primaries have granted, and merges them across shards and silos.</summary>
internal static class CacheCensus
{
    /// <summary>The number of holders that a status names.</summary>
    private const int MaxNames = 1024;

    public static bool HasHolders(CopyHost host) => Collect(host, static leases => leases.Holders.Count).Any(static count => count > 0);

    /// <summary>Returns the number of clients that have a session with any of the primaries.</summary>
    public static int CountHolders(CopyHost host) =>
        Collect(host, static leases => leases.Holders.Select(static holder => holder.Client).ToArray())
            .SelectMany(static clients => clients).Distinct().Count();

    public static LeasedCacheStatus Of(CopyHost host, string keyspace) =>
        Collect(host, leases => Of(leases, keyspace)).Aggregate(new LeasedCacheStatus(), Sum);

    public static LeasedCacheStatus Sum(LeasedCacheStatus one, LeasedCacheStatus other) =>
        (other.LastBarredAt > (one.LastBarredAt ?? DateTimeOffset.MinValue) ? other : one) with
        {
            Holders = [.. one.Holders.Union(other.Holders).Order(StringComparer.Ordinal).Take(MaxNames)],
            Hits = one.Hits + other.Hits,
            Misses = one.Misses + other.Misses,
        };

    private static LeasedCacheStatus Of(CacheLeases leases, string keyspace)
    {
        CachedKeyspace? cached = leases.FindKeyspace(keyspace);
        CacheDelay? delay = leases.LastDelay is { } last && last.Keyspaces.Contains(keyspace) ? last : null;
        return new LeasedCacheStatus
        {
            Holders = [.. leases.Holders.Where(holder => !holder.IsRevoked && holder.Request.Permits(keyspace)).Select(static one => one.Name)],
            Hits = cached?.Hits ?? 0,
            Misses = cached?.Misses ?? 0,
            LastBarred = delay?.Holder,
            LastBarredAt = delay is null ? null : DateTimeOffset.FromUnixTimeMilliseconds(delay.UnixMs),
        };
    }

    private static IEnumerable<T> Collect<T>(CopyHost host, Func<CacheLeases, T> select)
    {
        foreach (HostedCopy hosted in host.All)
        {
            if (hosted.Primary is { IsDown: false } primary)
                yield return hosted.Use(_ => select(primary.Caches));
        }
    }
}
