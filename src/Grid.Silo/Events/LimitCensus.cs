using Grid.Client.Contracts.Operator;
using Grid.Node.Copies;
using Grid.Node.Telemetry;
using Grid.Silo.Telemetry;

namespace Grid.Silo.Events;

/// <summary>Collects the usage of keyspaces that have settings on one silo, and merges it across silos.</summary>
internal static class LimitCensus
{
    /// <summary>Returns the usage in this silo's primaries, with this silo's limits.</summary>
    public static List<LimitedKeyspace> Of(CopyHost host, OperationMeter operations, GridOptions options) =>
    [
        .. options.LimitsInForce
            .Concat(options.Routing.SingleShardKeyspaces.Select(static name => KeyValuePair.Create(name, new KeyspaceLimits())))
            .DistinctBy(static limited => limited.Key)
            .Select(limited => Of(host, operations.TallyOf(limited.Key), limited.Key, limited.Value) with
            {
                SingleShard = options.Routing.IsSingleShard(limited.Key),
            }),
    ];

    /// <summary>Merges the reports of all silos by keyspace name.</summary>
    public static List<LimitedKeyspace> Merge(IEnumerable<LimitedKeyspace> all) =>
        [.. all.GroupBy(static one => one.Name, StringComparer.Ordinal).Select(static parts => parts.Aggregate(Sum)).OrderBy(static one => one.Name, StringComparer.Ordinal)];

    private static LimitedKeyspace Of(CopyHost host, OperationTally tally, string name, KeyspaceLimits limits)
    {
        long entries = 0;
        long bytes = 0;
        foreach (HostedCopy hosted in host.All)
        {
            if (hosted.Primary is not { IsDown: false })
                continue;
            (long moreEntries, long moreBytes) = hosted.Use(copy => !hosted.IsFreed && copy.Store.Find(name) is { } keyspace ? (keyspace.Entries, keyspace.EntryBytes) : default);
            entries += moreEntries;
            bytes += moreBytes;
        }

        return new LimitedKeyspace
        {
            Name = name,
            Entries = entries,
            EntriesMax = limits.EntriesMax,
            Bytes = bytes,
            BytesMax = limits.BytesMax,
            Eviction = limits.Eviction.ToString(),

            // Keyspaces beyond the limit on individually counted names share one tally.
            Evicted = tally.Keyspace == name ? tally.Evicted : 0,
            TimeToLive = KeyspaceLimits.Time(limits.TimeToLiveMs),
            IdleTime = KeyspaceLimits.Time(limits.IdleMs),
            LeasedCache = limits.LeasedCache ? CacheCensus.Of(host, name) : null,
            SettingsVersion = limits.KeptVersion,
        };
    }

    /// <summary>Uses the newest cluster-wide settings if silos differ. The others have not loaded them yet.</summary>
    private static LimitedKeyspace Sum(LimitedKeyspace one, LimitedKeyspace other) => (other.SettingsVersion > one.SettingsVersion ? other : one) with
    {
        Entries = one.Entries + other.Entries,
        Bytes = one.Bytes + other.Bytes,
        Evicted = one.Evicted + other.Evicted,
        LeasedCache = one.LeasedCache is { } first && other.LeasedCache is { } second
            ? CacheCensus.Sum(first, second)
            : one.LeasedCache ?? other.LeasedCache,
    };
}
