using System.CommandLine;
using System.Globalization;
using Grid.Client;
using Grid.Harness.Bench.BackingStores;
using Grid.Harness.Bench.Local;
using Grid.Harness.Bench.Memory;
using Grid.Harness.Bench.Peers;
using Grid.Harness.Bench.Queries;
using Grid.Harness.Bench.Restart;
using Grid.Harness.Bench.Steady;
using Grid.Harness.Bench.Storage;
using Grid.Harness.Bench.Streams;
using Grid.Harness.Bench.Sync;
using Grid.Harness.Bench.Transactions;
using Grid.Server;
using Grid.Server.Terminals;
using Spectre.Console;

namespace Grid.Harness.Bench;

/// <summary><c>grid bench</c>: generates load on a cluster. Its subcommands start their own servers or measure one component.</summary>
internal static class BenchCommand
{
    /// <summary>Connects to the cluster that the command line specifies, runs the load with its client, and disconnects.</summary>
    public delegate Task<LoadResult> Connector(ParseResult parsed, Func<IGrid, Task<LoadResult>> load, CancellationToken cancellation);

    /// <summary>Creates the command. The caller adds the options that <paramref name="connect"/> reads.</summary>
    public static Command Create(Connector connect)
    {
        LoadBenchOptions defaults = new();
        Option<string> mix = new("--mix") { Description = "The percentage of each operation: get, set, cas, incr, del, mget, mset.", HelpName = "get=80,set=20", DefaultValueFactory = _ => "get=80,set=20" };
        Option<int> keys = new("--keys") { Description = "The number of keys.", DefaultValueFactory = _ => defaults.Keys };
        Option<string> size = new("--size") { Description = "The value size in bytes: a number, or MIN-MAX.", HelpName = "BYTES", DefaultValueFactory = _ => "100" };
        Option<int> outstanding = new("--outstanding", "-c") { Description = "The number of calls in flight.", DefaultValueFactory = _ => defaults.Outstanding };
        Option<int> many = new("--many") { Description = "The number of keys per mget or mset.", DefaultValueFactory = _ => defaults.ManyKeys };
        Option<double> seconds = new("--seconds", "-t") { Description = "The duration of the measurement, in seconds.", DefaultValueFactory = _ => defaults.Duration.TotalSeconds };
        Option<double> warmUp = new("--warm-up") { Description = "The duration of the warm-up, in seconds.", DefaultValueFactory = _ => defaults.WarmUp.TotalSeconds };
        Option<bool> noPreload = new("--no-preload") { Description = "Do not write all keys before the warm-up." };
        Option<Durability?> durability = new("--durability") { Description = "The durability of writes: Replicated (default), Persisted or Primary." };
        Option<ReadMode?> readMode = new("--read-mode") { Description = "The read mode: Linearizable (default), Primary or Local. Local uses the near cache." };
        Option<string> keyspace = new("--keyspace", "-k") { Description = "The keyspace to use.", DefaultValueFactory = _ => defaults.Keyspace };
        Option<int> seed = new("--seed") { Description = "The random seed for keys, sizes and operations.", DefaultValueFactory = _ => defaults.Seed };
        Option<bool> json = new("--json") { Description = "Print the result as JSON." };
        Command bench = new("bench", "Generate load on a cluster and report throughput, latency and errors.") { mix, keys, size, outstanding, many, seconds, warmUp, noPreload, durability, readMode, keyspace, seed, json };
        bench.Add(StorageBenchCommand.Create());
        bench.Add(StreamsBenchCommand.Create());
        bench.Add(SyncBenchCommand.Create());
        bench.Add(RestartBenchCommand.Create());
        bench.Add(LocalBenchCommand.Create());
        bench.Add(PeersBenchCommand.Create());
        bench.Add(MemoryBenchCommand.Create());
        bench.Add(SteadyBenchCommand.Create());
        bench.Add(QueriesBenchCommand.Create());
        bench.Add(TransactionsBenchCommand.Create());
        bench.Add(DatabaseBenchCommand.Create());
        seconds.Limit(0.1, 86_400);
        warmUp.Limit(0, 3600);
        bench.SetAction(async (parsed, cancellation) =>
        {
            (int least, int most) = ParseSize(parsed.GetValue(size)!);
            LoadBenchOptions options = new()
            {
                Mix = ParseMix(parsed.GetValue(mix)!),
                Keys = parsed.GetValue(keys),
                ValueBytesMin = least,
                ValueBytesMax = most,
                Outstanding = parsed.GetValue(outstanding),
                ManyKeys = parsed.GetValue(many),
                Duration = TimeSpan.FromSeconds(parsed.GetValue(seconds)),
                WarmUp = TimeSpan.FromSeconds(parsed.GetValue(warmUp)),
                Preload = !parsed.GetValue(noPreload),
                Durability = parsed.GetValue(durability),
                ReadMode = parsed.GetValue(readMode),
                Keyspace = parsed.GetValue(keyspace)!,
                Seed = parsed.GetValue(seed),
            };
            try
            {
                options.Validate();
            }
            catch (ArgumentException outside)
            {
                throw CommandException.Usage(outside);
            }

            LoadResult result = await connect(parsed, grid => new LoadBench(grid, options, Report).RunAsync(cancellation), cancellation);
            if (parsed.GetValue(json))
                Terminal.WriteJson(result);
            else
                Show(result);
            return result.Errors.Count == 0 ? ExitCode.Done : ExitCode.Failed;
        });
        return bench;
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

    private static void Show(LoadResult result)
    {
        Table table = new Table().Border(TableBorder.Simple).HideHeaders().AddColumn("").AddColumn(new TableColumn("").RightAligned());
        void Row(string name, string value) => table.AddRow(Markup.Escape(name), Markup.Escape(value));
        Row("operations/s", Amounts.Count(result.OperationsPerSecond));
        Row("calls", Amounts.Count(result.Calls));
        Row("p50", Microseconds(result.P50Us));
        Row("p99", Microseconds(result.P99Us));
        Row("p99.9", Microseconds(result.P999Us));
        Row("max", Microseconds(result.MaxUs));
        if (result.Misses > 0)
            Row("keys not found", Amounts.Count(result.Misses));
        if (result.ConditionsFailed > 0)
            Row("conditions failed", Amounts.Count(result.ConditionsFailed));
        if (result.PreloadSeconds > 0)
            Row("preload", string.Create(CultureInfo.InvariantCulture, $"{result.PreloadSeconds:0.0} s"));
        foreach ((string error, long count) in result.Errors)
            Row(error, Amounts.Count(count));
        Terminal.Out.Write(table);
    }

    private static string Microseconds(double time) => string.Create(CultureInfo.InvariantCulture, $"{time:N1} us");
}
