using System.CommandLine;
using Grid.Harness.Bench.Reports;
using Grid.Harness.Bench.Running;
using static Grid.Harness.Bench.Reports.ReportTable;

namespace Grid.Harness.Bench.BackingStores;

/// <summary><c>grid bench database</c>: compares keyspaces that have PostgreSQL behind them with plain ones and with PostgreSQL alone.</summary>
internal static class DatabaseBenchCommand
{
    /// <summary>How much longer a round is if it writes behind.</summary>
    private const int WriteFactor = 4;

    public static Command Create()
    {
        Command command = new("database", "Measure read-through, write-behind and write-through with EF Core and PostgreSQL.");
        Option<int> rounds = command.AddOption("--rounds", 8, "The number of rounds. Medians are reported.").Limit(1, 100);
        Option<double> seconds = command.AddOption(
            "--seconds", 0.75, "The duration of a row's round, in seconds. Write-behind runs four times as long.")
            .WithAlias("-t").Limit(0.1, 3600);
        Option<double> warmUp = command.AddOption("--warm-up", 5.0, "The duration of each row's warm-up, in seconds.").Limit(0.1, 1800);
        Option<bool> writes = command.AddOption<bool>("--writes", "Measure only the writes that reach the database.");
        Option<bool> cache = command.AddOption<bool>("--cache", "Measure the entity cache instead, with the database 2 ms away.");
        return command.Runs(async run =>
        {
            TimeSpan duration = run.GetSeconds(seconds);
            DatabaseBenchOptions options = new(
                run.Get(rounds), duration, run.GetSeconds(warmUp), WriteFactor * duration, run.Get(writes));
            using BenchFolder folder = BenchFolder.Create();
            if (run.Get(cache))
                return Describe(await new EntityCacheBench(options, run.Progress).RunAsync(folder.FullName, run.Cancellation));
            DatabaseReport report = await new DatabaseBench(options, run.Progress).RunAsync(folder.FullName, run.Cancellation);
            return Describe(report);
        });
    }

    private static BenchReport Describe(EntityCacheRow[] rows)
    {
        ReportTable table = new("call", "p50, µs", "ratio to EF Core alone");
        foreach (EntityCacheRow row in rows)
            table.AddRow(row.Name, Cell(row.P50Us), Cell(row.Ratio, "0.000"));
        return new BenchReport(rows, table);
    }

    private static BenchReport Describe(DatabaseReport report)
    {
        ReportTable table = new("call", "in flight", "calls/s", "p50, µs", "silo CPU, µs", "database CPU, µs", "ratio", "to");
        foreach (DatabaseRow row in report.Rows)
        {
            table.AddRow(
                row.Name, Cell(row.Outstanding), Cell(row.PerSecond), Cell(row.P50Us), Cell(row.SiloCpuUs, "N1"),
                Cell(row.DatabaseCpuUs, "N1"), Cell(row.Ratio, "0.000"), row.Baseline ?? "");
        }

        return new BenchReport(report, table)
        {
            Notes = [$"Queries for {Cell(report.ConcurrentMisses)} concurrent misses of one key: {Cell(report.Queries)}."],
        };
    }
}
