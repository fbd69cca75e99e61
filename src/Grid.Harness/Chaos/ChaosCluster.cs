using System.Diagnostics;
using System.Globalization;
using System.Net;
using Grid.Harness.Chaos.Delivery;
using Grid.Harness.Chaos.Embedded;
using Grid.Harness.Databases;
using Grid.Harness.Networks;
using Grid.Harness.Processes;
using Grid.Server;

namespace Grid.Harness.Chaos;

/// <summary>The silos of a chaos run and their optional Redis metadata store. Each is a process in its own network namespace.</summary>
/// <remarks>The silos of a separate application follow those of the grid in the numbering, and share their namespaces.</remarks>
internal sealed class ChaosCluster : IAsyncDisposable
{
    /// <summary>The grid's cluster ID and service ID.</summary>
    public const string Id = "grid-chaos";

    /// <summary>The text with which a process of the run signals readiness.</summary>
    public const string ReadyText = " is up: ";

    /// <summary>The port of redis-server.</summary>
    public const int StorePort = 6379;

    private const int SiloPort = 11111;
    private const int GatewayPort = 30000;
    private const int RespPort = 6380;
    private static readonly TimeSpan StartTime = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan RestartPause = TimeSpan.FromSeconds(1);

    private readonly ChaosNetwork _network;
    private readonly ChaosOptions _options;
    private readonly RedisServer? _store;
    private readonly LoggedProcess?[] _silos;
    private readonly Lock _starting = new();
    private bool _isOver;

    private ChaosCluster(ChaosNetwork network, ChaosOptions options, RedisServer? store)
    {
        _network = network;
        _options = options;
        _store = store;
        _silos = new LoggedProcess?[options.HasSeparateApplication ? 2 * network.Silos : network.Silos];
    }

    /// <summary>The connection string for redis-server.</summary>
    public static string StoreConnection { get; } = string.Create(CultureInfo.InvariantCulture, $"{ChaosNetwork.StoreAddress}:{StorePort},connectTimeout=2000,asyncTimeout=2000,connectRetry=1");

    /// <summary>Returns the silos' client endpoints.</summary>
    public static IPEndPoint[] GatewaysOf(int silos) => [.. Enumerable.Range(0, silos).Select(static silo => new IPEndPoint(ChaosNetwork.AddressOf(silo), GatewayPort))];

    /// <summary>Returns a silo's endpoint for Redis clients.</summary>
    public static IPEndPoint RespEndpointOf(int silo) => new(ChaosNetwork.AddressOf(silo), RespPort);

    /// <summary>Returns the directory in which the silos record the events and jobs that they receive.</summary>
    public static string DeliveriesOf(ChaosOptions options) => Path.Combine(DataOf(options), "deliveries");

    /// <summary>The database behind the silos' backing stores, or null if they have none.</summary>
    public HarnessDatabase? Database { get; private init; }

    /// <summary>The number of the grid's silos.</summary>
    public int Count => _network.Silos;

    /// <summary>Starts redis-server if the run needs it, and then the silos.</summary>
    public static async Task<ChaosCluster> StartAsync(
        ChaosNetwork network, ChaosOptions options, CancellationToken cancellation, HarnessDatabase? database = null)
    {
        // Delete the data of an earlier run, which would appear as values that no client wrote.
        if (Directory.Exists(DataOf(options)))
            Directory.Delete(DataOf(options), recursive: true);
        Directory.CreateDirectory(DeliveriesOf(options));
        Directory.CreateDirectory(EmbeddedLoad.FolderOf(options));
        var security = ChaosSecurity.Of(options);
        await security.CreateCertificatesAsync();
        bool needsStore = options.Provider == MetadataStore.Redis || options.HasSeparateApplication;
        RedisServer? store = needsStore ? await StartStoreAsync(network, options, cancellation) : null;
        ChaosCluster cluster = new(network, options, store) { Database = database };
        try
        {
            // A new cluster needs a quorum to bootstrap. Start the other silos one at a time, because on few cores concurrent startups
            // starve each other until they are declared dead.
            int bootstrapSilos = options.Provider == MetadataStore.Embedded ? (network.Silos / 2) + 1 : 1;
            for (int silo = 0; silo < bootstrapSilos; silo++)
                cluster.StartSilo(silo);
            for (int silo = 0; silo < network.Silos; silo++)
                await cluster.StartAndWaitAsync(silo, cancellation);
            await security.AddUserAsync();
            for (int silo = network.Silos; silo < cluster._silos.Length; silo++)
                await cluster.StartAndWaitAsync(silo, cancellation);
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync();
            throw;
        }
    }

