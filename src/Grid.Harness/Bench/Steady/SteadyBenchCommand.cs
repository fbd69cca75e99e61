using System.CommandLine;
using System.Globalization;
using Grid.Harness.Bench.Peers;
using Grid.Server;
using Grid.Server.Terminals;

namespace Grid.Harness.Bench.Steady;

/// <summary><c>grid bench steady</c>: compares the cost of an everyday load with that in Redis and Valkey.</summary>
internal static class SteadyBenchCommand
{
    private const int MaxRate = 1_000_000;

    public static Command Create()
    {
        SteadyOptions defaults = new();
        Option<string?> peers = PeerSelection.CreateOption(defaults.Peers);
        Option<string> rates = Option(
            "--rates", string.Join(',', defaults.Rates), "The calls per second of each row; 0 is idle. A fifth of the calls are sets.");
        Option<double> seconds = Option("--seconds", defaults.Duration.TotalSeconds, "The duration of each row, in seconds.");
        Option<double> warmUp = Option("--warm-up", defaults.WarmUp.TotalSeconds, "The warm-up at the first rate, in seconds.");
        Option<int> keys = Option("--keys", defaults.Keys, "The number of keys.");
        Option<int> size = Option("--size", defaults.ValueBytes, "The size of a value, in bytes.");
        Option<int> soak = new("--soak")
        {
            Description = "Measure this many rows at the first rate. Sets expire after two rows, and their sizes change in a cycle of " +
                "five rows, from an eighth of --size to four times it.",
            HelpName = "ROWS",
        };
        Option<bool> tls = new("--tls") { Description = "Connect the clients and replicas of every server with mutual TLS." };
        Option<bool> json = new("--json") { Description = "Print the result as JSON." };
        Command bench = new("steady", "Compare latency, CPU time and memory at fixed rates with redis-server and valkey-server.")
        {
            peers, rates, seconds, warmUp, keys, size, soak, tls, json,
        };
        rates.HelpName = "N,...";
        seconds.Limit(0.1, 3600);
        warmUp.Limit(0, 3600);
        keys.Limit(1, 100_000_000);
        size.Limit(8, 1 << 20);
        soak.Limit(1, 100_000);
        bench.SetAction((parsed, cancellation) => RunErrors.ReportedAsync(() =>
        {
            SteadyOptions options = new()
            {
                Rates = ParseRates(parsed.GetRequiredValue(rates)),
                Duration = TimeSpan.FromSeconds(parsed.GetValue(seconds)),
                WarmUp = TimeSpan.FromSeconds(parsed.GetValue(warmUp)),
                Keys = parsed.GetValue(keys),
                ValueBytes = parsed.GetValue(size),
                SoakIntervals = parsed.GetValue(soak),
                UsesTls = parsed.GetValue(tls),
            };
            return RunAsync(options, PeerSelection.Choose(parsed.GetValue(peers), defaults.Peers), parsed.GetValue(json), cancellation);
        }));
        return bench;
    }

    /// <exception cref="CommandException">The list is invalid.</exception>
    public static int[] ParseRates(string list) => [.. list.Split(',', StringSplitOptions.TrimEntries).Select(ParseRate)];

    private static int ParseRate(string text) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int rate) && rate <= MaxRate
            ? rate
            : throw new CommandException(
                ExitCode.Usage, $"--rates '{text}' is invalid; expected a comma-separated list of numbers from 0 to {MaxRate}.");

    private static Option<T> Option<T>(string name, T standard, string description) =>
        new(name) { Description = description, DefaultValueFactory = _ => standard };

    private static async Task<int> RunAsync(SteadyOptions options, PeerSelection peers, bool isJson, CancellationToken cancellation)
    {
        SteadyTable table = new(isJson ? Console.Error : Console.Out);
        SteadyBench bench = new(options with { Peers = peers.Installed }, Console.Error.WriteLine, table.Add);
        SteadyReport report = await bench.RunAsync(peers.Missing, cancellation);
        if (isJson)
            Terminal.WriteJson(report);
        else
            Console.WriteLine(string.Join(", ", report.Versions.Select(static version => $"{version.Key} {version.Value}")));
        return report.Rows.Any(static row => row.Failed > 0) ? ExitCode.Failed : ExitCode.Done;
    }
}
