using System.CommandLine;
using Grid.Harness.Bench.Reports;
using Grid.Harness.Bench.Running;
using static Grid.Harness.Bench.Reports.ReportTable;

namespace Grid.Harness.Bench.Queries;

/// <summary><c>grid bench queries</c>: compares queries with those of PostgreSQL on <c>jsonb</c>.</summary>
internal static class QueriesBenchCommand
{
    public static Command Create()
    {
        Command command = new("queries", "Measure queries on JSON orders, and compare them with PostgreSQL.");
        Option<int> orders = command.AddOption("--orders", 1_000_000, "The number of orders.").Limit(100, 100_000_000);
        Option<int> silos = command.AddOption("--silos", 3, "The number of silos.").Limit(1, 9);
        Option<int> outstanding = command.AddOption("--outstanding", 32, "The number of lookups in flight.").WithAlias("-c").Limit(1, 512);
        Option<int> rounds = command.AddOption("--rounds", 3, "The number of rounds per server. Medians are reported.").Limit(1, 100);
        Option<double> seconds = command.AddOption("--seconds", 2.0, "The duration of a round, in seconds.")
            .WithAlias("-t").Limit(0.1, 3600);
        Option<double> warmUp = command.AddOption("--warm-up", 5.0, "The duration of each row's warm-up, in seconds.").Limit(0, 3600);
        Option<string[]> rows = command.AddOption<string[]>("--row", "A row to measure. Can be repeated. Default: all.");
        Option<bool> noPostgres = command.AddOption<bool>("--no-postgres", "Do not measure PostgreSQL.");
        rows.AcceptOnlyFromAmong([.. QueryWorkload.All.Select(static workload => workload.Name)]);
        return command.Runs(async run =>
        {
            QueriesOptions options = new(
                new OrderData(run.Get(orders)),
                run.Get(silos),
                run.Get(outstanding),
                run.Get(rounds),
                run.GetSeconds(seconds),
                run.GetSeconds(warmUp),
                [.. QueryWorkload.All.Where(workload => run.Get(rows) is not [_, ..] chosen || chosen.Contains(workload.Name))],
                Postgres: !run.Get(noPostgres) && Comparisons.HasPostgreSql());
            using BenchFolder folder = BenchFolder.Create();
            QueriesReport report = await new QueriesBench(options, run.Progress).RunAsync(folder.FullName, run.Cancellation);
            return Describe(report);
        });
    }

    private static BenchReport Describe(QueriesReport report)
    {
        ReportTable table = new($"{Cell(report.Orders)} orders", "server", "queries/s", "client CPU, µs", "server CPU, µs", "ratio", "goal")
        {
            LabelColumns = 2,
        };
        foreach (QueriesRow row in report.Rows)
        {
            table.AddRow([row.Description, "grid", .. Cells(row.Grid), Cell(row.Ratio, "0.00"), Cell(row.Goal, "0")]);
            if (row.Postgres is { } postgres)
                table.AddRow(["", "postgresql", .. Cells(postgres)]);
        }

        return new BenchReport(report, table);
    }

    private static string[] Cells(QueryMeasurement measured) =>
        [Cell(measured.QueriesPerSecond, "N1"), Cell(measured.ClientCpuMicroseconds), Cell(measured.ServerCpuMicroseconds)];
}
