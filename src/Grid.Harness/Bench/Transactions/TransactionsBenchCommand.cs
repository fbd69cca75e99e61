using System.CommandLine;
using System.Globalization;
using Grid.Server;
using Grid.Server.Terminals;
using Spectre.Console;

namespace Grid.Harness.Bench.Transactions;

/// <summary><c>grid bench transactions</c>: compares transfers across shards with those within one shard, PostgreSQL and Orleans.</summary>
internal static class TransactionsBenchCommand
{
    public static Command Create()
    {
        Option<bool> isShort = new("--short") { Description = "Make a rough run: 10,000 accounts, and one round and warm-up of a second." };
        Option<int?> accounts = new("--accounts") { Description = "The number of accounts, rounded down to hundreds. Default: 1,000,000." };
        Option<int> silos = new("--silos") { Description = "The number of silos, for Grid and for Orleans.", DefaultValueFactory = _ => 3 };
        Option<int> replicas = new("--replicas")
        {
            Description = "The number of Grid's replicas, at most one less than the silos.",
            DefaultValueFactory = _ => 2,
        };
        Option<int?> standbys = new("--standbys") { Description = "The number of PostgreSQL's standbys. Default: as many as replicas." };
        Option<int?> outstanding = new("--outstanding", "-c") { Description = "The number of transfers in flight. Default: each system's best." };
        Option<int?> rounds = new("--rounds") { Description = "The number of rounds per system. Medians are reported. Default: 3." };
        Option<double?> seconds = new("--seconds", "-t") { Description = "The duration of a round, in seconds. Default: 1.5." };
        Option<double?> warmUp = new("--warm-up") { Description = "The duration of each system's first warm-up, in seconds. Default: 12." };
        Option<string[]> rows = new("--row") { Description = "A row to measure. Can be repeated. Default: all." };
        Option<bool> noPostgres = new("--no-postgres") { Description = "Do not measure PostgreSQL." };
        Option<bool> noOrleans = new("--no-orleans") { Description = "Do not measure Orleans transactions." };
        Option<bool> json = new("--json") { Description = "Print the result as JSON." };
        Command command = new("transactions", "Measure transfers between accounts, and compare them with PostgreSQL and Orleans transactions.")
        {
            isShort, accounts, silos, replicas, standbys, outstanding, rounds, seconds, warmUp, rows, noPostgres, noOrleans, json,
        };
        rows.AcceptOnlyFromAmong([.. TransferWorkload.All.Select(static workload => workload.Name)]);
        accounts.Limit(TransferWorkload.HotAccounts * TransferWorkload.GroupSize, 10_000_000);
        silos.Limit(1, 9);
        replicas.Limit(0, 6);
        standbys.Limit(0, 6);
        outstanding.Limit(1, 1024);
        rounds.Limit(1, 100);
        seconds.Limit(0.1, 3600);
        warmUp.Limit(0, 3600);
        command.SetAction((parsed, cancellation) => RunErrors.ReportedAsync(async () =>
        {
            bool isRough = parsed.GetValue(isShort);
            int replicaCount = Math.Min(parsed.GetValue(replicas), parsed.GetValue(silos) - 1);
            TransactionsOptions options = new()
            {
                Accounts = (parsed.GetValue(accounts) ?? (isRough ? 10_000 : 1_000_000)) / TransferWorkload.GroupSize * TransferWorkload.GroupSize,
                Silos = parsed.GetValue(silos),
                Replicas = replicaCount,
                Standbys = parsed.GetValue(standbys) ?? replicaCount,
                Outstanding = parsed.GetValue(outstanding),
                Rounds = parsed.GetValue(rounds) ?? (isRough ? 1 : 3),
                Duration = TimeSpan.FromSeconds(parsed.GetValue(seconds) ?? (isRough ? 1 : 1.5)),
                WarmUp = TimeSpan.FromSeconds(parsed.GetValue(warmUp) ?? (isRough ? 1 : 12)),
                Workloads = [.. TransferWorkload.All.Where(one => parsed.GetValue(rows) is not [_, ..] chosen || chosen.Contains(one.Name))],
                Postgres = !parsed.GetValue(noPostgres) && PostgreSqlComparison.IsPossible(),
                Orleans = !parsed.GetValue(noOrleans),
            };
            TransactionsReport report = await PostgreSqlComparison.RunAsync(
                folder => new TransactionsBench(options, Console.Error.WriteLine).RunAsync(folder, cancellation));
            if (parsed.GetValue(json))
                Terminal.WriteJson(report);
            else
                Show(report);
            return ExitCode.Done;
        }));
        return command;
    }

    private static void Show(TransactionsReport report)
    {
        Table table = new Table().Border(TableBorder.Simple).AddColumn($"{Text(report.Accounts)} accounts").AddColumn("system");
        foreach (string column in (string[])["in flight", "calls/s", "p50, µs", "p99, µs", "client CPU, µs", "server CPU, µs", "ratio", "goal"])
            table.AddColumn(new TableColumn(column).RightAligned());
        foreach (TransactionsRow row in report.Rows)
        {
            foreach ((int index, TransferMeasurement one) in row.Results.Index())
            {
                table.AddRow(
                    index == 0 ? row.Description : "", one.Name, Text(one.Outstanding), Text(one.PerSecond), Text(one.MedianMicroseconds),
                    Text(one.P99Microseconds), Text(one.ClientCpuMicroseconds, "N1"), Text(one.ServerCpuMicroseconds, "N1"),
                    Text(one.Ratio, "0.00"), Text(one.Goal, "0.00"));
            }
        }

        Terminal.Out.Write(table);
        foreach ((string name, string settings) in report.Settings)
            Console.WriteLine($"{name}: {settings}.");
    }

    private static string Text(double? value, string format = "N0") => value?.ToString(format, CultureInfo.InvariantCulture) ?? "";
}
