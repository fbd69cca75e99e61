using System.Collections.Frozen;
using Grid.Client;
using Grid.Formats.Operations;

namespace Grid.Silo.Keyspaces;

/// <summary>Pure functions that combine the backing stores that the cluster has recorded with those that one silo has registered.</summary>
internal static class StoreRules
{
    public const string CannotConvert = "moving entries would delete the rows of its backing store; flush and clear it first";

    private const string Detach = $"set {nameof(KeyspaceSettings.HasBackingStore)} to false while the keyspace is empty";

    /// <summary>Returns how a silo without a registration serves a keyspace that has a store in the cluster.</summary>
    public static BackedKeyspace Unregistered(string keyspace, bool storesWrites) =>
        new(storesWrites ? StoreMode.WriteBehind : StoreMode.ReadOnly)
        {
            Problem =
            $"keyspace '{keyspace}' has a backing store, but the silo of the key's shard has not registered it. Call AddGridBackingStore "
            + $"on every silo, or {Detach}",
        };

    /// <summary>Returns the routing that a silo applies.</summary>
    /// <param name="cluster">The cluster's routing, in which each store is <see cref="Unregistered"/>.</param>
    /// <param name="registered">The silo's stores. A problem is the reason why the cluster cannot record one.</param>
    /// <param name="limits">The limits of the keyspaces.</param>
    public static KeyspaceRouting Combine(
        KeyspaceRouting cluster,
        IReadOnlyDictionary<string, BackedKeyspace> registered,
        IEnumerable<KeyValuePair<string, KeyspaceLimits>> limits)
    {
        if (registered.Count == 0)
            return cluster;
        Dictionary<string, BackedKeyspace> backed = cluster.Backed?.ToDictionary() ?? [];
        foreach ((string keyspace, BackedKeyspace own) in registered)
        {
            // With a longer time, every read would start a load.
            long maxRefreshMs = (limits.FirstOrDefault(pair => pair.Key == keyspace).Value?.TimeToLiveMs ?? 0) / 2;
            backed[keyspace] = cluster.FindBacked(keyspace) switch
            {
                null => own with { IsPending = true },
                { } recorded when recorded.MarksWrites == own.MarksWrites =>
                    own with { Problem = null, RefreshAheadMs = (int)Math.Min(own.RefreshAheadMs, maxRefreshMs) },
                { } recorded => recorded with
                {
                    Problem = $"the backing store of keyspace '{keyspace}' is read-only "
                        + (own.MarksWrites ? "in the cluster but not on " : "only on ")
                        + $"the silo of the key's shard. Register it with the same mode on every silo, and to change the mode, {Detach}",
                },
            };
        }

        return cluster.With(backed.ToFrozenDictionary(StringComparer.Ordinal));
    }
}

/// <summary>Whether a keyspace has a backing store.</summary>
/// <param name="StoresWrites">Whether the store receives the writes, or null to remove the store.</param>
internal sealed record BackingStoreSetting(bool? StoresWrites) : RoutingSetting
{
    /// <summary>The entries of a keyspace that stores no writes need not match the database.</summary>
    public override bool NeedsEmptyKeyspace => StoresWrites is not false;

    /// <summary>A silo never changes the mode that another one has recorded.</summary>
    public override bool IsSetIn(RoutingState routing, string keyspace) => routing.HasStore(keyspace) == StoresWrites.HasValue;

    public override string? FindProblem(RoutingState routing, string[] keyspaces) =>
        StoresWrites is not null && (routing.Stores?.Count ?? 0) + keyspaces.Length > RoutingState.MaxKeyspaces
            ? $"a cluster can have at most {RoutingState.MaxKeyspaces} keyspaces with backing stores"
            : null;

    public override string? FindConflict(KeyspacesState state, string keyspace) =>
        StoresWrites is not null && IndexRules.Decode(state).GetValueOrDefault(keyspace, []).Any(static index => index.Unique is not null)
            ? $"keyspace '{keyspace}' has a unique index, which cannot cover the rows that are not in memory; drop the index"
            : null;

    public override string HasEntries(string keyspace, long entries) => StoresWrites is null
        ? $"keyspace '{keyspace}' has {entries} entries, and its backing store can be removed only while it is empty; "
            + "flush and clear it first"
        : $"keyspace '{keyspace}' has {entries} entries, which the database may lack; export and clear it, and then import them again";

    public override RoutingState Apply(RoutingState frozen, string[] keyspaces, DateTimeOffset now) =>
        frozen.WithStores(keyspaces, StoresWrites).Thaw([], now);
}
