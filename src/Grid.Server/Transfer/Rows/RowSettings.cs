using System.Text;

namespace Grid.Server.Transfer.Rows;

/// <summary>The values of the <c>--duplicates</c> option.</summary>
internal enum DuplicatePolicy
{
    Fail,
    First,
    Last,
}

/// <summary>The values of the <c>--decimal</c> option.</summary>
internal enum DecimalMark
{
    Point,
    Comma,
}

/// <summary>The user's statements about a file of rows. Null leaves a property to detection.</summary>
internal sealed record RowSettings
{
    private const int MaxListedColumns = 20;

    /// <summary>The key column, or null for a file that <c>grid export</c> wrote.</summary>
    public string? Key { get; init; }

    public Encoding? Encoding { get; init; }

    public char? Separator { get; init; }

    public int? HeaderLine { get; init; }

    public DecimalMark? Decimal { get; init; }

    /// <summary>The text of a cell without a value, besides the empty one.</summary>
    public string? Null { get; init; }

    public DuplicatePolicy Duplicates { get; init; }

    /// <summary>The types of columns, by their names in the file.</summary>
    public Dictionary<string, ColumnType> Types { get; } = new(StringComparer.OrdinalIgnoreCase);

    /// <summary>The JSON names of columns, by their names in the file.</summary>
    public Dictionary<string, string> Names { get; } = new(StringComparer.OrdinalIgnoreCase);

    public bool IsExport => Key is null;

    public string KeyColumn => Key ?? ExportColumns.Key;

    public static string List(IEnumerable<string> columns) => string.Join(", ", columns.Take(MaxListedColumns).Select(RowException.Show));

    public bool IsKey(string column) => IsExport ? column == ExportColumns.Key : column.Trim().Equals(Key, StringComparison.OrdinalIgnoreCase);

    public string DescribeMissingKey(IEnumerable<string> columns) =>
        $"{(IsExport ? "the key column is unknown" : $"there is no column '{Key}'")}. Choose one with --key: {List(columns)}.";
}
