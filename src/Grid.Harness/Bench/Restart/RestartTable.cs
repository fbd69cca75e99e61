using System.Globalization;
using Grid.Harness.Bench.Reports;
using static Grid.Harness.Bench.Reports.ReportTable;

namespace Grid.Harness.Bench.Restart;

/// <summary>Formats a <see cref="RestartReport"/> as a table.</summary>
internal static class RestartTable
{
    public static BenchReport Describe(RestartReport report)
    {
        string what = string.Create(CultureInfo.InvariantCulture, $"{report.Data}: {report.Records:N0} records, {report.DataBytes / 1e6:N0} MB");
        return new BenchReport(report, report.Silos.Count > 0 ? Silos(report, what) : Servers(report, what));
    }

    private static ReportTable Servers(RestartReport report, string what)
    {
        ReportTable table = new(what, "first read, s", "all data, s", "grid / server", "disk, MB", "disk / data", "load time, s");
        RestartedServer grid = report.Servers[0];
        foreach (RestartedServer server in report.Servers)
        {
            table.AddRow(
                server.Server,
                Cell(server.Median.First, "0.00"),
                Cell(server.Median.All, "0.00"),
                server == grid ? "" : Cell(grid.Median.All / server.Median.All, "0.00"),
                Cell(server.DiskBytes / 1e6),
                Cell((double)server.DiskBytes / report.DataBytes, "0.00"),
                Cell(server.LoadSeconds, "0.0"));
        }

        return table;
    }

    private static ReportTable Silos(RestartReport report, string what)
    {
        ReportTable table = new(what, "recovery, s", "network, MB", "network / data");
        foreach (RestartedSilo silo in report.Silos)
            Row(string.Create(CultureInfo.InvariantCulture, $"silo {silo.Silo}"), silo.Seconds, silo.NetworkBytes);
        Row("all", report.Silos.Sum(static silo => silo.Seconds), report.Silos.Sum(static silo => silo.NetworkBytes));
        return table;

        void Row(string name, double seconds, long bytes) =>
            table.AddRow(name, Cell(seconds, "0.0"), Cell(bytes / 1e6, "N1"), Cell((double)bytes / report.DataBytes, "0.0%"));
    }
}
