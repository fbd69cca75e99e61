using Grid.Client.Contracts.Operator;
using Grid.Node.Copies;
using Grid.Replication.Copies;
using Grid.Replication.HotKeys;
using Grid.Replication.Time;

namespace Grid.Silo.Operators;

/// <summary>Reports the hot keys, large keys and busy shards of a silo's copies.</summary>
internal static class KeyActivityCensus
{
    public static KeyActivity Of(CopyHost host, Instant now) =>
        KeyActivity.Merge(host.All.Select(hosted => hosted.Use(copy => IsServing(hosted) ? Of(copy, now) : null)));

    /// <summary>The caller holds the copy's lock.</summary>
    public static KeyActivity Of(ShardCopy copy, Instant now)
    {
        (long uses, CountedKey[] hot) = copy.Sampler.EstimateRates(now.MonotonicMs);
        SizedKey[] large = copy.Sampler.Large.Measure(copy.Store, now.UnixMs);
        return new KeyActivity(
            [.. hot.Select(key => new HotKey(ReportedKey.Of(key.Keyspace, key.Key), copy.Shard, key.Count))],
            [.. large.Select(key => new LargeKey(ReportedKey.Of(key.Keyspace, key.Key), copy.Shard, key.Bytes))],
            uses > 0 ? [new BusyShard(copy.Shard, copy.Name.Silo, uses)] : []);
    }

    private static bool IsServing(HostedCopy hosted) => hosted.Primary is { IsDown: false } || hosted.Copy.ReadLease is not null;
}
