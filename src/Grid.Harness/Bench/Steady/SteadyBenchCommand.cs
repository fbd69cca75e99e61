using System.CommandLine;
using Grid.Harness.Bench.Peers;
using Grid.Harness.Bench.Reports;
using Grid.Harness.Bench.Running;
using Grid.Server;
using static Grid.Harness.Bench.Reports.ReportTable;

namespace Grid.Harness.Bench.Steady;

/// <summary><c>grid bench steady</c>: compares the cost of an everyday load with that in Redis and Valkey.</summary>
internal static class SteadyBenchCommand
{
    private const int MaxRate = 1_000_000;

    private static readonly (string Heading, int Width)[] Columns =
    [
        ("server", -9), ("at s", 6), ("calls/s", 7), ("bytes", 7), ("p50 ms", 7), ("p99 ms", 7), ("p99.9 ms", 8), ("max ms", 7),
        ("failed", 6), ("server cores", 12), ("client cores", 12), ("resident MiB", 15),
    ];

    public static Command Create()
    {
        SteadyOptions defaults = new();
        Command command = new("steady", "Compare latency, CPU time and memory at fixed rates with redis-server and valkey-server.");
        Option<string?> peers = PeerSelection.AddOption(command, defaults.Peers);
        Option<string> rates = command.AddOption(
            "--rates", string.Join(',', defaults.Rates), "The calls per second of each row; 0 is idle. A fifth of the calls are sets.")
            .WithHelpName("N,...");
        Option<double> seconds = command.AddOption("--seconds", defaults.Duration.TotalSeconds, "The duration of each row, in seconds.")
            .Limit(0.1, 3600);
        Option<double> warmUp = command.AddOption("--warm-up", defaults.WarmUp.TotalSeconds, "The warm-up at the first rate, in seconds.")
            .Limit(0, 3600);
        Option<int> keys = command.AddOption("--keys", defaults.Keys, "The number of keys.").Limit(1, 100_000_000);
        Option<int> size = command.AddOption("--size", defaults.ValueBytes, "The size of a value, in bytes.").Limit(8, 1 << 20);
        Option<int> soak = command.AddOption<int>(
            "--soak",
            "Measure this many rows at the first rate. Sets expire after two rows, and their sizes change in a cycle of " +
            "five rows, from an eighth of --size to four times it.")
            .WithHelpName("ROWS").Limit(1, 100_000);
        Option<bool> tls = command.AddOption<bool>("--tls", "Connect the clients and replicas of every server with mutual TLS.");
        return command.Runs(run =>
        {
            SteadyOptions options = new()
            {
                Rates = ParseRates(run.Get(rates)),
                Duration = run.GetSeconds(seconds),
                WarmUp = run.GetSeconds(warmUp),
                Keys = run.Get(keys),
                ValueBytes = run.Get(size),
                SoakIntervals = run.Get(soak),
                UsesTls = run.Get(tls),
            };
            return RunAsync(options, PeerSelection.Choose(run.Get(peers), defaults.Peers), run);
        });
    }

    /// <exception cref="CommandException">The list is invalid.</exception>
    public static int[] ParseRates(string list) => BenchOptions.ParseNumbers("--rates", list, 0, MaxRate);

    private static async Task<BenchReport> RunAsync(SteadyOptions options, PeerSelection peers, BenchRun run)
    {
        LiveTable table = new(run.LiveOutput, Columns);
        SteadyBench bench = new(options with { Peers = peers.Installed }, run.Progress, row => table.AddRow(Cells(row)));
        SteadyReport report = await bench.RunAsync(peers.Missing, run.Cancellation);
        return new BenchReport(report)
        {
            Notes = [BenchReport.ListVersions(report.Versions)],
            Outcome = report.Rows.Any(static row => row.Failed > 0) ? ExitCode.Failed : ExitCode.Done,
        };
    }

    private static string[] Cells(SteadyRow row)
    {
        double[] latencies = [row.P50Us, row.P99Us, row.P999Us, row.MaxUs];
        return
        [
            row.Server, Cell(row.AtSeconds, "0"), Cell(row.CallsPerSecond, "0"), Cell(row.MaxValueBytes, "0"),
            .. latencies.Select(microseconds => row.Calls == 0 ? "" : Cell(microseconds / 1000, "0.00")),
            Cell(row.Failed, "0"), Cell(row.ServerCores, "0.0000"), Cell(row.ClientCores, "0.0000"),
            string.Join(' ', row.ResidentBytes.Select(static bytes => bytes >> 20)),
        ];
    }
}
