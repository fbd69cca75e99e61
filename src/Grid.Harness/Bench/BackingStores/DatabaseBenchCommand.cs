using System.CommandLine;
using System.Globalization;
using Grid.Server;
using Grid.Server.Terminals;
using Spectre.Console;

namespace Grid.Harness.Bench.BackingStores;

/// <summary><c>grid bench database</c>: compares keyspaces that have PostgreSQL behind them with plain ones and with PostgreSQL alone.</summary>
internal static class DatabaseBenchCommand
{
    /// <summary>How much longer a round is if it writes behind.</summary>
    private const int WriteFactor = 4;

    public static Command Create()
    {
        Option<int> rounds = new("--rounds") { Description = "The number of rounds. Medians are reported.", DefaultValueFactory = _ => 8 };
        Option<double> seconds = new("--seconds", "-t")
        {
            Description = "The duration of a row's round, in seconds. Write-behind runs four times as long.",
            DefaultValueFactory = _ => 0.75,
        };
        Option<double> warmUp = new("--warm-up") { Description = "The duration of each row's warm-up, in seconds.", DefaultValueFactory = _ => 5 };
        Option<bool> writes = new("--writes") { Description = "Measure only the writes that reach the database." };
        Option<bool> json = new("--json") { Description = "Print the result as JSON." };
        Command command = new("database", "Measure read-through, write-behind and write-through with EF Core and PostgreSQL.")
        {
            rounds, seconds, warmUp, writes, json,
        };
        rounds.Limit(1, 100);
        seconds.Limit(0.1, 3600);
        warmUp.Limit(0.1, 1800);
        command.SetAction((parsed, cancellation) => RunErrors.ReportedAsync(async () =>
        {
            TimeSpan duration = TimeSpan.FromSeconds(parsed.GetValue(seconds));
            DatabaseBenchOptions options = new(
                parsed.GetValue(rounds), duration, TimeSpan.FromSeconds(parsed.GetValue(warmUp)), WriteFactor * duration,
                parsed.GetValue(writes));
            DatabaseReport report = await PostgreSqlComparison.RunAsync(
                folder => new DatabaseBench(options, Console.Error.WriteLine).RunAsync(folder, cancellation));
            if (parsed.GetValue(json))
                Terminal.WriteJson(report);
            else
                Show(report);
            return ExitCode.Done;
        }));
        return command;
    }

    private static void Show(DatabaseReport report)
    {
        Table table = new Table().Border(TableBorder.Simple).AddColumn("call");
        foreach (string column in (string[])["in flight", "calls/s", "p50, µs", "silo CPU, µs", "database CPU, µs", "ratio"])
            table.AddColumn(new TableColumn(column).RightAligned());
        table.AddColumn("to");
        foreach (DatabaseRow row in report.Rows)
        {
            table.AddRow(
                row.Name, Text(row.Outstanding), Text(row.PerSecond), Text(row.P50Us), Text(row.SiloCpuUs, "N1"),
                Text(row.DatabaseCpuUs, "N1"), Text(row.Ratio, "0.000"), row.Baseline ?? "");
        }

        Terminal.Out.Write(table);
        Console.WriteLine($"Queries for {Text(report.ConcurrentMisses)} concurrent misses of one key: {Text(report.Queries)}.");
    }

    private static string Text(double? value, string format = "N0") => value?.ToString(format, CultureInfo.InvariantCulture) ?? "";
}
