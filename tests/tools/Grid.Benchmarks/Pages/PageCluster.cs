using System.Diagnostics;
using System.Net;
using Grid.Harness.Bench;
using Grid.Harness.Bench.Running;
using Grid.Harness.Bench.Steady;
using Grid.Harness.Networks;
using Grid.Harness.Processes;
using Grid.Server;
using StackExchange.Redis;

namespace Grid.Benchmarks.Pages;

/// <summary>The instances of <see cref="PageApplication"/>, each in its own network namespace, and their HTTP client.</summary>
internal sealed class PageCluster(PageSetup setup, PageLayout layout) : IAsyncDisposable
{
    public const int Instances = 3;

    private const string GridServer = "grid";
    private const int SiloPort = 11111, GatewayPort = 30000, HttpPort = 8080, ValkeyPort = 6379;

    private static readonly TimeSpan StartTimeout = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan StopTimeout = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan ProbePeriod = TimeSpan.FromMilliseconds(200);

    /// <summary>The time for the last requests to reach an instance that is about to stop.</summary>
    private static readonly TimeSpan StopDelay = TimeSpan.FromMilliseconds(500);

    /// <summary>The hosts of the first silos, or of Valkey.</summary>
    private static readonly int[] ServerHosts = [.. Enumerable.Range(0, Instances)];

