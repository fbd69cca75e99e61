using Grid.Client.Contracts;
using Grid.Client.Routing;
using Grid.Formats.Operations;

namespace Grid.Client.Routes;

/// <summary>Transfers a <see cref="KeyspaceRouting"/> from a silo to a client.</summary>
internal static class ClusterInfoRouting
{
    /// <summary>Adds the part of a routing that clients need.</summary>
    public static ClusterInfo With(this ClusterInfo info, KeyspaceRouting routing)
    {
        info = routing.Backed is not { } backed ? info : info with
        {
            BackedKeyspaces = [.. backed.Keys],
            WriteThroughKeyspaces = [.. backed.Where(static pair => pair.Value.MayWriteThrough).Select(static pair => pair.Key)],
            IgnoredColumns = backed.Where(static pair => pair.Value.Rules is not null)
                .ToDictionary(static pair => pair.Key, static pair => pair.Value.Rules!.IgnoredColumns),
        };
        return routing.Version == KeyspaceRouting.InitialVersion ? info : info with
        {
            RoutingVersion = routing.BaseVersion,
            SingleShardKeyspaces = [.. routing.SingleShardKeyspaces],
            PrefixRules = routing.HasRules ? routing.RuleTexts() : null,
            Conversions = routing.Conversions,
        };
    }

    /// <summary>Returns the routing that a silo has sent.</summary>
    public static KeyspaceRouting ToRouting(this ClusterInfo info)
    {
        if (info.SingleShardKeyspaces is not { } singleShard)
            return KeyspaceRouting.Initial;
        Dictionary<string, KeyspaceRoute> routes = [];
        foreach ((string keyspace, string rules) in info.PrefixRules ?? [])
            routes[keyspace] = new KeyspaceRoute(KeyspaceRoute.ByKey, Since: 0) { Rules = PrefixRules.Parse(rules) };
        foreach (string keyspace in singleShard)
            routes[keyspace] = new KeyspaceRoute(RoutingExtensions.HomeShard(keyspace, info.ShardCount), Since: 0);
        return new KeyspaceRouting(info.RoutingVersion, routes) { Conversions = info.Conversions };
    }
}
