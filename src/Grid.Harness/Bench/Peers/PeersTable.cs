using Grid.Harness.Bench.Reports;
using Grid.Server;
using static Grid.Harness.Bench.Reports.ReportTable;

namespace Grid.Harness.Bench.Peers;

/// <summary>Formats a <see cref="PeersReport"/> as a table.</summary>
internal static class PeersTable
{
    private static readonly string[] Numbers =
        ["median", "range", "p99", "server CPU/op", "client CPU/op", "total CPU/op", "grid / best peer", "range"];

    public static BenchReport Describe(PeersReport report)
    {
        ReportTable table = new(["clients x calls in flight", "server", .. Numbers]) { LabelColumns = 2 };
        foreach (string[] line in report.Rows.SelectMany(Lines))
            table.AddRow(line);
        string machine = $"{report.Cpu}, {report.Cores} logical cores shared by servers and clients";
        return new BenchReport(report, [table, .. ProductionTable.Of(report)])
        {
            Notes = [BenchReport.ListVersions(report.Versions), machine, .. report.Rows.SelectMany(Failures)],
            Outcome = report.Failed == 0 ? ExitCode.Done : ExitCode.Failed,
        };
    }

    /// <summary>Returns the cells of a row, with one line per server.</summary>
    public static IEnumerable<string[]> Lines(PeersRowReport row) => row.Servers.Select((server, line) =>
    {
        bool ours = server.Server == Peer.Ours;
        return (string[])
        [
            line == 0 ? row.What : "",
            server.Server,
            Text(server.Value, row.Unit),
            Range(server.Rounds, Number),
            Text(server.P99Us, "us"),
            Text(server.ServersUs, "us"),
            Text(server.ClientUs, "us"),
            Text(server.TotalUs, "us"),
            ours && row.Ratio is { } ratio ? $"{Ratio(ratio)} ({row.BestOther})" : "",
            ours ? Range(row.RoundRatios, Ratio) : "",
        ];
    });

    /// <summary>Formats a figure with its unit. Returns an empty string for null.</summary>
    public static string Text(double? value, string unit) => value is { } known ? $"{Number(known)} {unit}" : "";

    private static IEnumerable<string> Failures(PeersRowReport row) => row.Servers
        .Where(static server => server.Failed > 0)
        .Select(server => $"{row.What}: {Cell(server.Failed)} calls to {server.Server} failed or missed an existing key.");

    private static string Range(IReadOnlyList<double> rounds, Func<double, string> format) =>
        rounds.Count < 2 ? "" : $"{format(rounds.Min())}-{format(rounds.Max())}";

    public static string Number(double value) => Cell(value, value switch { < 1 => "0.00", < 1000 => "0.0", _ => "N0" });

    public static string Ratio(double value) => Cell(value, "0.00");
}
