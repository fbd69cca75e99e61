namespace Grid.Harness.Bench.Reports;

/// <summary>Prints rows as they are measured, so that an interrupted run still has results. Its columns have fixed widths.</summary>
/// <param name="output">Receives the lines.</param>
/// <param name="columns">The columns. As in a format string, a negative width aligns left.</param>
internal sealed class LiveTable(TextWriter output, params (string Heading, int Width)[] columns)
{
    private bool _hasHeader;

    public void AddRow(params string[] cells)
    {
        if (!_hasHeader)
            WriteLine(columns.Select(static column => column.Heading));
        _hasHeader = true;
        WriteLine(cells);
    }

    private static string Pad(string cell, int width) => width < 0 ? cell.PadRight(-width) : cell.PadLeft(width);

    private void WriteLine(IEnumerable<string> cells) =>
        output.WriteLine(string.Join(' ', cells.Zip(columns, static (cell, column) => Pad(cell, column.Width))).TrimEnd());
}
