using System.Diagnostics;
using System.Net;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Harness.Bench.Running;
using Grid.Harness.Processes;
using Grid.Server;
using Grid.Server.Clusters;
using Microsoft.Extensions.Configuration;

namespace Grid.Harness.Bench.Sync;

/// <summary>
/// Measures a full sync between silo processes. One holds the data and all primaries. The others join empty, and each receives a replica
/// of every shard under write load.
/// </summary>
internal sealed class SyncBench
{
    /// <summary>The interval between status polls.</summary>
    public static readonly TimeSpan StatusPause = TimeSpan.FromMilliseconds(10);

    /// <summary>The timeout for one sync.</summary>
    public static readonly TimeSpan SyncLimit = TimeSpan.FromMinutes(5);

    private const string Keyspace = "bench";
    private static readonly TimeSpan CallTime = TimeSpan.FromSeconds(30);

    private readonly SyncBenchOptions _options;
    private readonly int[] _ports;
    private readonly Action<string> _progress;
    private BenchCertificates? _certificates;
    private string? _dataDirectory;
    private long _dataBytes;
    private int _siloStarts;

    /// <summary>Prepares a run.</summary>
    /// <param name="options">The options.</param>
    /// <param name="ports">Free ports: two for each silo, then one for each redis-server.</param>
    /// <param name="progress">Receives progress messages.</param>
    public SyncBench(SyncBenchOptions options, int[] ports, Action<string> progress)
    {
        _options = options;
        _ports = ports;
        _progress = progress;
    }

    /// <summary>Runs all measurements in sequence. Always stops the processes that it started.</summary>
    public async Task<SyncBenchReport> RunAsync(string link, CancellationToken cancellation)
    {
        using BenchFolder folder = BenchFolder.CreatePrivate();
        _certificates = _options.UsesTls ? await BenchCertificates.CreateAsync(Path.Combine(folder.FullName, "tls")) : null;
        _dataDirectory = _options.UsesDisk ? Path.Combine(folder.FullName, "data") : null;
        SyncRound joined;
        List<SyncRound> rounds = [];
        DeltaBenchReport? delta = null;
        double loadSeconds;
        bool equal;
        await using (AnsweringProcess primary = await StartSiloAsync("primary", _options.Address, _ports[0], _ports[1], [], cancellation))
        await using (HarnessClient cluster = await ConnectAsync(cancellation))
        {
            IKeyspace keyspace = cluster.Grid.GetKeyspace(Keyspace);
            long began = Stopwatch.GetTimestamp();
            _dataBytes = await DataSetLoad.IntoAsync(keyspace, _options.Data, _options.Records, cancellation);
            loadSeconds = Stopwatch.GetElapsedTime(began).TotalSeconds;
            _progress($"grid: {_options.Records:N0} records, {_dataBytes:N0} bytes, loaded in {loadSeconds:0.0} s");
            await UntilAsync(cluster, static status => status.Shards.All(static shard => shard.Primary is not null && shard.InSync.Count == 1), "every shard has a primary and no replica", cancellation);
            using SyncForeground foreground = new(_options.Data, _options.Records, _options.Foreground, async (key, value) => await keyspace.SetAsync(key.Span, value.Span));
            int shards = (await cluster.Operator.GetStatusAsync().WaitAsync(cancellation)).Shards.Count;
            SyncBenchRound round = new(_options, cluster, primary, shards, foreground, _progress);
            await using ReplicaSilos replicas = new();
            await round.StartReplicasAsync(() => replicas.StartAsync(_options.Replicas, index => StartReplicaAsync(index, cancellation)), cancellation);
            AnsweringProcess replica = replicas.First;
            joined = await round.WaitAsync(replica, cancellation);
            while (rounds.Count < _options.Rounds)
            {
                await round.DropReplicasAsync(replica, cancellation);
                rounds.Add(await round.WaitAsync(replica, cancellation));
            }

            foreground.Dispose();
            if (_options.ChangedPercent > 0)
                delta = await new DeltaBench(_options, cluster, keyspace, primary, replica, shards).RunAsync(_progress, cancellation);
            equal = await AreEqualAsync(cluster.Operator, cancellation);
        }

        SyncRound? redis = _options.Redis ? await MeasurePeerAsync(folder.FullName, isValkey: false, cancellation) : null;
        SyncRound? valkey = _options.Valkey ? await MeasurePeerAsync(folder.FullName, isValkey: true, cancellation) : null;
        return new SyncBenchReport(_options.Data.Name, _options.Records, _dataBytes, _options.Compression.ToString(), link, loadSeconds, joined, rounds, equal, redis)
        {
            Replicas = _options.Replicas,
            Tls = _options.UsesTls,
            Disk = _options.UsesDisk,
            Zones = _options.UsesZones,
            Delta = delta,
            Valkey = valkey,
        };
    }

