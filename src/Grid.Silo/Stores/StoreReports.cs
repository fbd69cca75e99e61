using System.Collections.Concurrent;
using Grid.Client;
using Grid.Formats.Operations;
using Grid.Node.Primaries;
using Grid.Node.Time;
using Grid.Replication.Stores;
using Grid.Replication.Time;

namespace Grid.Silo.Stores;

/// <summary>Provides the state of the backing stores on this silo's primaries. Thread-safe.</summary>
internal sealed class StoreReports(GridSettings settings, LocalShards shards, RegisteredStores stores, TimeProvider time)
{
    /// <summary>The reasons why the cluster has not recorded stores for a long time, by keyspace.</summary>
    public ConcurrentDictionary<string, string> Delays { get; } = new();

    /// <summary>Returns one status for each keyspace that has a store in the cluster or is registered here. It takes no lock.</summary>
    public BackingStoreStatus[] Read()
    {
        Instant now = time.Now;
        IEnumerable<ShardStoreStatus> known = settings.Current.Routing.Backed?.Select(
            static pair => new ShardStoreStatus(pair.Key, pair.Value)) ?? [];
        return [.. known.Concat(shards.Shards().SelectMany(shard => shards.Find(shard)?.Primary.StoreStatuses ?? []))
            .GroupBy(static status => status.Keyspace, status => Convert(status, now.ToWall(now.UnixMs)))
            .Select(static keyspace => keyspace.Aggregate(static (all, shard) => all.Combine(shard)))
            .OrderBy(static status => status.Keyspace, StringComparer.Ordinal)];
    }

    private BackingStoreStatus Convert(ShardStoreStatus status, long wallMs)
    {
        BackedKeyspace served = status.Settings;
        (bool isPreloading, long preloadedKeys) = stores.Node.Find(status.Keyspace)?.Preload ?? default;
        return new BackingStoreStatus
        {
            Keyspace = status.Keyspace,
            Mode = (BackingStoreMode)served.Mode,
            MaxUnsavedEntriesPerShard = served.MaxUnsavedEntries,
            UnsavedEntries = status.UnsavedEntries,
            OldestUnsavedAge = TimeSpan.FromMilliseconds(status.OldestUnsavedAtMs == 0 ? 0 : Math.Max(0, wallMs - status.OldestUnsavedAtMs)),
            SetAsideEntries = status.SetAsideEntries,
            IsFailing = status.IsFailing,
            FullShards = status.IsFull ? 1 : 0,
            LastError = status.LastError,
            LastErrorAt = status.LastError is null ? null : DateTimeOffset.FromUnixTimeMilliseconds(status.LastErrorAtMs),
            Problem = served.Problem ?? (served.IsPending ? Delays.GetValueOrDefault(status.Keyspace) : null),
            Refusal = served.Rules?.Refusal,
            IsPreloading = isPreloading,
            PreloadedKeys = preloadedKeys,
        };
    }
}
