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
        _rows.Add(Line([label, .. cells.Select(Summarize), .. ratios]));
    }

    public override string ToString()
    {
        string[] headings = [setup, .. columns.Select(static column => column.Heading), .. Ratios.Select(static ratio => ratio.Heading)];
        return string.Join('\n', [Line(headings), Line(headings.Select(static _ => "---")), .. _rows]);
    }

    private static string Summarize(double[] sorted)
    {
        if (sorted.Length == 0)
            return "";
        string lowest = Report.Number(sorted[0]);
        string highest = Report.Number(sorted[^1]);
        return lowest == highest ? lowest : $"{Report.Number(Median(sorted))} ({lowest}–{highest})";
    }

    private static string Divide(double[] dividend, double[] divisor) => dividend.Length > 0 && divisor.Length > 0 && Median(divisor) > 0
        ? FormattableString.Invariant($"{Median(dividend) / Median(divisor):0.00}")
        : "";

    private static double Median(double[] sorted) => (sorted[(sorted.Length - 1) / 2] + sorted[sorted.Length / 2]) / 2;

    private static string Line(IEnumerable<string> cells) => $"| {string.Join(" | ", cells)} |";
}
