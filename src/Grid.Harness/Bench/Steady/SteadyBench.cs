using System.Diagnostics;
using Grid.Harness.Bench.Peers;
using Grid.Harness.Bench.Running;
using Grid.Harness.Processes;
using Grid.Server;
using StackExchange.Redis;

namespace Grid.Harness.Bench.Steady;

/// <summary>
/// Measures latency, CPU time and memory at fixed rates, with three copies on disk. Only one server runs at a time, because the background
/// work of another would show in the latency.
/// </summary>
/// <param name="options">The options.</param>
/// <param name="progress">Receives notes for the user.</param>
/// <param name="measured">Receives each row at once, so that an interrupted soak still has results.</param>
internal sealed class SteadyBench(SteadyOptions options, Action<string> progress, Action<SteadyRow> measured)
{
    private const int PreloadCalls = 8;

    /// <summary>Hexadecimal digits, of which there are too many for a compressor to find one value in another.</summary>
    private readonly byte[] _values = new Random(1).GetItems("0123456789abcdef"u8, 8 << 20);
    private readonly SortedDictionary<string, string> _versions = new(StringComparer.Ordinal);
    private readonly List<SteadyRow> _rows = [];

    /// <summary>Measures all servers. Always stops the processes that it started.</summary>
    /// <exception cref="CommandException">A server failed.</exception>
    public async Task<SteadyReport> RunAsync(IReadOnlyList<string> missing, CancellationToken cancellation)
    {
        foreach (Peer peer in options.Peers)
        {
            using BenchFolder folder = BenchFolder.CreatePrivate();
            try
            {
                await RunPeerAsync(peer, folder.FullName, cancellation);
            }
            catch (Exception failure) when (failure is RedisException or OrleansException or TimeoutException)
            {
                throw new CommandException(ExitCode.Failed, $"{peer.Name} stopped responding: {failure.Message}", failure);
            }
        }

        return new SteadyReport(_rows, options.UsesTls, _versions, missing);
    }

    private async Task RunPeerAsync(Peer peer, string folder, CancellationToken cancellation)
    {
        progress($"starting and warming up {peer.Name}");
        BenchCertificates? certificates = options.UsesTls ? await BenchCertificates.CreateAsync(Path.Combine(folder, "tls")) : null;
        await using IPeerServer server = await peer.StartAsync(PeersSetup.Production with { Certificates = certificates }, folder, cancellation);
        await using IPeerServer? respClients = peer.IsCalledThroughResp ? RedisPeer.ClientsOf(server, certificates) : null;
        _versions[peer.Name] = server.Version;

        ILoadStore loader = await server.ConnectAsync(1, cancellation);
        await new LoadBench(loader, options.Workload with { Outstanding = PreloadCalls }) { Values = _values }.PreloadAsync(cancellation);
        ILoadStore store = await (respClients ?? server).ConnectAsync(OpenLoad.Clients, cancellation);
        await new OpenLoad(store, options.Workload with { Duration = options.WarmUp }, _values).RunAsync(options.Rates[0], cancellation);

        Target target = new(peer.Name, server.Processes, store, Stopwatch.StartNew());
        foreach ((int rate, LoadBenchOptions workload) in options.PlanRows())
        {
            _rows.Add(await MeasureAsync(target, rate, workload, cancellation));
            measured(_rows[^1]);
        }
    }

    private async Task<SteadyRow> MeasureAsync(Target target, int rate, LoadBenchOptions workload, CancellationToken cancellation)
    {
        OpenLoad load = new(target.Store, workload, _values);
        CpuMeter meter = new(() => ProcessCpuTime.Of(target.Processes));
        await load.RunAsync(rate, cancellation);
        CpuSample cost = meter.Read();
        if (load.Error is { } error)
            progress($"{target.Name}: {load.Failed} calls failed: {error}");
        LatencyHistogram latencies = load.Calls.Latencies;
        return new SteadyRow
        {
            ClientCores = cost.Client / cost.Elapsed,
            ServerCores = cost.Servers!.Value / cost.Elapsed,
            Server = target.Name,
            AtSeconds = target.Clock.Elapsed.TotalSeconds,
            CallsPerSecond = rate,
            MaxValueBytes = workload.ValueBytesMax,
            Calls = latencies.Count,
            Failed = load.Failed,
            Misses = load.Calls.Misses,
            P50Us = latencies.Percentile(50) / 1000.0,
            P99Us = latencies.Percentile(99) / 1000.0,
            P999Us = latencies.Percentile(99.9) / 1000.0,
            MaxUs = latencies.Max / 1000.0,
            ResidentBytes = [.. target.Processes.Select(ReadResidentBytes)],
        };
    }

    private static long ReadResidentBytes(int id)
    {
        using Process process = Process.GetProcessById(id);
        return process.WorkingSet64;
    }

    /// <summary>A running server, its clients, and the time since its warm-up.</summary>
    private sealed record Target(string Name, IReadOnlyList<int> Processes, ILoadStore Store, Stopwatch Clock);
}
