using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Globalization;
using System.Net;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Server;
using Grid.Cluster.Tests.WorkQueues;
using Grid.Server.Clusters;
using Grid.WorkQueues;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using OpenTelemetry;
using OpenTelemetry.Exporter;
using OpenTelemetry.Metrics;
using OpenTelemetry.Trace;
using Xunit;

namespace Grid.Cluster.Tests.Observability;

/// <summary>
/// Three real silos and a client that Prometheus scrapes and that export traces and logs to a receiver. The fixture runs a load, a full
/// sync, a handover, a kill -9 and a restart once, and the tests then inspect the telemetry.
/// </summary>
public sealed class ObservedCluster : IAsyncLifetime
{
    /// <summary>The activity source for the spans that callers create around their calls.</summary>
    public const string CallerSource = "Grid.Cluster.Tests.Caller";

    private const int Silos = 3;
    private const int Shards = 4;

    /// <summary>The export timeout in milliseconds. It is long because a timed-out export is not retried and its spans are lost.</summary>
    private const int ExportTimeMs = 60_000;

    private static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(2);

    /// <summary>A command may take a minute to connect and another minute for its call.</summary>
    private static readonly TimeSpan CommandTime = TimeSpan.FromMinutes(5);
    private static readonly ActivitySource Caller = new(CallerSource);

    private readonly TemporaryDirectory _home = new();
    private readonly int[] _ports = Ports.Free((Silos * 3) + 1);
    private readonly List<ChildProcess> _processes = [];
    private TracerProvider? _traces;
    private WebApplication? _web;
    private ClusterConnection? _connection;

    internal OtlpReceiver Receiver { get; } = new();

    internal PrometheusServer Prometheus { get; private set; } = null!;

    /// <summary>When the load began.</summary>
    internal DateTimeOffset Began { get; private set; }

    /// <summary>When the scenario ended.</summary>
    internal DateTimeOffset Ended { get; private set; }

    /// <summary>The trace ID of one write.</summary>
    internal string WriteTrace { get; private set; } = "";

    /// <summary>The query for the killed silo's pending or firing alert. Other alerts may appear briefly on a busy machine.</summary>
    internal string SiloDownAlert => $"ALERTS{{alertname=\"GridSiloDown\", instance=\"127.0.0.1:{HttpPort(Silos - 1)}\"}}";

    /// <summary>Runs a command with a collector configured in its environment.</summary>
    internal async Task RunTracedAsync(params string[] arguments)
    {
        await using ChildProcess command = ChildProcess.Start(GridBinary.Path, [.. arguments, "--gateway", $"127.0.0.1:{_ports[1]}", "--timeout", "60"], _home.Sub("command"), Collector());
        Assert.True(await command.ExitAsync(CommandTime) == 0, command.Output + command.Errors);
    }

    public async ValueTask InitializeAsync()
    {
        Assert.True(PrometheusServer.IsInstalled, "These tests need prometheus and promtool: apt-get install prometheus");
        for (int i = 0; i < Silos; i++)
            _processes.Add(StartSilo(i));
        await StartClientAsync();
        await UntilHealthyAsync();
        await _connection!.Grid.GetWorkQueue<string>("observed").EnqueueAsync("waiting");
        await StuckSubscription.StoreAsync(_connection.Grid, "observed", "The handler failed.");
        Prometheus = await PrometheusServer.StartAsync(_home.Sub("prometheus"), new Dictionary<string, string[]>
        {
            ["grid"] = [.. Enumerable.Range(0, Silos).Select(i => $"127.0.0.1:{HttpPort(i)}")],
            ["grid-clients"] = [$"127.0.0.1:{_ports[^1]}"],
        });
        await Prometheus.UntilAsync("all silos are scraped", "sum(grid_silo_ready{job=\"grid\"})", value => value == Silos);
        Began = DateTimeOffset.UtcNow;
        await LiveThroughAsync();
        Ended = DateTimeOffset.UtcNow;
        _traces!.ForceFlush();
    }

    public async ValueTask DisposeAsync()
    {
        if (_connection is not null)
            await _connection.DisposeAsync();
        if (_web is not null)
            await _web.DisposeAsync();
        _traces?.Dispose();
        if (Prometheus is not null)
            await Prometheus.DisposeAsync();
        foreach (ChildProcess process in _processes)
            await process.DisposeAsync();
        Receiver.Dispose();
        _home.Dispose();
    }

    private int HttpPort(int silo) => _ports[(3 * silo) + 2];

    private ChildProcess StartSilo(int i) => ChildProcess.Start(
        GridBinary.Path,
        [
            "serve", "--silo-port", Text(_ports[3 * i]), "--gateway-port", Text(_ports[(3 * i) + 1]), $"--Silo:HttpPort={HttpPort(i)}", "--name", $"silo-{i}",
            "--Clustering:Provider=Embedded", "--first", $"127.0.0.1:{_ports[0]}", $"--Grid:ShardCount={Shards}", $"--Grid:BootstrapSilos={Silos}", "--Grid:Rebalance=false", "--Grid:MemoryMax=1GiB", GridProcesses.NoFreezes,

            // Rebuild a dead silo's copies immediately.
            $"--Grid:DataDirectory={_home.Sub("data")}", "--Grid:NodeLeftDelayMs=0",

            // Keep copies missing for longer than the scrape interval.
            "--Grid:SyncWindowMs=1500",

            // Per-shard events are logged at this level.
            "--Logging:LogLevel:Grid.Silo.Grains=Debug",
        ],
        _home.Sub($"silo-{i}"),
        Collector());

