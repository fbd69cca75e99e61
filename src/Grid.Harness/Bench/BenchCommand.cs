using System.CommandLine;
using System.Globalization;
using Grid.Client;
using Grid.Harness.Bench.BackingStores;
using Grid.Harness.Bench.Local;
using Grid.Harness.Bench.Memory;
using Grid.Harness.Bench.Peers;
using Grid.Harness.Bench.Queries;
using Grid.Harness.Bench.Reports;
using Grid.Harness.Bench.Restart;
using Grid.Harness.Bench.Running;
using Grid.Harness.Bench.Steady;
using Grid.Harness.Bench.Storage;
using Grid.Harness.Bench.Streams;
using Grid.Harness.Bench.Sync;
using Grid.Harness.Bench.Transactions;
using Grid.Server;
using Grid.Server.Clusters;
using Grid.Server.Commands;
using static Grid.Harness.Bench.Reports.ReportTable;

namespace Grid.Harness.Bench;

/// <summary><c>grid bench</c>: generates load on a cluster. Its subcommands start their own servers or measure one component.</summary>
internal static class BenchCommand
{
    public static Command Create()
    {
        LoadBenchOptions defaults = new();
        Command command = new("bench", "Generate load on a cluster and report throughput, latency and errors.");
        Option<string> mix = command.AddOption(
            "--mix", "get=80,set=20", "The percentage of each operation: get, set, cas, incr, del, mget, mset.")
            .WithHelpName("get=80,set=20");
        Option<int> keys = command.AddOption("--keys", defaults.Keys, "The number of keys.");
        Option<string> size = command.AddOption("--size", "100", "The value size in bytes: a number, or MIN-MAX.").WithHelpName("BYTES");
        Option<int> outstanding = command.AddOption("--outstanding", defaults.Outstanding, "The number of calls in flight.")
            .WithAlias("-c");
        Option<int> many = command.AddOption("--many", defaults.ManyKeys, "The number of keys per mget or mset.");
        Option<double> seconds = command.AddOption(
            "--seconds", defaults.Duration.TotalSeconds, "The duration of the measurement, in seconds.")
            .WithAlias("-t").Limit(0.1, 86_400);
        Option<double> warmUp = command.AddOption("--warm-up", defaults.WarmUp.TotalSeconds, "The duration of the warm-up, in seconds.")
            .Limit(0, 3600);
        Option<bool> noPreload = command.AddOption<bool>("--no-preload", "Do not write all keys before the warm-up.");
        Option<Durability?> durability = command.AddOption<Durability?>(
            "--durability", "The durability of writes: Replicated (default), Persisted or Primary.");
        Option<ReadMode?> readMode = command.AddOption<ReadMode?>(
            "--read-mode", "The read mode: Linearizable (default), Primary or Local. Local uses the near cache.");
        Option<string> keyspace = command.AddOption("--keyspace", defaults.Keyspace, "The keyspace to use.").WithAlias("-k");
        Option<int> seed = command.AddOption("--seed", defaults.Seed, "The random seed for keys, sizes and operations.");
        command.Add(StorageBenchCommand.Create());
        command.Add(StreamsBenchCommand.Create());
        command.Add(SyncBenchCommand.Create());
        command.Add(RestartBenchCommand.Create());
        command.Add(LocalBenchCommand.Create());
        command.Add(PeersBenchCommand.Create());
        command.Add(MemoryBenchCommand.Create());
        command.Add(SteadyBenchCommand.Create());
        command.Add(QueriesBenchCommand.Create());
        command.Add(TransactionsBenchCommand.Create());
        command.Add(DatabaseBenchCommand.Create());
        ConnectOptions connect = new();
        command.Runs(async run =>
        {
            (int least, int most) = ParseSize(run.Get(size));
            LoadBenchOptions options = new()
            {
                Mix = ParseMix(run.Get(mix)),
                Keys = run.Get(keys),
                ValueBytesMin = least,
                ValueBytesMax = most,
                Outstanding = run.Get(outstanding),
                ManyKeys = run.Get(many),
                Duration = run.GetSeconds(seconds),
                WarmUp = run.GetSeconds(warmUp),
                Preload = !run.Get(noPreload),
                Durability = run.Get(durability),
                ReadMode = run.Get(readMode),
                Keyspace = run.Get(keyspace),
                Seed = run.Get(seed),
            };
            try
            {
                options.Validate();
            }
            catch (ArgumentException outside)
            {
                throw CommandException.Usage(outside);
            }

            await using ClusterConnection cluster = await connect.OpenAsync(run.Parsed, run.Cancellation);
            return Describe(await new LoadBench(cluster.Grid, options, Report).RunAsync(run.Cancellation));
        });
        connect.AddTo(command);
        return command;
    }

