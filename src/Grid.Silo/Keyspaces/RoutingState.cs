using System.Collections.Frozen;
using System.Text.Json.Serialization;
using Grid.Client.Routing;
using Grid.Formats.Operations;

namespace Grid.Silo.Keyspaces;

/// <summary>The stored form of <see cref="KeyspaceRouting"/>. Persisted: never reuse a field ID or change its meaning.</summary>
/// <remarks>The setters are for serializers. A change creates a new instance.</remarks>
[GenerateSerializer, Alias("Grid.RoutingState")]
internal sealed record RoutingState
{
    /// <summary>The limit on single-shard keyspaces, and separately on those with rules and the former ones that are remembered.</summary>
    public const int MaxKeyspaces = 1024;

    /// <summary>Follows the wall clock, so that a client that has outlived another cluster does not state this cluster's version.</summary>
    [Id(0)] public long Version { get; set; } = KeyspaceRouting.InitialVersion;

    /// <inheritdoc cref="KeyspaceRouting.Floor"/>
    [Id(1)] public long Floor { get; set; }

    /// <summary>The single-shard keyspaces, each with the version that last changed it.</summary>
    [Id(2)] public Dictionary<string, long> SingleShard { get; set; } = [];

    /// <summary>The other keyspaces that have been part of a change, each with the version that last changed it.</summary>
    [Id(3)] public Dictionary<string, long> ByKey { get; set; } = [];

    /// <summary>The keyspaces of the change in progress.</summary>
    [Id(4)] public List<string> Frozen { get; set; } = [];

    /// <summary>Identifies the change in progress; empty if there is none.</summary>
    [Id(5)] public string ChangeId { get; set; } = "";

    /// <summary>The <see cref="PrefixRules.Text"/> by keyspace, or null.</summary>
    [Id(6)] public Dictionary<string, string>? Rules { get; set; }

    /// <summary>The latest conversion, or null. While it is active, it is the change in progress, and only a run can end it.</summary>
    [Id(7)] public RuleConversion? Conversion { get; set; }

    /// <summary>For each keyspace with a backing store, whether that receives the writes, or null.</summary>
    [Id(8)]
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public Dictionary<string, bool>? Stores { get; set; }

    internal bool IsConverting => Conversion is { IsActive: true };

    /// <inheritdoc cref="KeyspaceRouting.Conversions"/>
    internal long Conversions => Conversion?.Number ?? 0;

    /// <summary>Returns the routing of a cluster without data, in which some keyspaces have the rule for BullMQ.</summary>
    public static RoutingState ForNewCluster(IReadOnlyCollection<string> keyspaces, DateTimeOffset now) =>
        new RoutingState { Rules = keyspaces.ToDictionary(static name => name, static _ => PrefixRules.BullMq) }
            .Freeze(keyspaces, changeId: "")
            .Thaw([], now);

    /// <summary>Returns the text of a keyspace's prefix rules, which is empty if it has none.</summary>
    public string RulesOf(string keyspace) => Rules?.GetValueOrDefault(keyspace) ?? "";

    /// <summary>Replaces the prefix rules of frozen keyspaces. <see cref="Thaw"/> must follow before the state is stored.</summary>
    public RoutingState WithRules(IEnumerable<string> keyspaces, string rules)
    {
        Dictionary<string, string> next = new(Rules ?? []);
        foreach (string keyspace in keyspaces)
        {
            if (rules.Length == 0)
                next.Remove(keyspace);
            else
                next[keyspace] = rules;
        }

        return this with { Rules = next.Count == 0 ? null : next };
    }

    public bool HasStore(string keyspace) => Stores?.ContainsKey(keyspace) is true;

    /// <summary>Gives frozen keyspaces backing stores, or removes them with null. <see cref="Thaw"/> must follow.</summary>
    public RoutingState WithStores(IEnumerable<string> keyspaces, bool? storesWrites)
    {
        Dictionary<string, bool> next = new(Stores ?? []);
        foreach (string keyspace in keyspaces)
        {
            if (storesWrites is null)
                next.Remove(keyspace);
            else
                next[keyspace] = storesWrites.Value;
        }

        return this with { Stores = next.Count == 0 ? null : next };
    }

    /// <summary>Records a step of the conversion of the frozen keyspace. Each step has its own version, so that silos save it.</summary>
    public RoutingState With(RuleConversion conversion, DateTimeOffset now)
    {
        RoutingState next = this with { Conversion = conversion };
        if (conversion.IsActive)
            return next.Advance(now);
        return (conversion.CancelReason is null ? next.WithRules([conversion.Keyspace], conversion.Rules) : next).Thaw([], now);
    }

    /// <summary>Begins a change.</summary>
    public RoutingState Freeze(IEnumerable<string> keyspaces, string changeId) => this with { Frozen = [.. keyspaces], ChangeId = changeId };

    /// <summary>Ends the change in progress. Every frozen keyspace gets the new version, so that rejected clients refresh their routing.</summary>
    /// <param name="switched">The frozen keyspaces that move into or out of a single shard.</param>
    /// <param name="now">The wall-clock time.</param>
    public RoutingState Thaw(IReadOnlyCollection<string> switched, DateTimeOffset now)
    {
        RoutingState next = Advance(now) with { SingleShard = new(SingleShard), ByKey = new(ByKey), Frozen = [], ChangeId = "" };
        long version = next.Version;
        foreach (string keyspace in Frozen)
        {
            next.ByKey.Remove(keyspace);
            bool isSingle = next.SingleShard.Remove(keyspace) != switched.Contains(keyspace);
            (isSingle ? next.SingleShard : next.ByKey)[keyspace] = version;
        }

        if (next.ByKey.Count - (Rules?.Count ?? 0) > MaxKeyspaces)
        {
            next.ByKey = next.ByKey.Where(route => route.Value == version || RulesOf(route.Key).Length > 0).ToDictionary();
            next.Floor = version;
        }

        return next;
    }

    public KeyspaceRouting ToRouting(int shardCount)
    {
        Dictionary<string, KeyspaceRoute> routes = [];
        foreach ((string keyspace, long since) in ByKey)
            routes[keyspace] = new KeyspaceRoute(KeyspaceRoute.ByKey, since) { Rules = PrefixRules.Parse(RulesOf(keyspace)) };
        foreach ((string keyspace, long since) in SingleShard)
            routes[keyspace] = new KeyspaceRoute(RoutingExtensions.HomeShard(keyspace, shardCount), since);
        return new KeyspaceRouting(Version, routes)
        {
            Floor = Floor,
            Frozen = Frozen,
            Relocation = ToRelocation(),
            Conversions = Conversions,
            Backed = Stores?.ToFrozenDictionary(static pair => pair.Key, static pair => StoreRules.Unregistered(pair.Key, pair.Value)),
        };
    }

    private KeyRelocation? ToRelocation()
    {
        if (Conversion is not { IsActive: true } conversion)
            return null;
        string rules = conversion.CancelReason is null ? conversion.Rules : RulesOf(conversion.Keyspace);
        return new KeyRelocation(conversion.Keyspace, conversion.Token, new KeyPlacement(KeyspaceRoute.ByKey, PrefixRules.Parse(rules)));
    }

    /// <summary>Moves to the next odd version. The even one in between belongs to <see cref="KeyspaceRouting.Version"/>.</summary>
    private RoutingState Advance(DateTimeOffset now)
    {
        long version = Math.Max(Version + 2, now.ToUnixTimeMilliseconds()) | 1;
        return this with { Version = version, Floor = Floor == 0 ? version : Floor };
    }
}
