using System.CommandLine;
using System.Globalization;
using Grid.Server;
using Grid.Server.Terminals;

namespace Grid.Harness.Bench.Local;

/// <summary><c>grid bench local</c>: measures reads from a copy on the caller's own silo.</summary>
internal static class LocalBenchCommand
{
    public static Command Create()
    {
        LocalBenchOptions defaults = new();
        Option<int> keys = new("--keys") { Description = "The number of keys.", DefaultValueFactory = _ => defaults.Keys };
        Option<int> size = new("--size") { Description = "The value size in bytes.", DefaultValueFactory = _ => defaults.ValueBytes };
        Option<int> threads = new("--threads") { Description = "The number of reading threads.", DefaultValueFactory = _ => defaults.Threads };
        Option<double> seconds = new("--seconds", "-t") { Description = "The duration for each kind of read, in seconds.", DefaultValueFactory = _ => defaults.Duration.TotalSeconds };
        Option<int> port = new("--port") { Description = "The first silo's loopback port. The second silo uses the next port.", DefaultValueFactory = _ => defaults.Port };
        Option<bool> json = new("--json") { Description = "Print the result as JSON." };
        Command local = new("local", "Measure local reads inside a silo, using two in-process silos.") { keys, size, threads, seconds, port, json };
        keys.Limit(1000, 100_000_000);
        size.Limit(0, 1 << 20);
        threads.Limit(1, 256);
        port.Limit(1, 65_534);
        seconds.Limit(0.1, 3600);
        local.SetAction(async (parsed, cancellation) =>
        {
            IReadOnlyList<LocalBenchResult> results = await LocalBench.RunAsync(
                new LocalBenchOptions
                {
                    Keys = parsed.GetValue(keys),
                    ValueBytes = parsed.GetValue(size),
                    Threads = parsed.GetValue(threads),
                    Duration = TimeSpan.FromSeconds(parsed.GetValue(seconds)),
                    Port = parsed.GetValue(port),
                },
                cancellation);
            if (parsed.GetValue(json))
            {
                Terminal.WriteJson(results);
                return ExitCode.Done;
            }

            foreach (LocalBenchResult result in results)
                Console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{result.Kind,-18} {result.ReadsPerSecond,14:N0} reads/s {result.AllocatedBytesPerRead,8:N0} B/read, {result.LocalShare:P2} local"));
            return ExitCode.Done;
        });
        return local;
    }
}
