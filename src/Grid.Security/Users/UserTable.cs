using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using Grid.Client.Contracts.Operator;

namespace Grid.Security.Users;

/// <summary>A snapshot of the cluster's users. If there are no users, every client has all permissions.</summary>
/// <remarks>Immutable.</remarks>
internal sealed class UserTable
{
    private readonly Dictionary<string, KnownUser> _users;
    private readonly Dictionary<ulong, KnownUser?> _principals = [];

    public UserTable(IEnumerable<UserRecord> records)
    {
        _users = records.Select(static record => new KnownUser(record)).ToDictionary(static user => user.Name, StringComparer.Ordinal);

        // If two names ever hash to the same principal, neither user may get the other's permissions.
        foreach (KnownUser user in _users.Values)
            _principals[user.Principal] = _principals.ContainsKey(user.Principal) ? null : user;
    }

    /// <summary>A table without users.</summary>
    public static UserTable Empty { get; } = new([]);

    /// <summary>Whether there are any users.</summary>
    public bool HasUsers => _users.Count > 0;

    /// <summary>The number of users.</summary>
    public int Count => _users.Count;

    /// <summary>The users, in no order.</summary>
    public IEnumerable<KnownUser> All => _users.Values;

    /// <summary>Returns the user with the given name, or null if there is none.</summary>
    public KnownUser? Find(string name) => _users.GetValueOrDefault(name);

    /// <summary>Returns the user with the given <see cref="KnownUser.Principal"/>, or null if there is none.</summary>
    public KnownUser? Find(ulong principal) => _principals.GetValueOrDefault(principal);

    /// <summary>
    /// Returns the principal for commands that the silo runs on behalf of a user. It is 0 if no check is needed, and has no permissions if
    /// the user is unknown. Call this for each command, because permissions change.
    /// </summary>
    /// <param name="name">The user name, or an empty string for a caller that has not logged in.</param>
    public ulong PrincipalOf(string name) => Find(name) switch
    {
        // A script finds the user's Redis keyspace by the principal.
        { } user => user is { HasAllData: true, RedisKeyspace: null } ? 0 : user.Principal,
        null => HasUsers ? KnownUser.PrincipalOf(name) : 0,
    };

    /// <summary>Counts the administrators who can log in.</summary>
    /// <param name="byPasswordOnly">Whether certificate and token authentication are both unavailable.</param>
    public int CountAdministrators(bool byPasswordOnly) => _users.Values.Count(user => user.Everywhere.HasFlag(GridPermissions.Administer) && (user.Password.Length > 0 || !byPasswordOnly));
}

/// <summary>A user and the user's permissions.</summary>
internal sealed class KnownUser
{
    private readonly UserGrant[] _grants;

    public KnownUser(UserRecord record)
    {
        (Name, Password, Principal, Grants) = (record.Name, record.Password, PrincipalOf(record.Name), record.Grants);
        Passwords = [.. new[] { record.Password, record.OldPassword ?? "" }.Where(static hash => hash.Length > 0)];

        // Ignore grants from a later version that this version cannot parse.
        UserGrant[] written = [.. record.Grants.Select(static text => UserGrant.Parse(text, out _)).OfType<UserGrant>()];
        RedisKeyspace = written.Select(static grant => grant.RedisKeyspace).FirstOrDefault(static keyspace => keyspace is not null);
        _grants = [.. written.SelectMany(static grant => grant.Expand())];
        Everywhere = _grants.Where(static grant => grant.Keyspaces == "*").Aggregate(GridPermissions.None, static (all, grant) => all | grant.Permissions);
    }

    /// <summary>The user name.</summary>
    public string Name { get; }

    /// <summary>The password hash, or an empty string if the user has no password.</summary>
    public string Password { get; }

    /// <summary>The hashes of all valid passwords, newest first. There are two during a rotation.</summary>
    public IReadOnlyList<string> Passwords { get; }

    /// <summary>The grants, as they are stored.</summary>
    public IReadOnlyList<string> Grants { get; }

    /// <summary>The permissions on all keyspaces and on the cluster.</summary>
    public GridPermissions Everywhere { get; }

    /// <summary>The user's only database on the Redis port, or null if the user has the port's databases.</summary>
    public string? RedisKeyspace { get; }

    /// <summary>Whether the user may read any lock by a grant on its name.</summary>
    public bool ReadsSomeLocks => Array.Exists(_grants, static grant => grant.IsOnLocks && grant.Permissions.HasFlag(GridPermissions.Read));

    /// <summary>Whether the user has all data permissions on all keyspaces.</summary>
    public bool HasAllData => (Everywhere & GridPermissions.Data) == GridPermissions.Data;

    /// <summary>Identifies the user in a command. It is the same on every silo and is never 0.</summary>
    public ulong Principal { get; }

    /// <summary>Derives a principal from a user name. Silos exchange principals, so this function is part of the wire format.</summary>
    public static ulong PrincipalOf(string name) => BinaryPrimitives.ReadUInt64LittleEndian(SHA256.HashData(Encoding.UTF8.GetBytes(name))) | 1;

    /// <summary>Returns the permissions on a channel, or on all channels that a pattern can match. Read subscribes and write publishes.</summary>
    public GridPermissions OnTopic(ReadOnlySpan<byte> name, bool isPattern = false)
    {
        GridPermissions permissions = Everywhere;
        foreach (UserGrant grant in _grants)
        {
            if (grant.CoversTopic(name, isPattern))
                permissions |= grant.Permissions;
        }

        return permissions;
    }

    /// <summary>Returns the permissions that the grants on the names of locks give on one lock.</summary>
    public GridPermissions OnLock(ReadOnlySpan<byte> name)
    {
        GridPermissions permissions = GridPermissions.None;
        foreach (UserGrant grant in _grants)
        {
            if (grant.CoversLock(name))
                permissions |= grant.Permissions;
        }

        return permissions;
    }

    /// <summary>Like <see cref="On"/>, plus the permission to view the keyspace's statistics and indexes, which any other implies.</summary>
    public GridPermissions EffectiveOn(ReadOnlySpan<byte> keyspace) =>
        On(keyspace) is not GridPermissions.None and var permissions ? permissions | GridPermissions.View : GridPermissions.None;

    /// <summary>Returns the permissions on a keyspace, given its UTF-8 name.</summary>
    public GridPermissions On(ReadOnlySpan<byte> keyspace)
    {
        GridPermissions permissions = Everywhere;
        foreach (UserGrant grant in _grants)
        {
            if (grant.Covers(keyspace))
                permissions |= grant.Permissions;
        }

        return permissions;
    }
}
