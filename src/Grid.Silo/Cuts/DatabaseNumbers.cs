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

    private readonly Dictionary<string, int> _numbers = new(StringComparer.Ordinal);
    private readonly string[] _respKeyspaces;
    private readonly HashSet<int> _reserved;

    /// <param name="keyspaces">The keyspaces that are expected in the export.</param>
    /// <param name="respDatabases">The cluster's <c>Grid:RespDatabases</c>.</param>
    public DatabaseNumbers(IEnumerable<string> keyspaces, string respDatabases)
    {
        _respKeyspaces = new GridOptions { RespDatabases = respDatabases }.RespKeyspaces;
        IEnumerable<int> listed = Enumerable.Range(0, _respKeyspaces.Length)
            .Where(number => _respKeyspaces[number] != GridOptions.DefaultKeyspaceOf(number));
        _reserved = [0, .. listed, .. keyspaces.Select(OwnNumberOf).OfType<int>()];
    }

    /// <summary>The numbers assigned so far, by keyspace.</summary>
    public IReadOnlyDictionary<string, int> All => _numbers;

    /// <summary>The keyspaces that were not expected, and whose own number had been assigned to another.</summary>
    public IEnumerable<string> Renumbered => _numbers.Keys.Where(keyspace => OwnNumberOf(keyspace) is { } own && own != _numbers[keyspace]);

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
            && GridOptions.DefaultKeyspaceOf(number) == keyspace
            ? number
            : null;
    }
}
