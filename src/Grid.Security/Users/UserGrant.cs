using System.Text;

namespace Grid.Security.Users;

/// <summary>
/// Permissions on one keyspace or on a name prefix, written as <c>orders*=read,write</c>. Cluster permissions can be granted only on
/// <c>*</c>.
/// </summary>
/// <param name="Keyspaces">A keyspace name, or a prefix followed by an asterisk.</param>
/// <param name="Permissions">The granted permissions.</param>
internal sealed record UserGrant(string Keyspaces, GridPermissions Permissions)
{
    private const char Star = '*';
    private const int LengthMax = 256;

    private readonly byte[] _name = Encoding.UTF8.GetBytes(Keyspaces.TrimEnd(Star));

    /// <summary>No keyspace name contains a slash.</summary>
    private static ReadOnlySpan<byte> TopicPrefix => "topic/"u8;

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

        if (keyspaces is not "*" && (permissions & GridPermissions.Cluster) != 0)
        {
            // On a keyspace, "all" means all data permissions.
            if (!permissions.HasFlag(GridPermissions.All))
            {
                problem = $"'{text}': view, export and administer apply to the whole cluster. Grant them with *=.";
                return null;
            }

            permissions = GridPermissions.Data;
        }

        return new UserGrant(keyspaces, permissions);
    }

    /// <summary>Returns whether the grant applies to a keyspace.</summary>
    /// <param name="keyspace">The keyspace name in UTF-8.</param>
    public bool Covers(ReadOnlySpan<byte> keyspace) => Keyspaces[^1] == Star ? keyspace.StartsWith(_name) : keyspace.SequenceEqual(_name);

    /// <summary>Returns whether both grants give the same permission on some keyspace or topic.</summary>
    public bool Overlaps(UserGrant other) => (Permissions & other.Permissions) != 0 && (Covers(other._name) || other.Covers(_name));

    /// <summary>Returns whether the grant, written as <c>topic/NAME</c>, applies to a channel or to all that a glob pattern can match.</summary>
    public bool CoversTopic(ReadOnlySpan<byte> name, bool isPattern)
    {
        if (!_name.AsSpan().StartsWith(TopicPrefix))
            return false;
        ReadOnlySpan<byte> granted = _name.AsSpan(TopicPrefix.Length);
        int wildcard = isPattern ? name.IndexOfAny("*?[\\"u8) : -1;
        return Keyspaces[^1] == Star ? (wildcard < 0 ? name : name[..wildcard]).StartsWith(granted) : wildcard < 0 && name.SequenceEqual(granted);
    }

    public override string ToString() => $"{Keyspaces}={$"{Permissions}".ToLowerInvariant().Replace(" ", "", StringComparison.Ordinal)}";
}
