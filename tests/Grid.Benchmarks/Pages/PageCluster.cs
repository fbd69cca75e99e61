using System.Diagnostics;
using System.Net;
using Grid.Harness.Bench;
using Grid.Harness.Bench.Running;
using Grid.Harness.Networks;
using Grid.Harness.Processes;
using Grid.Server;
using StackExchange.Redis;

namespace Grid.Benchmarks.Pages;

/// <summary>The instances of <see cref="PageApplication"/>, each in its own network namespace, and their HTTP client.</summary>
internal sealed class PageCluster(IReadOnlyList<NetworkNamespace> hosts) : IAsyncDisposable
{
    public const int Instances = 3;

    private const int SiloPort = 11111, GatewayPort = 30000, HttpPort = 8080, ValkeyPort = 6379;

    private static readonly TimeSpan StartTimeout = TimeSpan.FromMinutes(2);

    private readonly BenchFolder _folder = BenchFolder.CreatePrivate();
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false }) { Timeout = TimeSpan.FromSeconds(30) };
    private readonly List<LoggedProcess> _instances = [];
    private readonly List<RedisServer> _servers = [];

    /// <summary>The CPU time of all instances and Valkey servers.</summary>
    public TimeSpan CpuTime =>
        ProcessCpuTime.Of([.. _instances.Select(static instance => instance.Id), .. _servers.Select(static server => server.Id)]);

    /// <summary>Starts instances that embed Grid, and waits until it has all its copies.</summary>
    public async Task StartOnGridAsync(CancellationToken cancellation)
    {
        string silos = string.Join(',', Enumerable.Range(0, Instances).Select(static host => EndpointOf(host, SiloPort)));
        await StartInstancesAsync(
            [$"--ConnectionStrings:grid={silos}", "--Grid:Profile=Production", "--Grid:DataDirectory=data", "--Security:AllowInsecure=true"],
            cancellation);
        for (var waited = Stopwatch.StartNew(); await GetAsync(0, "settled", cancellation) != "true"; await Task.Delay(500, cancellation))
        {
            if (waited.Elapsed > StartTimeout)
                throw new CommandException(ExitCode.Failed, $"Grid is still moving shards after {StartTimeout.TotalSeconds} s.");
        }
    }

    /// <summary>Starts a Valkey server on each host, of which the first is the primary, and instances that use it.</summary>
    public async Task StartOnValkeyAsync(string program, CancellationToken cancellation)
    {
        IPEndPoint primary = EndpointOf(0, ValkeyPort);
        for (int host = 0; host < Instances; host++)
        {
            IPEndPoint own = EndpointOf(host, ValkeyPort);
            string[] command =
            [
                .. hosts[host].Within, program, .. RedisServer.Arguments(own, FolderOf(host)),
                "--appendonly", "yes", "--repl-diskless-sync-delay", "0",
                .. host == 0 ? [] : (string[])["--replicaof", .. primary.ToString().Split(':')],
            ];
            _servers.Add(await RedisServer.StartAsync(command, own, FolderOf(host), TextWriter.Null, cancellation));
        }

        await StartInstancesAsync([$"--Valkey={primary}"], cancellation);
        await using ConnectionMultiplexer connection = await ConnectionMultiplexer.ConnectAsync($"{primary},asyncTimeout=30000");
        if ((int)await connection.GetDatabase().ExecuteAsync("WAIT", Instances - 1, 20_000) < Instances - 1)
            throw new CommandException(ExitCode.Failed, "the replicas of Valkey did not sync within 20 s.");
    }

    /// <summary>Returns a load target that requests a route for random pages, at random instances.</summary>
    public ILoadStore StoreOf(string route, int pages) => new RouteStore(this, route, pages);

    /// <summary>Requests a route once for each page.</summary>
    public Task VisitAllAsync(string route, int pages, CancellationToken cancellation) => Parallel.ForAsync(
        0,
        pages,
        new ParallelOptions { MaxDegreeOfParallelism = 16, CancellationToken = cancellation },
        async (page, token) => await GetAsync(page % Instances, $"{route}/{page}", token));

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        foreach (IAsyncDisposable process in _instances.Concat<IAsyncDisposable>(_servers))
            await process.DisposeAsync();
        _folder.Dispose();
    }

    private static IPEndPoint EndpointOf(int host, int port) => new(DelaySwitch.AddressOf(host), port);

    private string FolderOf(int host) => Directory.CreateDirectory(Path.Combine(_folder.FullName, $"host-{host}")).FullName;

    private Task<string> GetAsync(int host, string path, CancellationToken cancellation) =>
        _http.GetStringAsync($"http://{EndpointOf(host, HttpPort)}/{path}", cancellation);

    private async Task StartInstancesAsync(string[] settings, CancellationToken cancellation)
    {
        for (int host = 0; host < Instances; host++)
        {
            string[] command =
            [
                .. hosts[host].Within, .. OwnProgram.Command(), PageApplication.CommandName, .. settings,
                $"--urls=http://{EndpointOf(host, HttpPort)}", $"--Silo:Address={DelaySwitch.AddressOf(host)}",
                $"--Silo:SiloPort={SiloPort}", $"--Silo:GatewayPort={GatewayPort}",
            ];
            _instances.Add(LoggedProcess.Start(command, TextWriter.Null, FolderOf(host), PageApplication.Started));
        }

        await Task.WhenAll(_instances.Select(instance => instance.UntilReadyAsync(StartTimeout, cancellation)));
        if (_instances.Find(static instance => !instance.IsReady) is { } failed)
            throw new CommandException(ExitCode.Failed, $"an instance did not start. Its output:{Environment.NewLine}{failed.LastLines}");
    }

    private sealed class RouteStore(PageCluster cluster, string route, int pages) : ILoadStore
    {
        public async ValueTask<LoadOutcome> CallAsync(LoadOperation operation, LoadCaller caller)
        {
            await cluster.GetAsync(caller.Draw(Instances), $"{route}/{caller.Draw(pages)}", CancellationToken.None);
            return new LoadOutcome(Operations: 1, Misses: 0, ConditionsFailed: 0);
        }

        public ValueTask FillAsync(LoadCaller caller, int first, int count, CancellationToken cancellation) =>
            throw new NotSupportedException($"The application writes its own entries. Call {nameof(VisitAllAsync)}.");
    }
}
