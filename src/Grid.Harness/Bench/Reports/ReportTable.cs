using System.Globalization;
using Spectre.Console;

namespace Grid.Harness.Bench.Reports;

/// <summary>A table of plain text: labels, aligned left, and then figures, aligned right.</summary>
/// <param name="headings">The heading of each column. If all are empty, the table has no header.</param>
internal sealed class ReportTable(params string[] headings)
{
    private readonly List<string[]> _rows = [];

    /// <summary>The number of columns with labels. Default: 1.</summary>
    public int LabelColumns { get; init; } = 1;

    /// <summary>Formats a figure. Returns an empty string for null.</summary>
    public static string Cell(double? figure, string format = "N0") => figure?.ToString(format, CultureInfo.InvariantCulture) ?? "";

    /// <summary>Adds a row. Missing cells at its end are empty.</summary>
    public void AddRow(params string[] cells) => _rows.Add(cells);

    public Table Render()
    {
        Table table = new() { Border = TableBorder.Simple, ShowHeaders = !headings.All(string.IsNullOrEmpty) };
        foreach ((int column, string heading) in headings.Index())
            table.AddColumn(new TableColumn(Markup.Escape(heading)) { Alignment = column < LabelColumns ? Justify.Left : Justify.Right });
        foreach (string[] row in _rows)
            table.AddRow(Array.ConvertAll(row, Markup.Escape));
        return table;
    }
}
