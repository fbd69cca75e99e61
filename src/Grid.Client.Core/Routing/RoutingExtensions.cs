using System.Text;
using Grid.Formats.Operations;

namespace Grid.Client.Routing;

/// <summary>Maps keys to shards under a <see cref="KeyspaceRouting"/>.</summary>
internal static class RoutingExtensions
{
    /// <summary>Returns the shard of a key in a keyspace.</summary>
    public static int ShardOf(this KeyspaceRouting routing, string keyspace, ReadOnlySpan<byte> key, int shardCount) =>
        routing.ShardOf(keyspace, key, shardCount, keyHash: null);

    /// <summary>The same for a caller that may already have the XxHash3 of the whole key.</summary>
    public static int ShardOf(this KeyspaceRouting routing, string keyspace, ReadOnlySpan<byte> key, int shardCount, ulong? keyHash)
    {
        if (routing.HomeOf(keyspace) is not KeyspaceRoute.ByKey and var home)
            return home;
        ReadOnlySpan<byte> routed = routing.RoutedPartOf(keyspace, key);
        return keyHash is { } known && routed.Length == key.Length && !HashTag.TryGet(key, out _)
            ? ShardHash.ShardOfHash(known, shardCount)
            : ShardHash.Shard(routed, shardCount);
    }

    /// <summary>Returns the shard of a key in the keyspace that has this placement.</summary>
    public static int ShardOf(this KeyPlacement placement, ReadOnlySpan<byte> key, int shardCount) =>
        placement.Home != KeyspaceRoute.ByKey ? placement.Home : ShardHash.Shard(placement.RoutedPartOf(key), shardCount);

    /// <summary>Returns the shard of a single-shard keyspace: that of its name as a key. This is part of the data format.</summary>
    public static int HomeShard(string keyspace, int shardCount) => ShardHash.Shard(Encoding.UTF8.GetBytes(keyspace), shardCount);
}
