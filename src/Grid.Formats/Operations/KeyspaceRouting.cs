using System.Collections.Frozen;
using System.Runtime.CompilerServices;
using Grid.Formats.Queries;

namespace Grid.Formats.Operations;

/// <summary>The routing of one keyspace.</summary>
/// <param name="Shard">The shard that holds all of its keys, or <see cref="ByKey"/>.</param>
/// <param name="Since">The oldest routing version with which a client may use the keyspace.</param>
internal readonly record struct KeyspaceRoute(int Shard, long Since)
{
    /// <summary>Each key goes to the shard that its hash selects.</summary>
    public const int ByKey = -1;

    /// <summary>The prefix rules, or null. A single-shard keyspace has none.</summary>
    public PrefixRules? Rules { get; init; }
}

/// <summary>Everything that determines the shards of one keyspace's keys. Two equal placements put each key in the same shard.</summary>
/// <param name="Home">The shard that holds all keys, or <see cref="KeyspaceRoute.ByKey"/>.</param>
/// <param name="Rules">The prefix rules, or null.</param>
internal readonly record struct KeyPlacement(int Home, PrefixRules? Rules)
{
    /// <summary>Returns the bytes to hash in place of a key: the segment that a rule selects, or else the whole key.</summary>
    public ReadOnlySpan<byte> RoutedPartOf(ReadOnlySpan<byte> key) =>
        Rules is not null && Rules.TryMatch(key, out ReadOnlySpan<byte> segment) ? segment : key;
}

/// <summary>One version of the cluster's routing: the single-shard keyspaces, the prefix rules, and the keyspaces that are changing.</summary>
/// <remarks>Immutable.</remarks>
internal sealed class KeyspaceRouting
{
    /// <summary>The version of a cluster whose routing has never changed.</summary>
    public const long InitialVersion = 1;

    private readonly FrozenDictionary<string, KeyspaceRoute> _routes;
    private readonly bool _hasSingleShardKeyspaces;

    /// <summary>One bit for the first byte of each prefix, modulo 64. It saves most keys the lookup of their keyspace.</summary>
    private readonly ulong _firstBytes;

    /// <param name="version">Increases with each change, even a canceled one. It must be odd if a keyspace has prefix rules.</param>
    /// <param name="routes">The keyspaces whose routing has ever been changed.</param>
    public KeyspaceRouting(long version, IReadOnlyDictionary<string, KeyspaceRoute> routes)
    {
        _routes = routes.ToFrozenDictionary(StringComparer.Ordinal);
        _hasSingleShardKeyspaces = SingleShardKeyspaces.Any();
        foreach (byte first in routes.Values.SelectMany(static route => route.Rules?.FirstBytes ?? []))
            _firstBytes |= 1UL << first;
        BaseVersion = version;
        Version = HasRules ? version + 1 : version;
    }

    /// <summary>Routes every keyspace by key.</summary>
    public static KeyspaceRouting Initial { get; } = new(InitialVersion, FrozenDictionary<string, KeyspaceRoute>.Empty);

    /// <summary>The version that the cluster stores and publishes. A client that ignores prefix rules states this one.</summary>
    public long BaseVersion { get; }

    /// <summary>The version that requests state. With prefix rules, it is even, which proves that the sender applies them.</summary>
    public long Version { get; }

    /// <summary>Whether any keyspace has prefix rules.</summary>
    public bool HasRules => _firstBytes != 0;

    /// <summary>The <see cref="KeyspaceRoute.Since"/> of unlisted keyspaces, which may have been listed in an earlier version.</summary>
    public long Floor { get; init; }

    /// <summary>The keyspaces that no shard serves until the change in progress ends.</summary>
    public IReadOnlyList<string> Frozen { get; init; } = [];

    /// <summary>The move of a frozen keyspace's keys that is in progress, or null. Only silos know it.</summary>
    public KeyRelocation? Relocation { get; init; }

    /// <summary>The number of changes that have begun to move keys between shards.</summary>
    public long Conversions { get; init; }

    /// <summary>The keyspaces that follow another system, or null if there are none. Only silos know them, and no version covers them.</summary>
    public FrozenDictionary<string, FollowedKeyspace>? Followed { get; init; }

    /// <summary>The unique indexes, or null if there are none. Only silos know them, and no version covers them.</summary>
    public UniqueIndexes? Unique { get; init; }

    /// <summary>The keyspaces with backing stores, or null if there are none. Each silo has its own view of them.</summary>
    public FrozenDictionary<string, BackedKeyspace>? Backed { get; init; }

    /// <summary>Whether a backup is being restored into any keyspace.</summary>
    public bool IsRestoring => Followed is { } followed && followed.Values.Any(static keyspace => keyspace.IsRestoring);

    /// <summary>The keyspaces that are kept in one shard.</summary>
    public IEnumerable<string> SingleShardKeyspaces =>
        _routes.Where(static route => route.Value.Shard != KeyspaceRoute.ByKey).Select(static route => route.Key);