    private static Task<RedisServer> StartStoreAsync(ChaosNetwork network, ChaosOptions options, CancellationToken cancellation)
    {
        string data = Directory.CreateDirectory(Path.Combine(DataOf(options), "redis")).FullName;
        return RedisServer.StartAsync(new IPEndPoint(ChaosNetwork.StoreAddress, StorePort), data, network.WithinStore, LogAt(Path.Combine(options.Folder, "redis.log")), ["--appendonly", "yes", "--appendfsync", "always"], cancellation);
    }

    /// <summary>Returns the data directory, which each run recreates.</summary>
    public static string DataOf(ChaosOptions options) => Path.Combine(options.Folder, "grid-chaos-data");

    private static StreamWriter LogAt(string path) => new(path, append: true) { AutoFlush = true };

    /// <summary>Returns a silo's process, or null if it is not running.</summary>
    public LoggedProcess? Silo(int silo) => _silos[silo] is { HasExited: false } running ? running : null;

    /// <summary>The silos that are not running.</summary>
    public IReadOnlyList<int> Down => [.. Enumerable.Range(0, _silos.Length).Where(silo => Silo(silo) is null)];

    /// <summary>Returns the silos of a separate application that share a host with some of the grid's silos, and then those.</summary>
    public IEnumerable<int> ProcessesOn(IReadOnlyList<int> silos) =>
        _options.HasSeparateApplication ? silos.Select(silo => Count + silo).Concat(silos) : silos;

    /// <summary>Returns a silo's name.</summary>
    public static string NameOf(int silo) => string.Create(CultureInfo.InvariantCulture, $"silo-{silo}");

    /// <summary>
    /// Starts a silo unless it is running or the run has ended. Thread-safe, because overlapping faults can heal the same silo.
    /// </summary>
    public void StartSilo(int silo)
    {
        lock (_starting)
        {
            LoggedProcess? old = _silos[silo];
            if (_isOver || old is { HasExited: false })
                return;
            string[] command = [.. _network.WithinSilo(silo % Count), .. CommandOf(silo)];
            _silos[silo] = LoggedProcess.Start(command, LogAt(LogOf(silo)), _options.Folder, ReadyText);
            if (old is not null)
                _ = old.DisposeAsync().AsTask();
        }
    }

    /// <summary>
    /// Waits until all copies of every shard are in sync. Restarts silos that exit in the meantime, as a silo does after a fault or CPU
    /// starvation has caused it to be declared dead.
    /// </summary>
    /// <param name="observer">Polls the status.</param>
    /// <param name="limit">The timeout.</param>
    /// <param name="cancellation">Cancels the wait.</param>
    /// <returns>Null if the cluster is healthy, otherwise a description of the problem.</returns>
    public async Task<string?> UntilHealthyAsync(ClusterObserver observer, TimeSpan limit, CancellationToken cancellation)
    {
        long began = Stopwatch.GetTimestamp();
        while (true)
        {
            if (Down is [int first, ..])
                StartSilo(first);
            string? missing = await observer.UntilHealthyAsync(Count, RestartPause, cancellation);
            if (missing is null && !_silos.Skip(Count).All(static silo => silo is { IsReady: true, HasExited: false }))
            {
                missing = "a silo of the application has not started";
                await Task.Delay(RestartPause, cancellation);
            }

            if (missing is null || Stopwatch.GetElapsedTime(began) > limit)
                return missing;
        }
    }

    /// <summary>Writes a timestamped marker to the logs of all running silos.</summary>
    public void Mark(string line)
    {
        foreach (LoggedProcess? silo in _silos)
        {
            if (silo is { HasExited: false })
                silo.Write(string.Create(CultureInfo.InvariantCulture, $"{DateTimeOffset.Now:HH:mm:ss.fff} ==== chaos: {line}"));
        }
    }

