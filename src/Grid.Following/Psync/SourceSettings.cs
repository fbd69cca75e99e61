using System.Globalization;
using Grid.Client.Contracts.Operator;
using Grid.Following.Links;
using Grid.Formats.Commands;

namespace Grid.Following.Psync;

/// <summary>The address of a Redis or Valkey server.</summary>
internal readonly record struct SourceAddress(string Host, int Port)
{
    public const int DefaultPort = 6379;

    /// <summary>Parses <c>host</c>, <c>host:port</c> or <c>[IPv6]:port</c>.</summary>
    /// <exception cref="FollowException">The text is not an address.</exception>
    public static SourceAddress Parse(string text) => Uri.TryCreate($"redis://{text.Trim()}", UriKind.Absolute, out Uri? url)
        && url is { IdnHost.Length: > 0, UserInfo: "", PathAndQuery: "/" }
        ? new SourceAddress(url.IdnHost, url.Port < 0 ? DefaultPort : url.Port)
        : throw new FollowException("An address of the source is invalid. Use HOST:PORT, and separate several with commas.");

    public static SourceAddress[] ParseList(string text) => [.. text.Split(',', StringSplitOptions.RemoveEmptyEntries).Select(Parse)];

    public override string ToString() => Host.Contains(':', StringComparison.Ordinal) ? $"[{Host}]:{Port}" : $"{Host}:{Port}";
}

/// <summary>The settings of a link to Redis or Valkey. Immutable.</summary>
internal sealed class SourceSettings
{
    /// <summary>The names of the options. The check derives <c>databases</c> from the requested keyspaces.</summary>
    public const string ModeOption = "mode", NodesOption = "nodes", DatabasesOption = "databases";

    public const string PsyncMode = "psync", ScanMode = "scan";

    /// <exception cref="FollowException">The URL, an option or a secret is invalid.</exception>
    /// <exception cref="IOException">The silo lacks the credentials that the link names.</exception>
    public SourceSettings(FollowLink link, string credentialsDirectory = "")
    {
        if (!Uri.TryCreate(link.Source, UriKind.Absolute, out Uri? url) || url.PathAndQuery != "/")
        {
            throw new FollowException(
                "The source must have the form redis://HOST:PORT, or rediss://HOST:PORT for TLS. Select databases with --keyspace " +
                "NUMBER=KEYSPACE, and name other servers with --option nodes=HOST:PORT,HOST:PORT.");
        }

        (Secrets, UsesTls) = (LinkCredentials.Resolve(link.Secrets, credentialsDirectory), url.Scheme is "rediss" or "valkeys");
        if (!UsesTls && Secrets.Keys.Any(static name => name is FollowSecrets.Authority or FollowSecrets.Certificate or FollowSecrets.Key))
            throw new FollowException("Certificates need a URL that starts with rediss://. With redis://, nothing is encrypted.");
        if (Secrets.ContainsKey(FollowSecrets.Key) && !Secrets.ContainsKey(FollowSecrets.Certificate))
            throw new FollowException("The key needs its client certificate. Add --source-cert.");
        Seeds = [SourceAddress.Parse(url.Authority), .. SourceAddress.ParseList(link.Options.GetValueOrDefault(NodesOption, ""))];
        Databases = ParseDatabases(link.Options.GetValueOrDefault(DatabasesOption, "").Split(',', StringSplitOptions.RemoveEmptyEntries));
        IsWholeServer = link.Keyspaces.Contains(FunctionEntry.Keyspace);
    }

    /// <summary>The address in the URL, followed by the other servers that can be the primary.</summary>
    public IReadOnlyList<SourceAddress> Seeds { get; }

    public bool UsesTls { get; }

    public IReadOnlyDictionary<string, string> Secrets { get; }

    /// <summary>The keyspace of each followed database.</summary>
    public SortedDictionary<int, string> Databases { get; }

    /// <summary>Whether the operator selected no databases. The link then has the functions too, and may leave out no database.</summary>
    public bool IsWholeServer { get; }

    /// <summary>Parses <c>NUMBER=KEYSPACE</c> pairs, whose names can be percent-encoded.</summary>
    /// <exception cref="FollowException">A pair is invalid, or repeats a database or a keyspace.</exception>
    public static SortedDictionary<int, string> ParseDatabases(IEnumerable<string> pairs)
    {
        SortedDictionary<int, string> databases = [];
        foreach (string pair in pairs)
        {
            if (pair.Split('=', 2) is not [var number, { Length: > 0 } name]
                || !int.TryParse(number, NumberStyles.None, CultureInfo.InvariantCulture, out int database))
            {
                throw new FollowException($"'{pair}' does not select a database. Use NUMBER=KEYSPACE, such as 0=default.");
            }

            string keyspace = Uri.UnescapeDataString(name);
            if (keyspace == FunctionEntry.Keyspace || databases.ContainsValue(keyspace) || !databases.TryAdd(database, keyspace))
                throw new FollowException($"'{pair}' uses a database or a keyspace that is already taken. Give each database its own keyspace.");
        }

        return databases;
    }

    public static string Format(SortedDictionary<int, string> databases) =>
        string.Join(',', databases.Select(static pair => $"{pair.Key}={Uri.EscapeDataString(pair.Value)}"));

    /// <summary>Returns the keyspace of a database that has data, or null if the operator has left it out.</summary>
    /// <exception cref="FollowException">The whole server is followed, but the database has no keyspace.</exception>
    public string? KeyspaceOf(int database) => Databases.GetValueOrDefault(database) ?? (IsWholeServer
        ? throw new FollowException($"The source uses database {database}, which has no keyspace. Select databases with --keyspace NUMBER=KEYSPACE.")
        : null);
}