    private async Task<SyncRound> MeasurePeerAsync(string folder, bool isValkey, CancellationToken cancellation)
    {
        await using SyncBenchRedis servers = new(_options, folder, _certificates) { IsValkey = isValkey };
        return await servers.RunAsync(_ports[^(1 + _options.Replicas)..], _progress, cancellation);
    }

    private Task<AnsweringProcess> StartReplicaAsync(int index, CancellationToken cancellation) => StartSiloAsync(
        index == 0 ? "replica" : $"replica{index + 1}", _options.ReplicaAddress, _ports[2 + (2 * index)], _ports[3 + (2 * index)], _options.ReplicaWithin, cancellation);

    private Task<AnsweringProcess> StartSiloAsync(string name, IPAddress address, int siloPort, int gatewayPort, IReadOnlyList<string> within, CancellationToken cancellation)
    {
        string[] settings = ["Grid:BootstrapSilos=1", $"Grid:Replicas={_options.Replicas}", "Grid:MinInSync=0", "Grid:Rebalance=false", "Grid:DrainMs=0", $"Grid:Compression={_options.Compression}", .. _options.Settings];
        if (_options.ChangedPercent > 0)
            settings = [$"Grid:BacklogMsMax={DeltaBench.BacklogMs}", .. settings];
        if (_certificates is not null)
            settings = [$"Security:Certificate={_certificates.Server}", .. settings];
        if (_dataDirectory is not null)
            settings = [$"Grid:DataDirectory={_dataDirectory}", .. settings];
        if (_options.UsesZones)
            settings = [$"Silo:Zone={name}", .. settings];
        string? log = _options.Logs is { } folder ? Path.Combine(folder, $"{name}-{_siloStarts++}.log") : null;
        return SyncBenchSilo.StartAsync(name, address, siloPort, gatewayPort, new IPEndPoint(_options.Address, _ports[0]), settings, within, log, cancellation);
    }

    private Task<HarnessClient> ConnectAsync(CancellationToken cancellation) =>
        HarnessClient.ConnectToBenchAsync([new IPEndPoint(_options.Address, _ports[1])], Security(), cancellation);

    /// <summary>Returns the silos' security settings, which the client also uses.</summary>
    private GridSecurityOptions Security()
    {
        GridSecurityOptions security = new() { Certificate = _certificates?.Client ?? "" };
        IEnumerable<KeyValuePair<string, string?>> settings = _options.Settings
            .Select(static setting => setting.Split('=', 2))
            .Select(static pair => KeyValuePair.Create(pair[0], (string?)pair[^1]));
        new ConfigurationBuilder().AddInMemoryCollection(settings).Build().GetSection("Security").Bind(security);
        return security;
    }

    /// <summary>Polls the status until a condition is met.</summary>
    public static async Task UntilAsync(HarnessClient cluster, Func<ClusterStatus, bool> condition, string what, CancellationToken cancellation)
    {
        long began = Stopwatch.GetTimestamp();
        while (!condition(await cluster.Operator.GetStatusAsync().WaitAsync(cancellation)))
        {
            if (Stopwatch.GetElapsedTime(began) > SyncLimit)
                throw new CommandException(ExitCode.Failed, $"timed out after {SyncLimit.TotalMinutes} minutes waiting until {what}.");
            await Task.Delay(StatusPause, cancellation);
        }
    }

    private static async Task<bool> AreEqualAsync(IGridOperatorGrain grid, CancellationToken cancellation)
    {
        ClusterStatus status = await grid.GetStatusAsync();
        bool equal = true;
        await Parallel.ForEachAsync(Enumerable.Range(0, status.Shards.Count), new ParallelOptions { MaxDegreeOfParallelism = 4, CancellationToken = cancellation }, async (shard, token) =>
        {
            // The last writes may still be in flight.
            ShardDigest digest = await SettledDigest.AskAsync(grid, shard, CallTime, token);
            if (digest.Verdict != DigestVerdict.Equal || digest.Copies.Count < 2)
                Volatile.Write(ref equal, false);
        });
        return equal;
    }

    /// <summary>Owns the replica silos, including those that started when another one failed to.</summary>
    private sealed class ReplicaSilos : IAsyncDisposable
    {
        private Task<AnsweringProcess>[] _starts = [];

        /// <summary>The silo whose resource use is reported.</summary>
        public AnsweringProcess First => _starts[0].Result;

        public Task<AnsweringProcess[]> StartAsync(int count, Func<int, Task<AnsweringProcess>> start) =>
            Task.WhenAll(_starts = [.. Enumerable.Range(0, count).Select(start)]);

        public async ValueTask DisposeAsync()
        {
            await ((Task)Task.WhenAll(_starts)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            foreach (Task<AnsweringProcess> started in _starts.Where(static start => start.IsCompletedSuccessfully))
                await started.Result.DisposeAsync();
        }
    }
}
