using System.CommandLine;
using Grid.Harness.Bench.Reports;
using Grid.Harness.Bench.Running;
using static Grid.Harness.Bench.Reports.ReportTable;

namespace Grid.Harness.Bench.Transactions;

/// <summary><c>grid bench transactions</c>: compares transfers across shards with those within one shard, PostgreSQL and Orleans.</summary>
internal static class TransactionsBenchCommand
{
    public static Command Create()
    {
        Command command = new(
            "transactions", "Measure transfers between accounts, and compare them with PostgreSQL and Orleans transactions.");
        Option<bool> isShort = command.AddOption<bool>(
            "--short", "Make a rough run: 10,000 accounts, and one round and warm-up of a second.");
        Option<int?> accounts = command.AddOption<int?>(
            "--accounts", "The number of accounts, rounded down to hundreds. Default: 1,000,000.")
            .Limit(TransferWorkload.HotAccounts * TransferWorkload.GroupSize, 10_000_000);
        Option<int> silos = command.AddOption("--silos", 3, "The number of silos, for Grid and for Orleans.").Limit(1, 9);
        Option<int> replicas = command.AddOption("--replicas", 2, "The number of Grid's replicas, at most one less than the silos.")
            .Limit(0, 6);
        Option<int?> standbys = command.AddOption<int?>("--standbys", "The number of PostgreSQL's standbys. Default: as many as replicas.")
            .Limit(0, 6);
        Option<int?> outstanding = command.AddOption<int?>(
            "--outstanding", "The number of transfers in flight. Default: each system's best.")
            .WithAlias("-c").Limit(1, 1024);
        Option<int?> rounds = command.AddOption<int?>("--rounds", "The number of rounds per system. Medians are reported. Default: 3.")
            .Limit(1, 100);
        Option<double?> seconds = command.AddOption<double?>("--seconds", "The duration of a round, in seconds. Default: 1.5.")
            .WithAlias("-t").Limit(0.1, 3600);
        Option<double?> warmUp = command.AddOption<double?>(
            "--warm-up", "The duration of each system's first warm-up, in seconds. Default: 12.")
            .Limit(0, 3600);
        Option<string[]> rows = command.AddOption<string[]>("--row", "A row to measure. Can be repeated. Default: all.");
        Option<bool> noPostgres = command.AddOption<bool>("--no-postgres", "Do not measure PostgreSQL.");
        Option<bool> noOrleans = command.AddOption<bool>("--no-orleans", "Do not measure Orleans transactions.");
        rows.AcceptOnlyFromAmong([.. TransferWorkload.All.Select(static workload => workload.Name)]);
        return command.Runs(async run =>
        {
            bool isRough = run.Get(isShort);
            int replicaCount = Math.Min(run.Get(replicas), run.Get(silos) - 1);
            TransactionsOptions options = new()
            {
                Accounts = (run.Get(accounts) ?? (isRough ? 10_000 : 1_000_000)) / TransferWorkload.GroupSize * TransferWorkload.GroupSize,
                Silos = run.Get(silos),
                Replicas = replicaCount,
                Standbys = run.Get(standbys) ?? replicaCount,
                Outstanding = run.Get(outstanding),
                Rounds = run.Get(rounds) ?? (isRough ? 1 : 3),
                Duration = TimeSpan.FromSeconds(run.Get(seconds) ?? (isRough ? 1 : 1.5)),
                WarmUp = TimeSpan.FromSeconds(run.Get(warmUp) ?? (isRough ? 1 : 12)),
                Workloads = [.. TransferWorkload.All.Where(one => run.Get(rows) is not [_, ..] chosen || chosen.Contains(one.Name))],
                Postgres = !run.Get(noPostgres) && Comparisons.HasPostgreSql(),
                Orleans = !run.Get(noOrleans),
            };
            using BenchFolder folder = BenchFolder.Create();
            TransactionsReport report = await new TransactionsBench(options, run.Progress).RunAsync(folder.FullName, run.Cancellation);
            return Describe(report);
        });
    }

    private static BenchReport Describe(TransactionsReport report)
    {
        string[] figures = ["in flight", "calls/s", "p50, µs", "p99, µs", "client CPU, µs", "server CPU, µs", "ratio", "goal"];
        ReportTable table = new([$"{Cell(report.Accounts)} accounts", "system", .. figures]) { LabelColumns = 2 };
        foreach (TransactionsRow row in report.Rows)
        {
            foreach ((int index, TransferMeasurement one) in row.Results.Index())
            {
                table.AddRow(
                    index == 0 ? row.Description : "", one.Name, Cell(one.Outstanding), Cell(one.PerSecond), Cell(one.MedianMicroseconds),
                    Cell(one.P99Microseconds), Cell(one.ClientCpuMicroseconds, "N1"), Cell(one.ServerCpuMicroseconds, "N1"),
                    Cell(one.Ratio, "0.00"), Cell(one.Goal, "0.00"));
            }
        }

        return new BenchReport(report, table) { Notes = report.Settings.Select(static system => $"{system.Key}: {system.Value}.") };
    }
}
