using System.Collections.Frozen;
using Grid.Client.Contracts;

namespace Grid.Client.Pipelines;

/// <summary>Selects a <see cref="ShardSession"/> by how long a keyspace's operations can wait.</summary>
internal enum SessionKind
{
    /// <summary>The keyspace has no backing store.</summary>
    Memory,

    /// <summary>An operation can be deferred while its key is loaded.</summary>
    Loading,

    /// <summary>The reply to a batch can also wait for a commit of the database.</summary>
    Storing,
}

/// <summary>The session of each keyspace. Immutable.</summary>
internal sealed class KeyspaceSessions
{
    public const int KindCount = (int)SessionKind.Storing + 1;

    private readonly FrozenDictionary<string, SessionKind>? _kinds;

    private KeyspaceSessions(FrozenDictionary<string, SessionKind>? kinds) => _kinds = kinds;

    /// <summary>The sessions of a cluster without backing stores.</summary>
    public static KeyspaceSessions None { get; } = new(kinds: null);

    public IEnumerable<SessionKind> UsedKinds => (_kinds?.Values ?? []).Prepend(SessionKind.Memory).Distinct().Order();

    public SessionKind KindOf(string keyspace) => _kinds is not null && _kinds.TryGetValue(keyspace, out SessionKind kind) ? kind : default;

    /// <summary>Adds the stores that a silo has reported, or returns this instance. None is removed, because silos can disagree.</summary>
    public KeyspaceSessions With(ClusterInfo info)
    {
        Dictionary<string, SessionKind>? changed = null;
        foreach (string keyspace in info.BackedKeyspaces ?? [])
        {
            SessionKind kind = info.WriteThroughKeyspaces?.Contains(keyspace) is true ? SessionKind.Storing : SessionKind.Loading;
            if (kind > KindOf(keyspace))
                (changed ??= _kinds?.ToDictionary() ?? [])[keyspace] = kind;
        }

        return changed is null ? this : new KeyspaceSessions(changed.ToFrozenDictionary(StringComparer.Ordinal));
    }
}
