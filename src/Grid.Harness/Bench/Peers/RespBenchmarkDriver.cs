using System.Globalization;
using System.Net;
using Grid.Harness.Processes;
using Grid.Server;
using StackExchange.Redis;

namespace Grid.Harness.Bench.Peers;

/// <summary>Generates load on a Redis port with <c>valkey-benchmark</c> or <c>redis-benchmark</c>.</summary>
internal sealed class RespBenchmarkDriver(IPEndPoint port, BenchCertificates? certificates) : ILoadDriver
{
    private const int PreloadKeysPerCall = 1000;

    /// <summary>The number of round trips of each connection in the shortest run.</summary>
    private const int MinRoundTrips = 20;

    private const int TimeoutMs = 30_000;

    /// <summary>The latest rate of each row. The tool takes a number of requests, not a duration.</summary>
    private readonly Dictionary<string, double> _rates = [];

    /// <summary>Returns the path of the tool.</summary>
    /// <exception cref="CommandException">Neither tool is installed.</exception>
    public static string FindProgram() => InstalledProgram.Find("valkey-benchmark") ?? InstalledProgram.Find("redis-benchmark")
        ?? throw new CommandException(ExitCode.Failed, "the resp rows need valkey-benchmark or redis-benchmark. Install one, or specify " +
            $"its path, as in {InstalledProgram.VariableOf("valkey-benchmark")}=/path/to/valkey-benchmark.");

    /// <summary>Writes the keys that the tool reads.</summary>
    public async Task PreloadAsync(PeersRow row, int keys, CancellationToken cancellation)
    {
        ConfigurationOptions options = new() { EndPoints = { port }, ConnectTimeout = TimeoutMs, AsyncTimeout = TimeoutMs };
        certificates?.Apply(options);
        string value = new('x', row.CommandValueBytes);
        await using ConnectionMultiplexer connection = await ConnectionMultiplexer.ConnectAsync(options).WaitAsync(cancellation);
        IDatabase database = connection.GetDatabase();
        foreach (int[] numbers in Enumerable.Range(0, keys).Chunk(PreloadKeysPerCall))
            await Task.WhenAll(numbers.Select(number => database.StringSetAsync($"key:{number:D12}", value))).WaitAsync(cancellation);
    }

    /// <summary>Repeats the tool until a run lasts at least half the duration, and reports the rate and latencies of that run.</summary>
    public async Task<LoadSample> RunAsync(PeersRow row, LoadBenchOptions load, CancellationToken cancellation)
    {
        (long operations, TimeSpan before) = (0, ProcessCpuTime.OfExitedChildren());
        while (true)
        {
            double expected = _rates.GetValueOrDefault(row.Name) * load.Duration.TotalSeconds;
            int requests = (int)Math.Clamp(expected, MinRoundTrips * load.Outstanding, int.MaxValue);
            (double rate, double p50Us, double p99Us) = await RunToolAsync(row, load, requests, cancellation);
            operations += requests;

            // The tool reports an infinite rate for a run of less than a millisecond.
            _rates[row.Name] = Math.Min(rate, requests * 1000.0);
            if (requests == int.MaxValue || requests / rate >= load.Duration.TotalSeconds / 2)
                return new LoadSample(operations, rate, p50Us, p99Us, Failed: 0, ProcessCpuTime.OfExitedChildren() - before);
        }
    }

    /// <summary>Reads the rate and the latencies in microseconds from the tool's CSV output, or returns null if it has none.</summary>
    internal static (double Rate, double P50Us, double P99Us)? Parse(string output)
    {
        string[][] lines = [.. output.Split('\n', StringSplitOptions.TrimEntries)
            .Where(static line => line.StartsWith('"')).Select(static line => line.Replace("\"", "").Split(','))];
        if (lines is not [var names, var values])
            return null;
        Dictionary<string, string> fields = names.Zip(values).ToDictionary();
        return (Read("rps"), Read("p50_latency_ms") * 1000, Read("p99_latency_ms") * 1000);

        double Read(string name) => fields[name] == "inf" ? double.PositiveInfinity : double.Parse(fields[name], CultureInfo.InvariantCulture);
    }

    private async Task<(double Rate, double P50Us, double P99Us)> RunToolAsync(
        PeersRow row, LoadBenchOptions load, int requests, CancellationToken cancellation)
    {
        string program = FindProgram();
        string arguments = string.Create(
            CultureInfo.InvariantCulture,
            $"-h {port.Address} -p {port.Port} -c {row.Clients} -P {row.Outstanding} -n {requests} -r {load.Keys} -t {row.Command} " +
            $"-d {row.CommandValueBytes} --csv");
        string[] command = [program, .. arguments.Split(' '), .. certificates?.BenchmarkToolArguments ?? []];
        await using LoggedProcess tool = LoggedProcess.Start(command, TextWriter.Null);
        await tool.UntilReadyAsync((4 * load.Duration) + TimeSpan.FromMilliseconds(TimeoutMs), cancellation);

        // The tool exits at the first error reply, without a result.
        return Parse(tool.LastLines) ?? throw new CommandException(
            ExitCode.Failed, $"{Path.GetFileName(program)} failed in row {row.Name}. Its output:{Environment.NewLine}{tool.LastLines}");
    }
}
