using System.Globalization;

namespace Grid.Silo.Cuts;

/// <summary>
/// Assigns database numbers for an export. A keyspace keeps the number under which Redis clients reach it. Any other keyspace gets the
/// lowest number above 0 that belongs to no exported keyspace and is not listed in <c>Grid:RespDatabases</c>.
/// </summary>
internal sealed class DatabaseNumbers
{
    /// <summary>The default number of databases in a Redis server.</summary>
    public const int RedisDatabases = 16;

    private const int MaxDatabases = 256;

    private readonly Dictionary<string, int> _numbers = new(StringComparer.Ordinal);
    private readonly string[] _respKeyspaces;
    private readonly HashSet<int> _reserved;

    /// <param name="keyspaces">The keyspaces that are expected in the export.</param>
    /// <param name="respDatabases">The cluster's <c>Grid:RespDatabases</c>.</param>
    public DatabaseNumbers(IEnumerable<string> keyspaces, string respDatabases)
    {
        _respKeyspaces = KeyspacesOf(respDatabases);
        IEnumerable<int> listed = Enumerable.Range(0, _respKeyspaces.Length)
            .Where(number => _respKeyspaces[number] != DefaultKeyspaceOf(number));
        _reserved = [0, .. listed, .. keyspaces.Select(OwnNumberOf).OfType<int>()];
    }

    /// <summary>The numbers assigned so far, by keyspace.</summary>
    public IReadOnlyDictionary<string, int> All => _numbers;

    /// <summary>The keyspaces that were not expected, and whose own number had been assigned to another.</summary>
    public IEnumerable<string> Renumbered => _numbers.Keys.Where(keyspace => OwnNumberOf(keyspace) is { } own && own != _numbers[keyspace]);

    /// <summary>Returns the keyspace of each database for a value of <c>Grid:RespDatabases</c>, or none if it cannot be parsed.</summary>
    public static string[] KeyspacesOf(string respDatabases)
    {
        Dictionary<int, string> listed = [];
        foreach (string entry in respDatabases.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries))
        {
            if (entry.Split('=', StringSplitOptions.TrimEntries) is not [var number, var keyspace]
                || !int.TryParse(number, NumberStyles.None, CultureInfo.InvariantCulture, out int database)
                || database >= MaxDatabases || !listed.TryAdd(database, keyspace))
            {
                return [];
            }
        }

        int count = Math.Max(RedisDatabases, listed.Keys.DefaultIfEmpty().Max() + 1);
        return [.. Enumerable.Range(0, count).Select(database => listed.GetValueOrDefault(database) ?? DefaultKeyspaceOf(database))];
    }

    /// <summary>Returns the keyspace of a Redis database that is not mapped to another one.</summary>
    public static string DefaultKeyspaceOf(int database) =>
        database == 0 ? "default" : string.Create(CultureInfo.InvariantCulture, $"db{database}");

    /// <summary>Returns the number of a keyspace, assigning one on the first call.</summary>
    public int Of(string keyspace)
    {
        if (_numbers.TryGetValue(keyspace, out int number))
            return number;
        number = OwnNumberOf(keyspace) is { } own && !_numbers.ContainsValue(own)
            ? own
            : Enumerable.Range(0, int.MaxValue).First(candidate => !_reserved.Contains(candidate));
        _reserved.Add(number);
        return _numbers[keyspace] = number;
    }

    private int? OwnNumberOf(string keyspace)
    {
        if (Array.IndexOf(_respKeyspaces, keyspace) is >= 0 and var listed)
            return listed;
        return keyspace.StartsWith("db", StringComparison.Ordinal)
            && int.TryParse(keyspace.AsSpan(2), NumberStyles.None, CultureInfo.InvariantCulture, out int number)
            && number >= _respKeyspaces.Length
            && DefaultKeyspaceOf(number) == keyspace
            ? number
            : null;
    }
}
