using System.Text;
using System.Text.Json;
using Grid.Client.Queries;
using Grid.Formats.Binary;
using Grid.Formats.Queries;

namespace Grid.Admin.Data;

/// <summary>Finds the type of a member that a person named without one, from a sample of the entries that have it.</summary>
internal static class MemberTypes
{
    private const int SampleEntries = 200;

    /// <summary>Returns null if no entry with the key prefix has a value for the member.</summary>
    /// <exception cref="FormatException">The values have several types, or are objects or arrays.</exception>
    public static async Task<FieldType?> FindAsync(QuerySource source, string keyPrefix, string path, CancellationToken token)
    {
        // Only the outermost array is requested, which every version can do.
        string[] parts = path.Split("[]", 2);
        Term outer = FilterText.MemberAt(parts[0], FieldType.Json);
        QueryBuilder sample = new()
        {
            KeyPrefix = keyPrefix,
            Filter = Term.Not(Term.IsNull(outer)),
            Output = QueryOutput.Fields,
            Selected = [outer],
            Limit = SampleEntries,
        };
        HashSet<FieldType> types = [];
        await foreach (QueryRow row in source.ReadRowsAsync(sample, [], token).ConfigureAwait(false))
            types.UnionWith(TypesIn(JsonElement.Parse(new SpanReader(row.Body).ReadBytes()), path[parts[0].Length..]));
        if (types.IsSupersetOf([FieldType.Time, FieldType.Instant]))
            types.Remove(FieldType.Time);
        if (types.Contains(FieldType.Text))
            types.ExceptWith([FieldType.Time, FieldType.Instant]);
        if (types.Contains(FieldType.Json))
            throw new FormatException($"'{path}' has objects or arrays. Name one of their members, or write {path}[] for the elements.");
        if (types.Count > 1)
            throw new FormatException($"'{path}' has values of several types. Choose one, as in {path}:number or {path}:text.");
        return types.Count == 0 ? null : types.Single();
    }

    private static IEnumerable<FieldType> TypesIn(JsonElement value, string path)
    {
        if (path.StartsWith("[]", StringComparison.Ordinal))
        {
            value = value.ValueKind == JsonValueKind.Object && value.TryGetProperty("$values", out JsonElement wrapped) ? wrapped : value;
            return value.ValueKind == JsonValueKind.Array ? value.EnumerateArray().SelectMany(element => TypesIn(element, path[2..])) : [];
        }

        if (path.Length == 0)
            return value.ValueKind == JsonValueKind.Null ? [] : [TypeOf(value)];
        string name = path[1..].Split('.', '[')[0];
        return value.ValueKind != JsonValueKind.Object ? [] : value.EnumerateObject()
            .Where(member => member.Name.Equals(name, StringComparison.OrdinalIgnoreCase))
            .SelectMany(member => TypesIn(member.Value, path[(1 + name.Length)..]));
    }

    private static FieldType TypeOf(JsonElement value)
    {
        ReadingRules rules = default;
        return value.ValueKind switch
        {
            JsonValueKind.Number => FieldType.Number,
            JsonValueKind.True or JsonValueKind.False => FieldType.Boolean,
            not JsonValueKind.String => FieldType.Json,
            _ when StoredScalar.Parse(QueryField.Of(FieldType.Time), Encoding.UTF8.GetBytes(value.GetString()!), ref rules).IsNull =>
                FieldType.Text,
            _ => rules == ReadingRules.Zone ? FieldType.Instant : FieldType.Time,
        };
    }
}
