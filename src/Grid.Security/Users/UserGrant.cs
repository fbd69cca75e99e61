using System.Text;
using Grid.Client.Keyspaces;
using Grid.Client.Locks;
using Grid.Formats.Operations;

namespace Grid.Security.Users;

/// <summary>
/// Permissions on one keyspace or on a name prefix, written as <c>orders*=read,write</c>. Cluster permissions can be granted only on
/// <c>*</c>. A kind and a slash select other names: <c>topic/</c>, <c>lock/</c>, <c>scope/</c> or <c>redis/</c>.
/// </summary>
/// <remarks>No keyspace name contains a slash, so a silo that does not know a kind grants nothing for it.</remarks>
/// <param name="Keyspaces">A keyspace name, or a prefix followed by an asterisk.</param>
/// <param name="Permissions">The granted permissions.</param>
internal sealed record UserGrant(string Keyspaces, GridPermissions Permissions)
{
    private const char Star = '*';
    private const int LengthMax = 256;
    private const string ScopeKind = "scope/";
    private const string RedisKind = "redis/";

    /// <summary>Everything that precedes a name that an application chooses: keyspaces, topics, locks, queues and streams.</summary>
    private static readonly string[] ScopedKinds =
    [
        "",
        "topic/",
        LockNames.GrantPrefix,
        LockNames.GrantPrefix + LockNames.HybridCachePrefix,
        LockNames.GrantPrefix + LockNames.FusionCachePrefix,
        FeatureKeyspaces.QueuesPrefix,
        FeatureKeyspaces.StreamsPrefix,
    ];

    private static readonly byte[] LockPrefix = Encoding.UTF8.GetBytes(LockNames.GrantPrefix);

    private readonly byte[] _name = Encoding.UTF8.GetBytes(Keyspaces.TrimEnd(Star));

    /// <summary>The keyspace that the grant makes the user's only Redis database, or null.</summary>
    public string? RedisKeyspace => Keyspaces.StartsWith(RedisKind, StringComparison.Ordinal) ? Keyspaces[RedisKind.Length..] : null;

    /// <summary>Whether the grant applies to some locks by their names.</summary>
    public bool IsOnLocks => _name.AsSpan().StartsWith(LockPrefix);

    private string? Scope => Keyspaces.StartsWith(ScopeKind, StringComparison.Ordinal) ? Keyspaces[ScopeKind.Length..] : null;

    private static ReadOnlySpan<byte> TopicPrefix => "topic/"u8;

    private static ReadOnlySpan<byte> Wildcards => "*?[\\"u8;

    /// <summary>Parses a grant. Returns null if it is invalid.</summary>
    /// <param name="text">The text to parse.</param>
    /// <param name="problem">A sentence that describes the error, or null if the grant is valid.</param>
    public static UserGrant? Parse(string text, out string? problem)
    {
        problem = null;
        int equals = text.LastIndexOf('=');
        string keyspaces = equals < 0 ? "" : text[..equals].Trim();
        if (keyspaces.Length is 0 or > LengthMax || keyspaces.IndexOf(Star, StringComparison.Ordinal) is >= 0 and int star && star < keyspaces.Length - 1)
        {
            problem = $"'{text}' is not a valid grant. Expected KEYSPACE=RIGHTS, for example orders=read,write. " +
                "A trailing * matches a prefix, and * alone matches all keyspaces.";
            return null;
        }

        GridPermissions permissions = GridPermissions.None;
        foreach (string word in text[(equals + 1)..].Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries))
        {
            if (!char.IsLetter(word[0]) || !Enum.TryParse(word, ignoreCase: true, out GridPermissions right))
            {
                problem = $"'{word}' is not a permission. " +
                    $"Valid permissions: {string.Join(", ", Enum.GetNames<GridPermissions>().Select(static name => name.ToLowerInvariant()))}.";
                return null;
            }

            permissions |= right;
        }

