using System.CommandLine;
using System.Globalization;
using Grid.Server;
using Grid.Server.Terminals;
using Spectre.Console;

namespace Grid.Harness.Bench.Queries;

/// <summary><c>grid bench queries</c>: compares queries with those of PostgreSQL on <c>jsonb</c>.</summary>
internal static class QueriesBenchCommand
{
    public static Command Create()
    {
        Option<int> orders = new("--orders") { Description = "The number of orders.", DefaultValueFactory = _ => 1_000_000 };
        Option<int> silos = new("--silos") { Description = "The number of silos.", DefaultValueFactory = _ => 3 };
        Option<int> outstanding = new("--outstanding", "-c") { Description = "The number of lookups in flight.", DefaultValueFactory = _ => 32 };
        Option<int> rounds = new("--rounds") { Description = "The number of rounds per server. Medians are reported.", DefaultValueFactory = _ => 3 };
        Option<double> seconds = new("--seconds", "-t") { Description = "The duration of a round, in seconds.", DefaultValueFactory = _ => 2 };
        Option<double> warmUp = new("--warm-up") { Description = "The duration of each row's warm-up, in seconds.", DefaultValueFactory = _ => 5 };
        Option<string[]> rows = new("--row") { Description = "A row to measure. Can be repeated. Default: all." };
        Option<bool> noPostgres = new("--no-postgres") { Description = "Do not measure PostgreSQL." };
        Option<bool> json = new("--json") { Description = "Print the result as JSON." };
        Command queries = new("queries", "Measure queries on JSON orders, and compare them with PostgreSQL.")
        {
            orders, silos, outstanding, rounds, seconds, warmUp, rows, noPostgres, json,
        };
        rows.AcceptOnlyFromAmong([.. QueryWorkload.All.Select(static workload => workload.Name)]);
        orders.Limit(100, 100_000_000);
        silos.Limit(1, 9);
        outstanding.Limit(1, 512);
        rounds.Limit(1, 100);
        seconds.Limit(0.1, 3600);
        warmUp.Limit(0, 3600);
        queries.SetAction((parsed, cancellation) => RunErrors.ReportedAsync(async () =>
        {
            QueriesOptions options = new(
                new OrderData(parsed.GetValue(orders)),
                parsed.GetValue(silos),
                parsed.GetValue(outstanding),
                parsed.GetValue(rounds),
                TimeSpan.FromSeconds(parsed.GetValue(seconds)),
                TimeSpan.FromSeconds(parsed.GetValue(warmUp)),
                [.. QueryWorkload.All.Where(workload => parsed.GetValue(rows) is not [_, ..] chosen || chosen.Contains(workload.Name))],
                Postgres: !parsed.GetValue(noPostgres) && PostgreSqlComparison.IsPossible());
            QueriesReport report = await PostgreSqlComparison.RunAsync(
                folder => new QueriesBench(options, Console.Error.WriteLine).RunAsync(folder, cancellation));
            if (parsed.GetValue(json))
                Terminal.WriteJson(report);
            else
                Show(report);
            return ExitCode.Done;
        }));
        return queries;
    }

    private static void Show(QueriesReport report)
    {
        Table table = new Table().Border(TableBorder.Simple).AddColumn($"{Text(report.Orders, "N0")} orders").AddColumn("server");
        foreach (string column in (string[])["queries/s", "client CPU, µs", "server CPU, µs", "ratio", "goal"])
            table.AddColumn(new TableColumn(column).RightAligned());
        foreach (QueriesRow row in report.Rows)
        {
            table.AddRow([row.Description, "grid", .. Cells(row.Grid), Text(row.Ratio, "0.00"), Text(row.Goal, "0")]);
            if (row.Postgres is { } postgres)
                table.AddRow(["", "postgresql", .. Cells(postgres)]);
        }

        Terminal.Out.Write(table);
    }

    private static string[] Cells(QueryMeasurement measured) =>
        [Text(measured.QueriesPerSecond, "N1"), Text(measured.ClientCpuMicroseconds, "N0"), Text(measured.ServerCpuMicroseconds, "N0")];

    private static string Text(double? value, string format) => value?.ToString(format, CultureInfo.InvariantCulture) ?? "";
}
