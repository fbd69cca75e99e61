using System.CommandLine;
using Grid.Harness.Bench.Reports;
using Grid.Harness.Bench.Running;
using static Grid.Harness.Bench.Reports.ReportTable;

namespace Grid.Harness.Bench.Local;

/// <summary><c>grid bench local</c>: measures reads from a copy on the caller's own silo.</summary>
internal static class LocalBenchCommand
{
    public static Command Create()
    {
        LocalBenchOptions defaults = new();
        Command command = new("local", "Measure local reads inside a silo, using two in-process silos.");
        Option<int> keys = command.AddOption("--keys", defaults.Keys, "The number of keys.").Limit(1000, 100_000_000);
        Option<int> size = command.AddOption("--size", defaults.ValueBytes, "The value size in bytes.").Limit(0, 1 << 20);
        Option<int> threads = command.AddOption("--threads", defaults.Threads, "The number of reading threads.").Limit(1, 256);
        Option<double> seconds = command.AddOption(
            "--seconds", defaults.Duration.TotalSeconds, "The duration for each kind of read, in seconds.")
            .WithAlias("-t").Limit(0.1, 3600);
        Option<int> port = command.AddOption(
            "--port", defaults.Port, "The first silo's loopback port. The second silo uses the next port.")
            .Limit(1, 65_534);
        return command.Runs(async run =>
        {
            IReadOnlyList<LocalBenchResult> results = await LocalBench.RunAsync(
                new LocalBenchOptions
                {
                    Keys = run.Get(keys),
                    ValueBytes = run.Get(size),
                    Threads = run.Get(threads),
                    Duration = run.GetSeconds(seconds),
                    Port = run.Get(port),
                },
                run.Cancellation);
            return Describe(results);
        });
    }

    private static BenchReport Describe(IReadOnlyList<LocalBenchResult> results)
    {
        ReportTable table = new("call", "reads/s", "allocated B/read", "local");
        foreach (LocalBenchResult result in results)
            table.AddRow(result.Kind, Cell(result.ReadsPerSecond), Cell(result.AllocatedBytesPerRead), Cell(result.LocalShare, "P2"));
        return new BenchReport(results, table);
    }
}