    /// <summary>Returns the shard that holds the whole keyspace, or <see cref="KeyspaceRoute.ByKey"/>.</summary>
    public int HomeOf(string keyspace) =>
        _hasSingleShardKeyspaces && _routes.TryGetValue(keyspace, out KeyspaceRoute route) ? route.Shard : KeyspaceRoute.ByKey;

    /// <summary>Returns a keyspace's prefix rules, or null.</summary>
    public PrefixRules? RulesOf(string keyspace) => HasRules && _routes.TryGetValue(keyspace, out KeyspaceRoute route) ? route.Rules : null;

    public KeyPlacement PlacementOf(string keyspace) => new(HomeOf(keyspace), RulesOf(keyspace));

    /// <inheritdoc cref="KeyPlacement.RoutedPartOf"/>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ReadOnlySpan<byte> RoutedPartOf(string keyspace, ReadOnlySpan<byte> key) =>
        key.IsEmpty || (_firstBytes & (1UL << key[0])) == 0 ? key : ApplyRules(keyspace, key);

    /// <summary>Returns the <see cref="PrefixRules.Text"/> of each keyspace that has rules.</summary>
    public Dictionary<string, string> RuleTexts() => _routes
        .Where(static route => route.Value.Rules is not null)
        .ToDictionary(static route => route.Key, static route => route.Value.Rules!.Text);

    /// <summary>Returns whether a client that knows a keyspace's current version still sends a key to the wrong shard.</summary>
    public bool IsMisplacedBy(long clientVersion, string keyspace, ReadOnlySpan<byte> key)
    {
        bool appliesRules = clientVersion != 0 && long.IsEvenInteger(clientVersion);
        return !appliesRules && RoutedPartOf(keyspace, key).Length != key.Length;
    }

    /// <summary>Returns whether a client is known to put every key of a keyspace in the same shard as this routing.</summary>
    public bool AgreesWith(long clientVersion, string keyspace) => clientVersion == Version
        || (clientVersion >= InitialVersion && clientVersion < Version && !HasChangedSince(clientVersion, keyspace)
            && (long.IsEvenInteger(clientVersion) || RulesOf(keyspace) is null));

    public bool IsSingleShard(string keyspace) => HomeOf(keyspace) != KeyspaceRoute.ByKey;

    public bool IsFrozen(string keyspace) => Frozen.Count > 0 && Frozen.Contains(keyspace);

    public FollowedKeyspace? FindFollowed(string keyspace) => Followed?.GetValueOrDefault(keyspace);

    /// <summary>Returns how the silo serves a keyspace with a backing store, or null if it has none.</summary>
    public BackedKeyspace? FindBacked(string keyspace) => Backed?.GetValueOrDefault(keyspace);

    /// <summary>Returns whether a link with an ID follows any keyspace.</summary>
    public bool HasLink(string token) => Followed is { } followed && followed.Values.Any(keyspace => keyspace.Token == token);

    /// <summary>Returns whether a read may skip the primary's checks, because the keyspace is neither frozen nor incomplete.</summary>
    public bool AllowsDirectReads(string keyspace) => !IsFrozen(keyspace) && FindFollowed(keyspace) is not { IsComplete: false };

    /// <summary>Returns whether only another system or a move of keys decides what a keyspace contains, and no expiry or limit.</summary>
    public bool SuspendsRemovals(string keyspace) => FindFollowed(keyspace) is not null || IsRelocating(keyspace);

    /// <summary>Returns whether a keyspace's eviction policy applies. Unlike other links, a restore has no source that evicts.</summary>
    public bool AllowsEviction(string keyspace) => !SuspendsRemovals(keyspace) || FindFollowed(keyspace) is { IsRestoring: true };

    public bool IsRelocating(string keyspace) => Relocation?.Keyspace == keyspace;

    public KeyspaceRouting With(FrozenDictionary<string, FollowedKeyspace> followed) => With(followed, Unique, Backed);

    public KeyspaceRouting With(UniqueIndexes unique) => With(Followed, unique, Backed);

    public KeyspaceRouting With(FrozenDictionary<string, BackedKeyspace> backed) => With(Followed, Unique, backed);

    /// <summary>Returns whether a keyspace's routing may have changed after a client's version.</summary>
    public bool HasChangedSince(long clientVersion, string keyspace) => _routes.TryGetValue(keyspace, out KeyspaceRoute route)
        ? clientVersion < route.Since
        : clientVersion != InitialVersion && clientVersion < Floor;

    private KeyspaceRouting With(
        FrozenDictionary<string, FollowedKeyspace>? followed,
        UniqueIndexes? unique,
        FrozenDictionary<string, BackedKeyspace>? backed) => new(BaseVersion, _routes)
        {
            Floor = Floor,
            Frozen = Frozen,
            Relocation = Relocation,
            Conversions = Conversions,
            Followed = followed,
            Unique = unique,
            Backed = backed,
        };

    [MethodImpl(MethodImplOptions.NoInlining)]
    private ReadOnlySpan<byte> ApplyRules(string keyspace, ReadOnlySpan<byte> key) =>
        new KeyPlacement(KeyspaceRoute.ByKey, RulesOf(keyspace)).RoutedPartOf(key);
}
