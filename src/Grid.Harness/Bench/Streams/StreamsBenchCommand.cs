using System.CommandLine;
using Grid.Harness.Bench.Reports;
using Grid.Harness.Bench.Running;
using static Grid.Harness.Bench.Reports.ReportTable;

namespace Grid.Harness.Bench.Streams;

/// <summary><c>grid bench streams</c>: compares Grid's stream provider with Orleans memory streams.</summary>
internal static class StreamsBenchCommand
{
    public static Command Create()
    {
        Command command = new(
            "streams", "Measure the stream provider between two local silo processes, and compare it with Orleans memory streams.");
        Option<double> seconds = command.AddOption(
            "--seconds", new StreamsBenchOptions().Duration.TotalSeconds, "The duration of each measurement, in seconds.")
            .WithAlias("-t").Limit(0.1, 3600);
        Option<int[]> size = command.AddOption<int[]>(
            "--size", "An item size for throughput, in bytes, at least 16. Can be repeated. Default: 65536, 262144, 1048576.")
            .WithHelpName("BYTES");
        size.Validators.Add(result =>
        {
            if (result.GetValue(size)?.Any(bytes => bytes < 16) == true)
                result.AddError("--size must be at least 16.");
        });
        return command.Runs(async run =>
        {
            StreamsBenchOptions options = new() { Duration = run.GetSeconds(seconds) };
            if (run.Get(size) is { Length: > 0 } sizes)
                options = options with { Sizes = sizes };
            return Describe(await StreamsBench.RunAsync(options, Console.Error, run.Cancellation));
        });
    }

    private static BenchReport Describe(StreamsBenchReport report)
    {
        ReportTable throughputs = new("throughput", "item bytes", "items/s", "MB/s", "sent", "lost");
        ReportTable latencies = new("latency", "items/s", "p50, ms", "p99, ms");
        foreach (StreamsBenchProvider provider in (StreamsBenchProvider[])[report.Grid, report.Memory])
        {
            foreach (StreamsBenchThroughput row in provider.Throughputs)
            {
                throughputs.AddRow(
                    provider.Provider, Cell(row.ItemBytes), Cell(row.ItemsPerSecond), Cell(row.MegabytesPerSecond, "N1"), Cell(row.Sent),
                    Cell(row.Sent - row.Received));
            }

            foreach (StreamsBenchLatency row in provider.Latencies)
                latencies.AddRow(provider.Provider, Cell(row.ItemsPerSecond), Cell(row.P50Ms, "0.00"), Cell(row.P99Ms, "0.00"));
        }

        return new BenchReport(report, throughputs, latencies);
    }
}
