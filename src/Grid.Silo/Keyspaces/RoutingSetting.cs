using Grid.Client;
using Grid.Client.Keyspaces;
using Grid.Formats.Operations;

namespace Grid.Silo.Keyspaces;

/// <summary>A requested value for one part of a keyspace's routing.</summary>
internal abstract record RoutingSetting
{
    /// <summary>Whether only a keyspace without entries can get the value.</summary>
    public virtual bool NeedsEmptyKeyspace => true;

    /// <summary>Returns the parts of the routing that settings specify.</summary>
    public static IEnumerable<RoutingSetting> AllIn(KeyspaceSettings? settings)
    {
        if (settings?.SingleShard is { } isSingleShard)
            yield return new SingleShardSetting(isSingleShard);
        if (settings?.PrefixRuleText is { } rules)
            yield return new PrefixRulesSetting(PrefixRules.Join(PrefixRules.Split(rules)));
        if (settings?.HasBackingStore is false)
            yield return new BackingStoreSetting(StoresWrites: null);
    }

    public abstract bool IsSetIn(RoutingState routing, string keyspace);

    /// <summary>Returns the reason why some keyspaces that lack the value cannot get it, or null.</summary>
    public abstract string? FindProblem(RoutingState routing, string[] keyspaces);

    /// <summary>Returns the reason why the other settings of a keyspace exclude the value, or null.</summary>
    public virtual string? FindConflict(KeyspacesState state, string keyspace) => null;

    /// <summary>Returns the reason why a keyspace with entries cannot get the value.</summary>
    public abstract string HasEntries(string keyspace, long entries);

    /// <summary>Ends the change in progress, and gives the value to some of its keyspaces.</summary>
    public abstract RoutingState Apply(RoutingState frozen, string[] keyspaces, DateTimeOffset now);
}

/// <summary>A value of <see cref="KeyspaceSettings.SingleShard"/>.</summary>
internal sealed record SingleShardSetting(bool IsSingleShard) : RoutingSetting
{
    public override bool IsSetIn(RoutingState routing, string keyspace) => routing.SingleShard.ContainsKey(keyspace) == IsSingleShard;

    public override string? FindProblem(RoutingState routing, string[] keyspaces) =>
        IsSingleShard && routing.SingleShard.Count + keyspaces.Length > RoutingState.MaxKeyspaces
            ? $"a cluster can have at most {RoutingState.MaxKeyspaces} single-shard keyspaces"
            : null;

    public override string HasEntries(string keyspace, long entries) =>
        $"keyspace '{keyspace}' has {entries} entries, and {nameof(KeyspaceSettings.SingleShard)} can be changed only while it is empty; " +
        "export and clear it first";

    public override RoutingState Apply(RoutingState frozen, string[] keyspaces, DateTimeOffset now) => frozen.Thaw(keyspaces, now);
}

/// <summary>A value of <see cref="KeyspaceSettings.PrefixRules"/>, as a valid <see cref="PrefixRules.Text"/>.</summary>
internal sealed record PrefixRulesSetting(string Rules) : RoutingSetting
{
    public override bool IsSetIn(RoutingState routing, string keyspace) => routing.RulesOf(keyspace) == Rules;

    public override string? FindProblem(RoutingState routing, string[] keyspaces)
    {
        if (Array.Find(keyspaces, ReservedKeyspaces.Contains) is { } reserved && Rules.Length > 0)
            return $"'{reserved}' is one of Grid's own keyspaces, which cannot have prefix rules";
        return routing.WithRules(keyspaces, Rules).Rules?.Count > RoutingState.MaxKeyspaces
            ? $"a cluster can have at most {RoutingState.MaxKeyspaces} keyspaces with prefix rules"
            : null;
    }

    public override string HasEntries(string keyspace, long entries) =>
        $"keyspace '{keyspace}' has {entries} entries, which other prefix rules can move; change the rules with 'grid keyspace route'";

    public override RoutingState Apply(RoutingState frozen, string[] keyspaces, DateTimeOffset now) =>
        frozen.WithRules(keyspaces, Rules).Thaw([], now);
}
