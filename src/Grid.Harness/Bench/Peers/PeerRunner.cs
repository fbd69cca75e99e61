using System.Diagnostics;
using Grid.Harness.Bench.Collections;
using Grid.Harness.Processes;
using Grid.Server;
using StackExchange.Redis;

namespace Grid.Harness.Bench.Peers;

/// <summary>Owns one server under test and runs workloads against it.</summary>
internal sealed class PeerRunner(PeersOptions options, Peer peer) : IAsyncDisposable
{
    /// <summary>The length of a .NET server's JIT warm-up, in multiples of <see cref="PeersOptions.WarmUp"/>: per row, and at least in total.</summary>
    private const int JitWarmUpsPerRow = 2, MinJitWarmUps = 10;

    private readonly string _folder = Directory.CreateTempSubdirectory("grid-bench-").FullName;
    private IPeerServer? _server;

    /// <summary>The seed of the latest workload. Each has a new one, so that it does not find its keys in the CPU caches.</summary>
    private int _seed;

    public Peer Peer => peer;

    public IPeerServer Server => _server ?? throw new InvalidOperationException("The server has not been started.");

    /// <summary>Starts the server and writes all keys. A .NET server then runs every row's operations, so that they get compiled.</summary>
    public Task StartAsync(PeersSetup setup, IReadOnlyList<PeersRow> rows, CancellationToken cancellation) => GuardAsync(async () =>
    {
        _server = await peer.StartAsync(setup, _folder, cancellation);
        LoadBenchOptions data = new() { Keys = setup.HasCollections ? CollectionData.Count : options.Keys };
        await new LoadBench(await ConnectAsync(rows[0] with { Clients = 1 }, cancellation), data).PreloadAsync(cancellation);
        TimeSpan perRow = options.WarmUp * Math.Max(JitWarmUpsPerRow, (double)MinJitWarmUps / rows.Count);

        // One client makes all the calls, so that the other clients stay disconnected until a row needs them.
        foreach (PeersRow row in peer.UsesJit ? rows : [])
            await WarmUpAsync(row with { Clients = 1, Outstanding = row.Clients * row.Outstanding }, perRow, cancellation);
        return _server;
    });

    /// <summary>Runs a row's workload without measuring it.</summary>
    public Task WarmUpAsync(PeersRow row, TimeSpan duration, CancellationToken cancellation) =>
        duration > TimeSpan.Zero ? MeasureAsync(row, duration < PeersOptions.MinDuration ? PeersOptions.MinDuration : duration, cancellation) : Task.CompletedTask;

    /// <summary>Measures one round of a row.</summary>
    /// <exception cref="CommandException">The server stopped responding.</exception>
    public Task<PeersMeasurement> MeasureAsync(PeersRow row, TimeSpan duration, CancellationToken cancellation) =>
        GuardAsync(() => row.Mix is { } mix ? MeasureLoadAsync(row, mix, duration, cancellation) : MeasureIdleAsync(row, duration, cancellation));

    public async ValueTask DisposeAsync()
    {
        if (_server is not null)
            await _server.DisposeAsync();
        Directory.Delete(_folder, recursive: true);
    }

    private Task<ILoadStore> ConnectAsync(PeersRow row, CancellationToken cancellation) =>
        row.Workload is { } workload ? Server.ConnectAsync(row.Clients, workload, cancellation) : Server.ConnectAsync(row.Clients, cancellation);

    private async Task<PeersMeasurement> MeasureLoadAsync(PeersRow row, LoadMix mix, TimeSpan duration, CancellationToken cancellation)
    {
        LoadBenchOptions load = new()
        {
            Mix = mix,
            ScattersKeys = row.ScattersKeys,
            Outstanding = row.Clients * row.Outstanding,
            Keys = options.Keys,
            Duration = duration,
            WarmUp = TimeSpan.Zero,
            Preload = false,
            Seed = ++_seed,
        };
        LoadBench bench = new(await ConnectAsync(row, cancellation), load) { CallsPerSecond = row.CallsPerSecond };
        (TimeSpan servers, TimeSpan client) = (ServerCpuTime(), Environment.CpuUsage.TotalTime);
        LoadResult result = await bench.RunAsync(cancellation);
        (servers, client) = (ServerCpuTime() - servers, Environment.CpuUsage.TotalTime - client);
        double operations = Math.Max(1, result.Operations);
        return new PeersMeasurement(
            row.Name,
            peer.Name,
            row.Figure switch { PeersFigure.Rate => result.OperationsPerSecond, PeersFigure.TailLatency => result.P99Us, _ => result.P50Us },
            result.P99Us,
            servers.TotalMicroseconds / operations,
            client.TotalMicroseconds / operations,
            result.Errors.Values.Sum() + result.Misses);
    }

    private async Task<PeersMeasurement> MeasureIdleAsync(PeersRow row, TimeSpan duration, CancellationToken cancellation)
    {
        TimeSpan before = ServerCpuTime();
        long began = Stopwatch.GetTimestamp();
        await Task.Delay(duration, cancellation);
        double perSecond = (ServerCpuTime() - before).TotalMilliseconds / Stopwatch.GetElapsedTime(began).TotalSeconds;
        return new PeersMeasurement(row.Name, peer.Name, perSecond / Server.Processes.Count, null, null, null, 0);
    }

    private TimeSpan ServerCpuTime() => Server.Processes.Aggregate(TimeSpan.Zero, static (sum, process) => sum + ProcessorTime.Of(process));

    private async Task<T> GuardAsync<T>(Func<Task<T>> work)
    {
        try
        {
            return await work();
        }
        catch (Exception failure) when (failure is RedisException or OrleansException or TimeoutException)
        {
            throw new CommandException(ExitCode.Failed, $"{peer.Name} stopped responding: {failure.Message}", failure);
        }
    }
}
