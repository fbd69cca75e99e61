using System.Collections.Frozen;
using Grid.Formats.Queries;

namespace Grid.Formats.Operations;

/// <summary>The routing of one keyspace.</summary>
/// <param name="Shard">The shard that holds all of its keys, or <see cref="ByKey"/>.</param>
/// <param name="Since">The oldest routing version with which a client may use the keyspace.</param>
internal readonly record struct KeyspaceRoute(int Shard, long Since)
{
    /// <summary>Each key goes to the shard that its hash selects.</summary>
    public const int ByKey = -1;
}

/// <summary>One version of the cluster's routing: the keyspaces that are kept in one shard, and those that are changing.</summary>
/// <remarks>Immutable.</remarks>
/// <param name="version">Increases whenever a change ends, even if the change was canceled.</param>
/// <param name="routes">The keyspaces whose routing has ever been changed.</param>
internal sealed class KeyspaceRouting(long version, IReadOnlyDictionary<string, KeyspaceRoute> routes)
{
    /// <summary>The version of a cluster whose routing has never changed.</summary>
    public const long InitialVersion = 1;

    private readonly FrozenDictionary<string, KeyspaceRoute> _routes = routes.ToFrozenDictionary(StringComparer.Ordinal);

    /// <summary>Routes every keyspace by key.</summary>
    public static KeyspaceRouting Initial { get; } = new(InitialVersion, FrozenDictionary<string, KeyspaceRoute>.Empty);

    public long Version => version;

    /// <summary>The <see cref="KeyspaceRoute.Since"/> of unlisted keyspaces, which may have been listed in an earlier version.</summary>
    public long Floor { get; init; }

    /// <summary>The keyspaces that no shard serves until the change in progress ends.</summary>
    public IReadOnlyList<string> Frozen { get; init; } = [];

    /// <summary>The keyspaces that follow another system, or null if there are none. Only silos know them, and no version covers them.</summary>
    public FrozenDictionary<string, FollowedKeyspace>? Followed { get; init; }

    /// <summary>The unique indexes, or null if there are none. Only silos know them, and no version covers them.</summary>
    public UniqueIndexes? Unique { get; init; }

    /// <summary>The keyspaces that are kept in one shard.</summary>
    public IEnumerable<string> SingleShardKeyspaces =>
        _routes.Where(static route => route.Value.Shard != KeyspaceRoute.ByKey).Select(static route => route.Key);

    /// <summary>Returns the shard that holds the whole keyspace, or <see cref="KeyspaceRoute.ByKey"/>.</summary>
    public int HomeOf(string keyspace) =>
        version != InitialVersion && _routes.TryGetValue(keyspace, out KeyspaceRoute route) ? route.Shard : KeyspaceRoute.ByKey;

    public bool IsSingleShard(string keyspace) => HomeOf(keyspace) != KeyspaceRoute.ByKey;

    public bool IsFrozen(string keyspace) => Frozen.Count > 0 && Frozen.Contains(keyspace);

    public FollowedKeyspace? FindFollowed(string keyspace) => Followed?.GetValueOrDefault(keyspace);

    /// <summary>Returns whether a link with an ID follows any keyspace.</summary>
    public bool HasLink(string token) => Followed is { } followed && followed.Values.Any(keyspace => keyspace.Token == token);

    /// <summary>Returns whether a read may skip the primary's checks, because the keyspace is neither frozen nor incomplete.</summary>
    public bool AllowsDirectReads(string keyspace) => !IsFrozen(keyspace) && FindFollowed(keyspace) is not { IsComplete: false };

    public KeyspaceRouting With(FrozenDictionary<string, FollowedKeyspace> followed) =>
        new(version, _routes) { Floor = Floor, Frozen = Frozen, Followed = followed, Unique = Unique };

    public KeyspaceRouting With(UniqueIndexes unique) =>
        new(version, _routes) { Floor = Floor, Frozen = Frozen, Followed = Followed, Unique = unique };

    /// <summary>Returns whether a keyspace's routing may have changed after a client's version.</summary>
    public bool HasChangedSince(long clientVersion, string keyspace) => _routes.TryGetValue(keyspace, out KeyspaceRoute route)
        ? clientVersion < route.Since
        : clientVersion != InitialVersion && clientVersion < Floor;
}