    public async ValueTask DisposeAsync()
    {
        lock (_starting)
            _isOver = true;
        foreach (LoggedProcess? silo in _silos)
        {
            if (silo is not null)
                await silo.DisposeAsync();
        }

        if (_store is not null)
            await _store.DisposeAsync();
    }

    /// <summary>Starts a silo, and throws if it rejects its settings. Unlike other exits, a restart cannot fix that.</summary>
    private async Task StartAndWaitAsync(int silo, CancellationToken cancellation)
    {
        StartSilo(silo);
        await _silos[silo]!.UntilReadyAsync(StartTime, cancellation);
        if (_silos[silo] is { RefusedSettings: true } refused)
            throw new CommandException(ExitCode.Usage, $"a silo rejected its settings. Its output:{Environment.NewLine}{refused.LastLines}");
    }

    private string LogOf(int silo) => Path.Combine(_options.Folder, NameOf(silo) + ".log");

    private string[] CommandOf(int silo)
    {
        if (silo >= Count)
            return ChaosApplication.Of(_options).CommandOf(ChaosApplication.SiloCommand, $"{silo - Count}");
        return _options.IsEmbedded
            ? [.. OwnProgram.Command(), EmbeddedApplication.Command, EmbeddedLoad.FolderOf(_options), .. EmbeddedSettings(silo)]
            : [.. ServeProcess.CommandOf(needsHarness: Consumers(silo).Length > 0 || Database is not null), .. Settings(silo)];
    }

    /// <summary>The application must not wait for the cluster, because its silos start one at a time.</summary>
    private string[] EmbeddedSettings(int silo) =>
    [
        $"ConnectionStrings:grid={string.Join(',', GatewaysOf(Count).Select(static gateway => $"{gateway.Address}:{SiloPort}"))}",
        "Silo:StartWaitSeconds=0",
        .. Settings(silo).Where(static argument => argument != "--set"),
    ];

    private string[] Consumers(int silo) => _options.Messages == 0 || _options.HasSeparateApplication
        ? []
        : [ConsumerSettings.OptionName, new ConsumerSettings(silo, _options.MessageDurability, DeliveriesOf(_options)).ToString()];

    private string[] Settings(int silo) =>
    [
        .. Consumers(silo),
        .. ChaosSecurity.Of(_options).GetSiloArguments(),
        .. Database?.SiloArguments ?? [],
        "--set", $"Clustering:Provider={_options.Provider}",
        "--set", $"Clustering:ConnectionString={StoreConnection}",
        "--set", $"Clustering:Silos={string.Join(',', Enumerable.Range(0, Count).Select(static one => ChaosNetwork.AddressOf(one)))}",
        "--set", $"Grid:DataDirectory={Path.Combine(DataOf(_options), NameOf(silo))}",
        "--set", $"Silo:ClusterId={Id}",
        "--set", $"Silo:ServiceId={Id}",
        "--set", $"Silo:Name={NameOf(silo)}",
        "--set", $"Silo:Zone={_options.ZoneOf(silo)}",
        "--set", $"Silo:Address={ChaosNetwork.AddressOf(silo)}",
        "--set", string.Create(CultureInfo.InvariantCulture, $"Silo:SiloPort={SiloPort}"),
        "--set", string.Create(CultureInfo.InvariantCulture, $"Silo:GatewayPort={GatewayPort}"),
        "--set", string.Create(CultureInfo.InvariantCulture, $"Grid:ShardCount={_options.Shards}"),
        "--set", string.Create(CultureInfo.InvariantCulture, $"Grid:BootstrapSilos={Count}"),
        "--set", $"Grid:RespAddress={ChaosNetwork.AddressOf(silo)}",
        "--set", string.Create(CultureInfo.InvariantCulture, $"Grid:RespPort={RespPort}"),
        "--set", $"Grid:RespPersistedWrites={_options.PersistsRespWrites}",
        "--set", "Grid:Replicas=2",
        "--set", "Grid:MinInSync=1",

        // Repeated demotions would otherwise make the probation longer than the wait for recovery.
        "--set", "Grid:SlowSiloProbationMs=100",

        // Log every change of primary, which is needed to diagnose a failed round.
        "--set", "Logging:LogLevel:Grid.Silo.Grains=Debug",
        .. _options.Settings.SelectMany(static setting => (string[])["--set", setting]),
    ];
}
