using System.CommandLine;
using System.Globalization;
using Grid.Server;
using Grid.Server.Terminals;

namespace Grid.Harness.Bench.Streams;

/// <summary><c>grid bench streams</c>: compares Grid's stream provider with Orleans memory streams.</summary>
internal static class StreamsBenchCommand
{
    public static Command Create()
    {
        Option<double> seconds = new("--seconds", "-t") { Description = "The duration of each measurement, in seconds.", DefaultValueFactory = _ => new StreamsBenchOptions().Duration.TotalSeconds };
        Option<int[]> size = new("--size") { Description = "An item size for throughput, in bytes, at least 16. Can be repeated. Default: 65536, 262144, 1048576.", HelpName = "BYTES" };
        Option<bool> json = new("--json") { Description = "Print the result as JSON." };
        Command streams = new("streams", "Measure the stream provider between two local silo processes, and compare it with Orleans memory streams.") { seconds, size, json };
        seconds.Validators.Add(result =>
        {
            if (result.Tokens.Count > 0 && result.GetValue(seconds) is not (>= 0.1 and <= 3600))
                result.AddError("--seconds must be between 0.1 and 3600.");
        });
        size.Validators.Add(result =>
        {
            if (result.GetValue(size)?.Any(bytes => bytes < 16) == true)
                result.AddError("--size must be at least 16.");
        });
        streams.SetAction(async (parsed, cancellation) =>
        {
            StreamsBenchOptions options = new() { Duration = TimeSpan.FromSeconds(parsed.GetValue(seconds)) };
            if (parsed.GetValue(size) is { Length: > 0 } sizes)
                options = options with { Sizes = sizes };
            StreamsBenchReport report;
            try
            {
                report = await StreamsBench.RunAsync(options, Console.Error, cancellation);
            }
            catch (InvalidOperationException failure)
            {
                throw new CommandException(ExitCode.Failed, failure.Message, failure);
            }

            if (parsed.GetValue(json))
            {
                Terminal.WriteJson(report);
            }
            else
            {
                Show(report.Grid);
                Show(report.Memory);
            }

            return ExitCode.Done;
        });
        return streams;
    }

    private static void Show(StreamsBenchProvider provider)
    {
        foreach (StreamsBenchThroughput item in provider.Throughputs)
            Console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{provider.Provider,-7} {item.ItemBytes,9:N0} B items {item.ItemsPerSecond,12:N0}/s {item.MegabytesPerSecond,9:N1} MB/s, {item.Sent - item.Received} of {item.Sent} lost"));
        foreach (StreamsBenchLatency latency in provider.Latencies)
            Console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{provider.Provider,-7} latency at {latency.ItemsPerSecond,7:N0} items/s: p50 {latency.P50Ms:0.00} ms, p99 {latency.P99Ms:0.00} ms"));
    }
}