        // On a keyspace, "all" means all data permissions.
        if (keyspaces is not "*" && permissions.HasFlag(GridPermissions.All))
            permissions = GridPermissions.Data;
        UserGrant grant = new(keyspaces, permissions);
        problem = grant.FindProblem() is { } reason ? $"'{text}': {reason}." : null;
        return problem is null ? grant : null;
    }

    /// <summary>Returns the grant that gives missing permissions on a keyspace or, if it is null, on the cluster.</summary>
    public static UserGrant For(string? keyspace, GridPermissions missing)
    {
        if (keyspace is null)
            return new UserGrant("*", missing);

        // Any permission on a keyspace implies View, which cannot be granted on it.
        return new UserGrant(keyspace, missing == GridPermissions.View ? GridPermissions.Read : missing & ~GridPermissions.View);
    }

    /// <summary>Returns a grant that gives missing permissions on a topic, or on all that a glob pattern can match.</summary>
    public static UserGrant ForTopic(ReadOnlySpan<byte> name, bool isPattern, GridPermissions missing)
    {
        int wildcard = name.IndexOfAny(isPattern ? Wildcards : "*"u8);
        int length = Math.Min(wildcard < 0 ? name.Length : wildcard, LengthMax - TopicPrefix.Length - 1);
        return new UserGrant($"topic/{Encoding.UTF8.GetString(name[..length])}{(length < name.Length ? "*" : "")}", missing);
    }

    /// <summary>Returns the grants on keyspaces, topics and locks that this one stands for.</summary>
    public IEnumerable<UserGrant> Expand() => Scope is { } scope
        ? ScopedKinds.Select(kind => new UserGrant(kind + scope, Permissions))
        : [RedisKeyspace is { } keyspace ? new UserGrant(keyspace, Permissions) : this];

    /// <summary>Returns whether the grant applies to a keyspace.</summary>
    /// <param name="keyspace">The keyspace name in UTF-8.</param>
    public bool Covers(ReadOnlySpan<byte> keyspace) => Keyspaces[^1] == Star ? keyspace.StartsWith(_name) : keyspace.SequenceEqual(_name);

    /// <summary>Returns whether both grants give the same permission on some keyspace, topic or lock.</summary>
    public bool Overlaps(UserGrant other) => (Permissions & other.Permissions) != 0
        && Expand().Any(mine => other.Expand().Any(theirs => mine.Includes(theirs) || theirs.Includes(mine)));

    /// <summary>Returns whether the grant, written as <c>lock/NAME</c>, applies to a lock.</summary>
    public bool CoversLock(ReadOnlySpan<byte> name)
    {
        if (!IsOnLocks)
            return false;
        ReadOnlySpan<byte> granted = _name.AsSpan(LockPrefix.Length);
        return Keyspaces[^1] == Star ? name.StartsWith(granted) : name.SequenceEqual(granted);
    }

    /// <summary>Returns whether the grant, written as <c>topic/NAME</c>, applies to a channel or to all that a glob pattern can match.</summary>
    public bool CoversTopic(ReadOnlySpan<byte> name, bool isPattern)
    {
        if (!_name.AsSpan().StartsWith(TopicPrefix))
            return false;
        ReadOnlySpan<byte> granted = _name.AsSpan(TopicPrefix.Length);
        int wildcard = isPattern ? name.IndexOfAny(Wildcards) : -1;
        return Keyspaces[^1] == Star ? (wildcard < 0 ? name : name[..wildcard]).StartsWith(granted) : wildcard < 0 && name.SequenceEqual(granted);
    }

    public override string ToString() => $"{Keyspaces}={$"{Permissions}".ToLowerInvariant().Replace(" ", "", StringComparison.Ordinal)}";

    private bool Includes(UserGrant other) =>
        Covers(other._name) || (other.IsOnLocks && Covers(Encoding.UTF8.GetBytes(FeatureKeyspaces.Locks)));

    private string? FindProblem() => this switch
    {
        { Keyspaces: not "*" } when (Permissions & (GridPermissions.View | GridPermissions.Export)) != 0 =>
            "view and export apply to the whole cluster. Grant them with *=",
        { Scope: { } scope } when scope is not [.. var prefix, Star] || !Checks.IsKeyspaceName(prefix) =>
            "a scope is the start of a keyspace name followed by *, for example scope/shop.*",
        { RedisKeyspace: { } keyspace } when !Checks.IsKeyspaceName(keyspace) =>
            "redis/ needs the name of one keyspace, for example redis/shop.cache",
        _ => null,
    };
}