    private Dictionary<string, string> Collector() => new()
    {
        ["OTEL_EXPORTER_OTLP_ENDPOINT"] = Receiver.Url,
        ["OTEL_EXPORTER_OTLP_PROTOCOL"] = "http/protobuf",
        ["OTEL_BSP_SCHEDULE_DELAY"] = "200",
        ["OTEL_BLRP_SCHEDULE_DELAY"] = "200",
        ["OTEL_METRIC_EXPORT_INTERVAL"] = "1000",
        ["OTEL_EXPORTER_OTLP_TIMEOUT"] = Text(ExportTimeMs),
    };

    private async Task StartClientAsync()
    {
        _traces = Sdk.CreateTracerProviderBuilder()
            .AddSource(CallerSource)
            .AddGridInstrumentation()
            .SetSampler(new ParentBasedSampler(new CallersSampler()))
            .AddOtlpExporter(otlp =>
            {
                otlp.Endpoint = new Uri(Receiver.Url + "v1/traces");
                otlp.Protocol = OtlpExportProtocol.HttpProtobuf;
                otlp.TimeoutMilliseconds = ExportTimeMs;
                otlp.ExportProcessorType = ExportProcessorType.Simple;
            })
            .Build();
        _connection = await ClusterConnection.OpenAsync(
            new ConnectPlan
            {
                ClusterId = "grid",
                ServiceId = "grid",
                Gateways = [new IPEndPoint(IPAddress.Loopback, _ports[1])],
                StoreConnection = "",
                Timeout = WaitLimit,
                Verbose = false,
            },
            TestContext.Current.CancellationToken);

        // Export only this client's meters. Meters with the same name share their series, and disposing one removes them for all. Clients
        // of other tests in this process may be disposed of at any time.
        IMeterFactory own = _connection.Services.GetRequiredService<IMeterFactory>();
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.Services.AddRoutingCore();
        builder.Services.AddOpenTelemetry().WithMetrics(metrics => metrics
            .AddGridInstrumentation()
            .AddView(instrument => instrument.Meter.Scope == own ? null : MetricStreamConfiguration.Drop)
            .AddPrometheusExporter());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, _ports[^1]));
        _web = builder.Build();
        _web.UseRouting();
        _web.MapPrometheusScrapingEndpoint();
        await _web.StartAsync();
    }

    /// <summary>Runs the scenario that the tests inspect.</summary>
    private async Task LiveThroughAsync()
    {
        using CancellationTokenSource over = new();
        Task load = LoadAsync(over.Token);

        // The client sends plain calls until it has found the silos' fronts.
        await Prometheus.UntilAsync("the client sends bundles", "sum(grid_front_bundles_total{job=\"grid\"})", static value => value > 100);
        await UntilHealthyAsync();

        // A primary may have asked both other silos for its one replica. Until it drops one, both acknowledge a write, each with a span.
        await UntilAsync("every primary has one replica", static status => status.Shards.All(static shard => shard.Links is [{ Phase: "Online" }]));
        await TraceWriteAsync();
        await SecondsAsync(3);
        for (int i = 0; i < Shards; i++)
            await DropReplicaAsync(i);
        ClusterStatus status = await UntilHealthyAsync();

        // Kill the last silo, because the first holds the metadata. Make sure that it has a primary, so that its loss causes a failover.
        string victim = status.Silos.Single(silo => silo.Name == $"silo-{Silos - 1}").Address;
        ShardStatus moved = status.Shards.FirstOrDefault(shard => shard.Primary != victim) ?? status.Shards[0];
        await UntilMovedAsync(moved.Shard, moved.Primary != victim ? victim : moved.InSync.First(silo => silo != victim));
        await UntilHealthyAsync();
        _processes[Silos - 1].Kill();
        await UntilAsync("its shards are taken over", now => now.Silos.Count == Silos - 1 && GridProcesses.IsWhole(now, copies: 2) && now.Shards.All(shard => shard.Primary != victim));
        await Prometheus.UntilAsync("the loss of the silo is noticed", $"count({SiloDownAlert})", static value => value == 1);
        _processes.Add(StartSilo(Silos - 1));
        await UntilHealthyAsync();
        await Prometheus.UntilAsync("the silo that came back is noticed", $"count({SiloDownAlert}) or vector(0)", static value => value == 0);
        await SecondsAsync(3);
        await over.CancelAsync();
        await load;
    }

    /// <summary>
    /// Makes a write that passes through a front exactly once and reaches its replica. Several tries may be needed: a write is resent after
    /// a second, bypasses the front if none is known, and skips a replica that has stalled.
    /// </summary>
    private async Task TraceWriteAsync()
    {
        TimeSpan sentAgainAfter = new GridClientOptions().ResendAfter;
        List<string> writes = [];
        await Until.AnswersAsync("a write has gone through a front, and once, and to a replica", async () =>
        {
            long began = Stopwatch.GetTimestamp();
            using (Activity caller = Caller.StartActivity("caller")!)
            {
                await _connection!.Grid.GetKeyspace("observed").SetAsync("traced"u8.ToArray(), new byte[100]);
                if (Stopwatch.GetElapsedTime(began) < sentAgainAfter)
                    writes.Add(caller.TraceId.ToHexString());
            }

            // The spans arrive after a short delay.
            WriteTrace = writes.Find(write => Has(write, "grid.front") && Has(write, "grid.replicate")) ?? "";
            return WriteTrace.Length > 0;
        });

        bool Has(string trace, string name) => Receiver.Spans.Any(span => span.TraceId == trace && span.Name == name && !span.Failed);
    }

    /// <summary>Drops a replica of a shard, which then recovers through a full sync.</summary>
    private async Task DropReplicaAsync(int shard)
    {
        string? problem = null;
        await Until.AnswersAsync(
            $"a replica of shard {shard} is dropped",
            async () =>
            {
                ShardStatus now = (await UntilAsync("the shard has a replica", status => status.Shards[shard] is { Primary: not null, InSync.Count: 2 })).Shards[shard];
                problem = await _connection!.Operator.DropReplicaAsync(shard, now.InSync.First(silo => silo != now.Primary));
                return problem is null;
            },
            () => problem ?? "");
    }

    /// <summary>Generates concurrent hits, misses and expiring entries. Errors during a silo failure are ignored.</summary>
    private async Task LoadAsync(CancellationToken over)
    {
        IKeyspace keyspace = _connection!.Grid.GetKeyspace("observed");
        byte[] value = new byte[200];
        using PeriodicTimer pace = new(TimeSpan.FromMilliseconds(5));
        for (int i = 0; !over.IsCancellationRequested; i++)
        {
            try
            {
                byte[] key = BitConverter.GetBytes(i % 2000);
                await keyspace.SetAsync(key, value, i % 10 == 0 ? SetOptions.ExpireAfter(TimeSpan.FromMilliseconds(500)) : default, cancellationToken: CancellationToken.None);
                await Task.WhenAll(Enumerable.Range(0, 8).Select(n => keyspace.GetAsync(BitConverter.GetBytes((i + n) % 2500)).AsTask()));
                await keyspace.DeleteAsync(BitConverter.GetBytes((i % 2000) + 1_000_000), cancellationToken: CancellationToken.None);
            }
            catch (GridException)
            {
                // The metrics record the error.
            }

            await pace.WaitForNextTickAsync(CancellationToken.None);
        }
    }

    private async Task UntilMovedAsync(int shard, string target)
    {
        string phase = "";
        await Until.AnswersAsync(
            $"shard {shard} is moved to {target}",
            async () =>
            {
                MoveProgress progress = await _connection!.Operator.MoveShardAsync(shard, target);
                Assert.True(progress.Problem is null, progress.Problem);
                phase = progress.Phase;
                return progress.Done;
            },
            () => phase);
        await UntilAsync("the shard has moved", status => status.Shards[shard].Primary == target);
        await Prometheus.UntilAsync("the hand-over is reported", "sum(grid_hand_over_duration_seconds_count)", static value => value >= 1);
    }

    private Task<ClusterStatus> UntilHealthyAsync() => UntilAsync("every shard has a primary and a replica", static status => status.Silos.Count == Silos && GridProcesses.IsWhole(status, copies: 2));

    private async Task<ClusterStatus> UntilAsync(string what, Func<ClusterStatus, bool> condition)
    {
        long start = Stopwatch.GetTimestamp();
        ClusterStatus status;
        while (!condition(status = await _connection!.Operator.AskStatusAsync(TestContext.Current.CancellationToken)))
        {
            Assert.True(Stopwatch.GetElapsedTime(start) < WaitLimit, $"After {WaitLimit.TotalSeconds} s it is still not so that {what}.\n{string.Join("\n", _processes.Select(static process => process.Output))}");
            await Task.Delay(50, TestContext.Current.CancellationToken);
        }

        return status;
    }

    /// <summary>Waits for scrapes, which happen every second. A rate needs two of them.</summary>
    private static Task SecondsAsync(int seconds) => Task.Delay(TimeSpan.FromSeconds(seconds), TestContext.Current.CancellationToken);

    private static string Text(int number) => number.ToString(CultureInfo.InvariantCulture);

    /// <summary>Samples only traces that a caller started, not the background load.</summary>
    private sealed class CallersSampler : Sampler
    {
        public override SamplingResult ShouldSample(in SamplingParameters samplingParameters) =>
            new(samplingParameters.Name == "caller" ? SamplingDecision.RecordAndSample : SamplingDecision.Drop);
    }
}
