using System.Text.RegularExpressions;

namespace Grid.EntityFrameworkCore.Caching.Invalidation;

/// <summary>
/// Classifies SQL by its words, without parsing it. A word in a literal or a comment only causes a needless invalidation.
/// </summary>
internal static partial class SqlText
{
    private const RegexOptions Options = RegexOptions.IgnoreCase | RegexOptions.CultureInvariant | RegexOptions.Singleline;

    [GeneratedRegex(@"\bINSERT\b", Options)]
    private static partial Regex Inserts { get; }

    [GeneratedRegex(@"\b(?:(?<!\bFOR\s+(?:NO\s+KEY\s+)?)UPDATE|ALTER)\b", Options)]
    private static partial Regex Updates { get; }

    [GeneratedRegex(@"\b(?:DELETE|TRUNCATE|MERGE|REPLACE|DROP)\b(?!\s*\()", Options)]
    private static partial Regex Deletes { get; }

    [GeneratedRegex(@"\A(?>\s+|--[^\n]*|/\*.*?\*/)*(?:INSERT|UPDATE|DELETE|TRUNCATE|MERGE|REPLACE|WITH)\b", Options)]
    private static partial Regex BeginsWithChange { get; }

    [GeneratedRegex(@"[;\n]\s*(?:BEGIN|START|COMMIT|ROLLBACK|VACUUM|PRAGMA)\b", Options)]
    private static partial Regex ControlsTransaction { get; }

    public static bool CanWrite(string sql) => Inserts.IsMatch(sql) || CanChangeRows(sql);

    public static bool CanChangeRows(string sql) => Updates.IsMatch(sql) || CanDeleteRows(sql);

    public static bool CanDeleteRows(string sql) => Deletes.IsMatch(sql);

    /// <summary>Returns whether raw SQL is known to be valid in a transaction that its author has not begun.</summary>
    public static bool CanRunInTransaction(string sql) => BeginsWithChange.IsMatch(sql) && !ControlsTransaction.IsMatch(sql);

    public static bool Mentions(string sql, string name)
    {
        for (int start = 0; (start = sql.IndexOf(name, start, StringComparison.OrdinalIgnoreCase)) >= 0; start++)
        {
            if (!IsInWord(start - 1) && !IsInWord(start + name.Length))
                return true;
        }

        return false;

        bool IsInWord(int index) => index >= 0 && index < sql.Length && (char.IsLetterOrDigit(sql[index]) || sql[index] == '_');
    }
}
