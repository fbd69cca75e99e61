using System.Diagnostics;
using Grid.Harness.Bench.Collections;
using Grid.Harness.Bench.Running;
using Grid.Harness.Processes;
using Grid.Server;
using StackExchange.Redis;

namespace Grid.Harness.Bench.Peers;

/// <summary>Owns one server under test and runs workloads against it.</summary>
internal sealed class PeerRunner(PeersOptions options, Peer peer) : IAsyncDisposable
{
    /// <summary>The length of a .NET server's JIT warm-up, in multiples of <see cref="PeersOptions.WarmUp"/>: per row, and at least in total.</summary>
    private const int JitWarmUpsPerRow = 2, MinJitWarmUps = 10;

    private readonly BenchFolder _folder = BenchFolder.CreatePrivate();
    private IPeerServer? _server;

    /// <summary>The processes that this runner started for a <see cref="_server"/> that only has clients.</summary>
    private IPeerServer? _host;

    /// <summary>The seed of the latest workload. Each has a new one, so that it does not find its keys in the CPU caches.</summary>
    private int _seed;

    public Peer Peer => peer;

    public IPeerServer Server => _server ?? throw new InvalidOperationException("The server has not been started.");

    private ILoadDriver Driver => field ??= Server.Driver ?? new InProcessDriver(Server);

    /// <summary>Starts the server and writes all keys. A .NET server then runs every row's operations, so that they get compiled.</summary>
    public Task StartAsync(PeersSetup setup, IReadOnlyList<PeersRow> rows, CancellationToken cancellation) => GuardAsync(async () =>
    {
        if (options.UsesTls)
            setup = setup with { Certificates = await BenchCertificates.CreateAsync(Path.Combine(_folder.FullName, "tls")) };
        _server = await peer.StartAsync(setup, _folder.FullName, cancellation);
        if (peer.IsCalledThroughResp)
        {
            _host = _server;
            _server = RedisPeer.ClientsOf(_host, setup.Certificates);
        }

        await Driver.PreloadAsync(rows[0], setup.HasCollections ? CollectionData.Count : options.Keys, cancellation);

        // Applications and silos share the CPUs while each of them compiles. Only the default rows have a warm-up that covers this.
        bool isInProcess = Driver is InProcessDriver;
        double warmUps = MinJitWarmUps * (isInProcess && !setup.IsProduction ? 1 : setup.Servers);
        TimeSpan perRow = options.WarmUp * Math.Max(JitWarmUpsPerRow, warmUps / rows.Count);

        // One client in this process makes all the calls, so that the other clients stay disconnected until a row needs them.
        foreach (PeersRow row in peer.UsesJit ? rows : [])
            await WarmUpAsync(isInProcess ? row with { Clients = 1, Outstanding = row.Clients * row.Outstanding } : row, perRow, cancellation);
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
        if (_host is not null)
            await _host.DisposeAsync();
        _folder.Dispose();
    }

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
        TimeSpan servers = ServerCpuTime();
        LoadSample result = await Driver.RunAsync(row, load, cancellation);
        servers = ServerCpuTime() - servers;
        double operations = Math.Max(1, result.Operations);
        return new PeersMeasurement(
            row.Name,
            peer.Name,
            row.Figure switch { PeersFigure.Rate => result.Rate, PeersFigure.TailLatency => result.P99Us, _ => result.P50Us },
            result.P99Us,
            servers.TotalMicroseconds / operations,
            result.ClientCpu.TotalMicroseconds / operations,
            result.Failed)
        {
            P50Us = result.P50Us,
        };
    }

    private async Task<PeersMeasurement> MeasureIdleAsync(PeersRow row, TimeSpan duration, CancellationToken cancellation)
    {
        TimeSpan before = ServerCpuTime();
        long began = Stopwatch.GetTimestamp();
        await Task.Delay(duration, cancellation);
        double perSecond = (ServerCpuTime() - before).TotalMilliseconds / Stopwatch.GetElapsedTime(began).TotalSeconds;
        return new PeersMeasurement(row.Name, peer.Name, perSecond / Server.Processes.Count, null, null, null, 0);
    }

    private TimeSpan ServerCpuTime() => ProcessCpuTime.Of(Server.Processes);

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
