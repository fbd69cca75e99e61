using System.Text;
using Grid.Client.Contracts;
using Grid.Formats.Operations;

namespace Grid.Client.Routing;

/// <summary>Maps keys to shards under a <see cref="KeyspaceRouting"/>, and transfers the routing to clients.</summary>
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

    /// <summary>Adds the part of a routing that clients need.</summary>
    public static ClusterInfo With(this ClusterInfo info, KeyspaceRouting routing) => routing.Version == KeyspaceRouting.InitialVersion
        ? info
        : info with
        {
            RoutingVersion = routing.BaseVersion,
            SingleShardKeyspaces = [.. routing.SingleShardKeyspaces],
            PrefixRules = routing.HasRules ? routing.RuleTexts() : null,
        };

    /// <summary>Returns the routing that a silo has sent.</summary>
    public static KeyspaceRouting ToRouting(this ClusterInfo info)
    {
        if (info.SingleShardKeyspaces is not { } singleShard)
            return KeyspaceRouting.Initial;
        Dictionary<string, KeyspaceRoute> routes = [];
        foreach ((string keyspace, string rules) in info.PrefixRules ?? [])
            routes[keyspace] = new KeyspaceRoute(KeyspaceRoute.ByKey, Since: 0) { Rules = PrefixRules.Parse(rules) };
        foreach (string keyspace in singleShard)
            routes[keyspace] = new KeyspaceRoute(HomeShard(keyspace, info.ShardCount), Since: 0);
        return new KeyspaceRouting(info.RoutingVersion, routes);
    }
}
