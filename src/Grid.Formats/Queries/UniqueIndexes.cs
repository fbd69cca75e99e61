using System.Collections.Frozen;

namespace Grid.Formats.Queries;

/// <summary>The unique indexes of a cluster, as one silo knows them. Immutable.</summary>
internal sealed class UniqueIndexes
{
    /// <summary>The error code of a write that would create a duplicate.</summary>
    public const string ErrorCode = "UNIQUE";

    /// <summary>The text that precedes the index's name, which ends the error.</summary>
    private const string BeforeName = " in the unique index ";

    private readonly FrozenDictionary<string, IndexDefinition[]> _byKeyspace;

    private UniqueIndexes(FrozenDictionary<string, IndexDefinition[]> byKeyspace)
    {
        _byKeyspace = byKeyspace;
        LatestId = byKeyspace.Values.SelectMany(static indexes => indexes).Max(static index => index.Unique!.Id);
    }

    /// <summary>The highest <see cref="Uniqueness.Id"/>. The silo knows every index up to it that still exists.</summary>
    public long LatestId { get; }

    /// <summary>Selects the unique indexes among all definitions. Returns null if there are none.</summary>
    public static UniqueIndexes? From(IReadOnlyDictionary<string, IndexDefinition[]> definitions)
    {
        Dictionary<string, IndexDefinition[]> byKeyspace = [];
        foreach ((string keyspace, IndexDefinition[] indexes) in definitions)
        {
            if (Array.FindAll(indexes, static index => index.Unique is not null) is { Length: > 0 } unique)
                byKeyspace.Add(keyspace, unique);
        }

        return byKeyspace.Count == 0 ? null : new UniqueIndexes(byKeyspace.ToFrozenDictionary(StringComparer.Ordinal));
    }

    /// <summary>Returns the error of a write that would create a duplicate, starting with its code.</summary>
    public static string Violation(string keyspace, string key, string index) =>
        $"{ErrorCode} key '{key}' of keyspace '{keyspace}' would have the same value as another entry{BeforeName}{index}";

    /// <summary>Returns the name of the index in a <see cref="Violation"/>.</summary>
    public static string IndexIn(string violation) =>
        violation.LastIndexOf(BeforeName, StringComparison.Ordinal) is >= 0 and var at ? violation[(at + BeforeName.Length)..] : "";

    /// <summary>Returns the unique indexes of a keyspace.</summary>
    public IndexDefinition[] Of(string keyspace) => _byKeyspace.GetValueOrDefault(keyspace, []);

    /// <summary>Returns an index if it has an ID, and otherwise null.</summary>
    public IndexDefinition? Find(string keyspace, string name, long id) =>
        Array.Find(Of(keyspace), index => index.Name == name && index.Unique!.Id == id);
}
