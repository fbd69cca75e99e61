namespace Grid.Docs.Charts;

/// <summary>Writes a report as a table with a column for each server.</summary>
internal static class MarkdownTable
{
    public static string Write(Report report)
    {
        string[] servers = report.Servers();
        string[] lines =
        [
            $"Operations per second, with the p50 latency in µs in parentheses. {report.Conditions()}",
            "",
            Line("Calls (clients x calls in flight)", servers.Select(report.Label)),
            Line("---", servers.Select(static _ => "---")),
            .. report.Rows.Select(row => Line(row.Label(), servers.Select(server => row.Of(server)?.Label() ?? ""))),
        ];
        return string.Join('\n', lines) + "\n";
    }

    private static string Line(string first, IEnumerable<string> cells) =>
        $"| {first} | {string.Join(" | ", cells)} |".Replace("  |", " |", StringComparison.Ordinal);
}
