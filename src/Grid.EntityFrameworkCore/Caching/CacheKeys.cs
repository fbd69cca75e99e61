using System.Data.Common;
using System.Globalization;

namespace Grid.EntityFrameworkCore.Caching;

/// <summary>Names the tokens of tables and rows. All versions of Grid must agree on these names.</summary>
/// <remarks>
/// Every spelling of a row must give the same name, so names omit the server, the schema, case and punctuation. Rows that share a name only
/// invalidate each other. Each has its own entry.
/// </remarks>
internal static class CacheKeys
{
    private const int MaxPartLength = 100;

    /// <summary>Returns the name of an open connection's database. SQLite calls each one <c>main</c>.</summary>
    public static string OfDatabase(DbConnection connection) =>
        Fold(connection.GetType().Name == "SqliteConnection" ? Path.GetFileName(connection.DataSource) : connection.Database);

    public static string OfTable(string database, string table) => $"{database}:{Fold(table)}";

    /// <summary>The hash tag keeps a row's token and entries in one shard.</summary>
    public static string OfRow(string tableKey, string row) => $"{{{tableKey}:{row}}}";

    /// <summary>
    /// Returns the name of a key column's value, or null if it is unknown which other values the database treats as equal.
    /// </summary>
    public static string? OfValue(object? value) => value switch
    {
        string text => text.AsSpan().ContainsAnyExceptInRange(' ', '~') ? null : Fold(text),
        char or Guid or bool => OfValue(value.ToString()),
        sbyte or byte or short or ushort or int or uint or long or ulong => Convert.ToString(value, CultureInfo.InvariantCulture),
        DateOnly date => date.ToString("yyyyMMdd", CultureInfo.InvariantCulture),
        byte[] bytes => Fold(Convert.ToHexString(bytes.AsSpan().TrimEnd((byte)0))),
        _ => null,
    };

    private static string Fold(string text)
    {
        Span<char> folded = stackalloc char[MaxPartLength];
        int length = 0;
        foreach (char character in text)
        {
            if (length < MaxPartLength && char.IsLetterOrDigit(character))
                folded[length++] = char.ToLowerInvariant(character);
        }

        return new string(folded[..length]);
    }
}
