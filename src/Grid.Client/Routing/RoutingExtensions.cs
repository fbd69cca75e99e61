using System.Text;
using Grid.Formats.Operations;

namespace Grid.Client.Routing;

/// <summary>Maps keys to shards under a <see cref="KeyspaceRouting"/>.</summary>
internal static class RoutingExtensions
{
    /// <summary>Returns the shard of a key in a keyspace.</summary>
    public static int ShardOf(this KeyspaceRouting routing, string keyspace, ReadOnlySpan<byte> key, int shardCount) =>
        routing.HomeOf(keyspace) is not KeyspaceRoute.ByKey and var home
            ? home
            : ShardHash.Shard(routing.RoutedPartOf(keyspace, key), shardCount);

    /// <summary>Returns the shard of a key in the keyspace that has this placement.</summary>
    public static int ShardOf(this KeyPlacement placement, ReadOnlySpan<byte> key, int shardCount) =>
        placement.Home != KeyspaceRoute.ByKey ? placement.Home : ShardHash.Shard(placement.RoutedPartOf(key), shardCount);

    /// <summary>Returns the shard of a single-shard keyspace: that of its name as a key. This is part of the data format.</summary>
    public static int HomeShard(string keyspace, int shardCount) => ShardHash.Shard(Encoding.UTF8.GetBytes(keyspace), shardCount);
}