    private readonly BenchFolder _folder = BenchFolder.CreatePrivate();
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false }) { Timeout = TimeSpan.FromSeconds(30) };
    private readonly Dictionary<int, LoggedProcess> _instances = [];
    private readonly List<RedisServer> _servers = [];
    private string[] _settings = [];
    private volatile int[] _servingHosts = [.. Enumerable.Range(layout.FirstServing, layout.Hosts - layout.FirstServing)];
    private LoggedProcess? _killed;
    private int _seed;

    /// <summary>The products on which the application can run.</summary>
    public static IReadOnlyList<string> Servers { get; } = [GridServer, "valkey"];

    /// <summary>The CPU time of all instances and Valkey servers.</summary>
    public TimeSpan CpuTime => ProcessCpuTime.Of(ProcessIds);

    /// <summary>The resident memory of all instances and Valkey servers.</summary>
    public long ResidentBytes => ProcessIds.Sum(static id =>
    {
        using Process process = Process.GetProcessById(id);
        return process.WorkingSet64;
    });

    private int[] ProcessIds =>
        [.. _instances.Values.Where(one => one != _killed).Select(static one => one.Id), .. _servers.Select(static server => server.Id)];

    /// <summary>Starts the instances on one of the <see cref="Servers"/>, and waits until it has all its copies.</summary>
    /// <returns>The time from the start of the instances until all of them were healthy.</returns>
    public async Task<TimeSpan> StartAsync(string server, CancellationToken cancellation)
    {
        bool isGrid = server == GridServer;
        if (!isGrid)
            await StartValkeyAsync(cancellation);
        _settings = isGrid ? GridSettings() : [$"--Valkey={EndpointOf(0, ValkeyPort)}"];
        int[] silos = [.. Enumerable.Range(0, layout.Silos)];
        long began = Stopwatch.GetTimestamp();
        foreach (int[] hosts in (int[][])[silos, [.. _servingHosts.Except(silos)]])
        {
            Array.ForEach(hosts, host => _instances.Add(host, StartInstance(host)));
            await Task.WhenAll(hosts.Select(host => WaitUntilReadyAsync(host, cancellation)));
        }

        TimeSpan startup = Stopwatch.GetElapsedTime(began);
        await (isGrid ? WaitForGridAsync(cancellation) : WaitForValkeyAsync());
        return startup;
    }

    /// <summary>Stops an instance gracefully, and starts it again. Meanwhile, it gets no requests, as behind a load balancer.</summary>
    /// <returns>The time from the signal until the new instance was healthy.</returns>
    public async Task<TimeSpan> RestartAsync(int host, CancellationToken cancellation)
    {
        int[] all = _servingHosts;
        _servingHosts = [.. all.Except([host])];
        await Task.Delay(StopDelay, cancellation);
        long began = Stopwatch.GetTimestamp();
        LoggedProcess stopping = _instances[host];
        stopping.Terminate();
        if (!await stopping.EndsWithinAsync(StopTimeout))
            throw new CommandException(ExitCode.Failed, $"an instance did not stop. Its output:{Environment.NewLine}{stopping.LastLines}");
        _instances[host] = StartInstance(host);
        await stopping.DisposeAsync();
        await WaitUntilReadyAsync(host, cancellation);
        _servingHosts = all;
        return Stopwatch.GetElapsedTime(began);
    }

    /// <summary>Kills an instance, which gets no more requests.</summary>
    public void KillLastInstance()
    {
        LoggedProcess last = _instances[_servingHosts[^1]];
        _servingHosts = _servingHosts[..^1];
        last.Kill();
        _killed = last;
    }

    /// <summary>Requests a route for random pages, at random times and instances.</summary>
    public async Task<OpenLoad> LoadAsync(string route, int requestsPerSecond, TimeSpan duration, CancellationToken cancellation)
    {
        LoadBenchOptions workload = new() { Duration = duration, Seed = ++_seed };
        OpenLoad load = new(new RouteStore(this, route, setup.Pages), workload, values: []) { MaxInFlight = 1000 };
        await load.RunAsync(requestsPerSecond, cancellation);
        return load;
    }

    /// <summary>Requests a route once for each page.</summary>
    public Task VisitAllAsync(string route, CancellationToken cancellation) => Parallel.ForAsync(
        0,
        setup.Pages,
        new ParallelOptions { MaxDegreeOfParallelism = 16, CancellationToken = cancellation },
        async (page, token) => await GetAsync(_servingHosts[page % _servingHosts.Length], $"{route}/{page}", token));

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        foreach (IAsyncDisposable process in _instances.Values.Concat<IAsyncDisposable>(_servers))
            await process.DisposeAsync();
        _folder.Dispose();
    }

    private static IPEndPoint EndpointOf(int host, int port) => new(DelaySwitch.AddressOf(host), port);

    private static string ConnectionTo(int port) =>
        $"--ConnectionStrings:grid={string.Join(',', ServerHosts.Select(host => EndpointOf(host, port)))}";

    private string[] GridSettings() =>
    [
        ConnectionTo(SiloPort), "--Grid:Profile=Production", "--Grid:DataDirectory=data", "--Security:AllowInsecure=true",
        .. layout.HasLeasedCache ? ["--Grid:Keyspaces:distributed-cache:LeasedCache=true"] : (string[])[],
    ];

    private static async Task WaitForValkeyAsync()
    {
        IPEndPoint primary = EndpointOf(0, ValkeyPort);
        await using ConnectionMultiplexer connection = await ConnectionMultiplexer.ConnectAsync($"{primary},asyncTimeout=30000");
        if ((int)await connection.GetDatabase().ExecuteAsync("WAIT", Instances - 1, 20_000) < Instances - 1)
            throw new CommandException(ExitCode.Failed, "the replicas of Valkey did not sync within 20 s.");
    }

    private string FolderOf(int host) => Directory.CreateDirectory(Path.Combine(_folder.FullName, $"host-{host}")).FullName;

    private Task<HttpResponseMessage> SendAsync(int host, string path, CancellationToken cancellation) =>
        _http.GetAsync($"http://{EndpointOf(host, HttpPort)}/{path}", cancellation);

    private async Task<string> GetAsync(int host, string path, CancellationToken cancellation)
    {
        using HttpResponseMessage response = await SendAsync(host, path, cancellation);
        string body = await response.Content.ReadAsStringAsync(cancellation);
        return response.IsSuccessStatusCode
            ? body
            : throw new CommandException(ExitCode.Failed, $"/{path} returned status {(int)response.StatusCode}. {body}");
    }

    private async Task WaitUntilReadyAsync(int host, CancellationToken cancellation)
    {
        LoggedProcess instance = _instances[host];
        var waited = Stopwatch.StartNew();
        await instance.UntilReadyAsync(StartTimeout, cancellation);
        while (instance.IsReady && waited.Elapsed < StartTimeout)
        {
            using HttpResponseMessage health = await SendAsync(host, "health", cancellation);
            if (health.IsSuccessStatusCode)
                return;
            await Task.Delay(ProbePeriod, cancellation);
        }

        throw new CommandException(ExitCode.Failed, $"an instance is not healthy. Its output:{Environment.NewLine}{instance.LastLines}");
    }

    private async Task WaitForGridAsync(CancellationToken cancellation)
    {
        for (var waited = Stopwatch.StartNew(); await GetAsync(0, $"settled/{layout.Silos}", cancellation) != "true";)
        {
            await Task.Delay(500, cancellation);
            if (waited.Elapsed > StartTimeout)
                throw new CommandException(ExitCode.Failed, $"Grid is still moving shards after {StartTimeout.TotalSeconds} s.");
        }
    }

    /// <summary>Starts a Valkey server on each host, of which the first is the primary.</summary>
    private async Task StartValkeyAsync(CancellationToken cancellation)
    {
        foreach (int host in ServerHosts)
        {
            IPEndPoint own = EndpointOf(host, ValkeyPort);
            string[] command =
            [
                .. setup.Hosts[host].Within, setup.ValkeyProgram, .. RedisServer.Arguments(own, FolderOf(host)),
                "--appendonly", "yes", "--repl-diskless-sync-delay", "0",
                .. host == 0 ? [] : (string[])["--replicaof", .. EndpointOf(0, ValkeyPort).ToString().Split(':')],
            ];
            _servers.Add(await RedisServer.StartAsync(command, own, FolderOf(host), TextWriter.Null, cancellation));
        }
    }

    private LoggedProcess StartInstance(int host)
    {
        string[] command =
        [
            .. setup.Hosts[host].Within, .. OwnProgram.Command(), PageApplication.CommandName, .. _settings,
            $"--urls=http://{EndpointOf(host, HttpPort)}", $"--Silo:Address={DelaySwitch.AddressOf(host)}",
            $"--Silo:SiloPort={SiloPort}", $"--Silo:GatewayPort={GatewayPort}",
            .. host < layout.Silos ? [] : (string[])["--Client=true", ConnectionTo(GatewayPort)],
        ];
        return LoggedProcess.Start(command, TextWriter.Null, FolderOf(host), PageApplication.Started);
    }

    private sealed class RouteStore(PageCluster cluster, string route, int pages) : ILoadStore
    {
        public async ValueTask<LoadOutcome> CallAsync(LoadOperation operation, LoadCaller caller)
        {
            int[] hosts = cluster._servingHosts;
            await cluster.GetAsync(hosts[caller.Draw(hosts.Length)], $"{route}/{caller.Draw(pages)}", CancellationToken.None);
            return new LoadOutcome(Operations: 1, Misses: 0, ConditionsFailed: 0);
        }

        public ValueTask FillAsync(LoadCaller caller, int first, int count, CancellationToken cancellation) =>
            throw new NotSupportedException($"The application writes its own entries. Call {nameof(VisitAllAsync)}.");
    }
}
