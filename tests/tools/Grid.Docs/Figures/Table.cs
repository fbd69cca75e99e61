using Grid.Docs.Charts;

namespace Grid.Docs.Figures;

/// <summary>A Markdown table in which each cell has the median and the range of one figure of one product.</summary>
/// <typeparam name="T">The result of one run or round.</typeparam>
/// <param name="setup">The heading of the first column, which states what all products have in common.</param>
/// <param name="columns">The products.</param>
internal sealed class Table<T>(string setup, params (string Heading, IEnumerable<T> Runs)[] columns)
{
    private readonly List<string> _rows = [];

    /// <summary>Further columns, which divide the median of one column by that of another.</summary>
    public (string Heading, int Dividend, int Divisor)[] Ratios { get; init; } = [];

    /// <summary>The number of columns at the end that are not shown, because only the ratios use them.</summary>
    public int HiddenColumns { get; init; }

    /// <summary>A paragraph below the table, or null.</summary>
    public string? Note { get; init; }

    /// <summary>Adds a row. The cell of a product without such runs is empty.</summary>
    /// <param name="label">The figure and its unit.</param>
    /// <param name="figure">Returns the figure of a run.</param>
    /// <param name="filter">Selects the runs, or null for all.</param>
    /// <exception cref="InvalidDataException">No product has such runs.</exception>
    public void Add(string label, Func<T, double> figure, Func<T, bool>? filter = null)
    {
        double[][] cells = [.. columns.Select(column => column.Runs.Where(filter ?? (static _ => true)).Select(figure).Order().ToArray())];
        if (cells.All(static cell => cell.Length == 0))
            throw new InvalidDataException($"The reports have no result for '{label}'.");
        IEnumerable<string> ratios = Ratios.Select(ratio => Divide(cells[ratio.Dividend], cells[ratio.Divisor]));
        _rows.Add(Line([label, .. cells.SkipLast(HiddenColumns).Select(Summarize), .. ratios]));
    }

    public override string ToString()
    {
        IEnumerable<string> products = columns.SkipLast(HiddenColumns).Select(static column => column.Heading);
        string[] headings = [setup, .. products, .. Ratios.Select(static ratio => ratio.Heading)];
        string table = string.Join('\n', [Line(headings), Line(headings.Select(static _ => "---")), .. _rows]);
        return Note is null ? table : $"{table}\n\n{Note}";
    }

    private static string Summarize(double[] sorted)
    {
        if (sorted.Length == 0)
            return "";
        string lowest = Report.Number(sorted[0]);
        string highest = Report.Number(sorted[^1]);
        return lowest == highest ? lowest : $"{Report.Number(Report.Median(sorted))} ({lowest}–{highest})";
    }

    private static string Divide(double[] dividend, double[] divisor) =>
        dividend.Length > 0 && divisor.Length > 0 && Report.Median(divisor) > 0
            ? FormattableString.Invariant($"{Report.Median(dividend) / Report.Median(divisor):0.00}")
            : "";

    private static string Line(IEnumerable<string> cells) => $"| {string.Join(" | ", cells)} |";
}