    /// <summary>Parses an operation mix such as <c>get=80,set=20</c>.</summary>
    /// <exception cref="CommandException">A name or number is invalid.</exception>
    public static LoadMix ParseMix(string text)
    {
        LoadMix mix = new(0, 0);
        foreach (string part in text.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries))
        {
            string[] pair = part.Split('=');
            if (pair.Length != 2 || !int.TryParse(pair[1], NumberStyles.None, CultureInfo.InvariantCulture, out int share))
                throw WrongMix(part);
            mix = pair[0] switch
            {
                "get" => mix with { Get = share },
                "set" => mix with { Set = share },
                "cas" => mix with { CompareAndSet = share },
                "incr" => mix with { Increment = share },
                "del" => mix with { Delete = share },
                "mget" => mix with { GetMany = share },
                "mset" => mix with { SetMany = share },
                _ => throw WrongMix(part),
            };
        }

        return mix;
    }

    /// <summary>Parses a size or a range of sizes.</summary>
    /// <exception cref="CommandException">The text is invalid.</exception>
    public static (int Least, int Most) ParseSize(string text)
    {
        string[] parts = text.Split('-');
        if (parts.Length is 1 or 2
            && int.TryParse(parts[0], NumberStyles.None, CultureInfo.InvariantCulture, out int least)
            && int.TryParse(parts[^1], NumberStyles.None, CultureInfo.InvariantCulture, out int most))
            return (least, most);
        throw new CommandException(ExitCode.Usage, $"--size {text}: expected a number of bytes, or MIN-MAX.");
    }

    private static CommandException WrongMix(string part) =>
        new(ExitCode.Usage, $"--mix: '{part}' is invalid; expected NAME=PERCENT, where NAME is get, set, cas, incr, del, mget or mset.");

    private static void Report(LoadProgress progress) => Console.Error.WriteLine(string.Create(
        CultureInfo.InvariantCulture,
        $"{progress.Phase,-8} {progress.Done,4:P0} {progress.OperationsPerSecond,12:N0} operations/s{(progress.Errors > 0 ? $", {progress.Errors} errors" : "")}"));

    private static BenchReport Describe(LoadResult result)
    {
        ReportTable table = new("", "");
        table.AddRow("operations/s", Cell(result.OperationsPerSecond));
        table.AddRow("calls", Cell(result.Calls));
        table.AddRow("p50", Microseconds(result.P50Us));
        table.AddRow("p99", Microseconds(result.P99Us));
        table.AddRow("p99.9", Microseconds(result.P999Us));
        table.AddRow("max", Microseconds(result.MaxUs));
        if (result.Misses > 0)
            table.AddRow("keys not found", Cell(result.Misses));
        if (result.ConditionsFailed > 0)
            table.AddRow("conditions failed", Cell(result.ConditionsFailed));
        if (result.PreloadSeconds > 0)
            table.AddRow("preload", string.Create(CultureInfo.InvariantCulture, $"{result.PreloadSeconds:0.0} s"));
        foreach ((string error, long count) in result.Errors)
            table.AddRow(error, Cell(count));
        return new BenchReport(result, table) { Outcome = result.Errors.Count == 0 ? ExitCode.Done : ExitCode.Failed };
    }

    private static string Microseconds(double time) => string.Create(CultureInfo.InvariantCulture, $"{time:N1} us");
}
