using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Text.Json;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Server;
using Grid.Server.Clusters;
using Xunit;

namespace Grid.Cluster.Tests.Caching;

/// <summary>Runs the <c>tests/samples/Grid.Shop</c> web application on three servers, one of which is killed and restarted.</summary>
[Collection(Processes.Name)]
[Trait(Suite.Name, Suite.Extended)]
public sealed class ShopTests : IAsyncDisposable
{
    private const int Servers = 3;
    private const int Changes = 20;

    /// <summary>The limits of the waits add up to more than the test runner allows, which discards the servers' output.</summary>
    private static readonly TimeSpan MaxDuration = TimeSpan.FromMinutes(6);

    /// <summary>A lost call would otherwise wait for two minutes, which is also how long servers look for new cookie keys.</summary>
    private static readonly TimeSpan MaxStatusTime = TimeSpan.FromSeconds(20);

    /// <summary>The processes live only for seconds, so tiered recompilation is not worthwhile.</summary>
    private static readonly Dictionary<string, string> Runtime = new(GridBinary.Runtime) { ["DOTNET_TC_CallCounting"] = "0" };

    /// <summary>The silo, gateway and HTTP ports of each server.</summary>
    private readonly int[][] _ports = [.. Ports.Free(3 * Servers).Chunk(3)];
    private readonly TemporaryDirectory _folder = new();
    private readonly HttpClient _visitor = new() { Timeout = Until.Limit };
    private readonly List<(int Server, ChildProcess Process)> _processes = [];
    private readonly Stopwatch _age = Stopwatch.StartNew();
    private string _step = "the start of the cluster";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_server_failure_logs_no_user_out_resets_no_counter_and_leaves_no_stale_price()
    {
        try
        {
            await VisitAsync().WaitAsync(MaxDuration, Token);
        }
        catch (Exception failure) when (!Token.IsCancellationRequested)
        {
            string failed = $"Failed after {_age.Elapsed.TotalSeconds:0} s in {_step}: {failure}";
            string logs = string.Join('\n', _processes.Select(static one => Describe(one.Server, one.Process)));
            Assert.Fail($"{failed}\n{logs}\n{await DescribeClusterAsync()}");
        }
    }

    public async ValueTask DisposeAsync()
    {
        // A visit that has timed out is still running. This ends it at its next request.
        _visitor.Dispose();

        // Kill all servers, even if one does not end.
        await Task.WhenAll(_processes.ToArray().Select(static one => one.Process.DisposeAsync().AsTask()));
        _folder.Dispose();
    }

    private static string Describe(int server, ChildProcess process) =>
        $"Server {server} ({(process.HasExited ? "exited" : "running")}):\n{process.Output}{process.Errors}";

    /// <summary>Reports the time until all servers have a new price, including the requests that poll for it.</summary>
    private static void Report(string when, List<double> times)
    {
        times.Sort();
        TestContext.Current.TestOutputHelper?.WriteLine(FormattableString.Invariant(
            $"a new price is everywhere{when}: median {times[times.Count / 2]:0.0} ms, the longest {times[^1]:0.0} ms"));
    }

    private async Task VisitAsync()
    {
        ChildProcess[] servers = [.. Enumerable.Range(0, Servers).Select(Start)];
        await UntilHealthyAsync();
        for (int i = 0; i < Servers; i++)
            await UntilListensAsync(i, servers[i]);

        await LogInAsync();
        int products = 0;
        for (int i = 0; i < Servers; i++)
            products = await AddAsync(i, products);
        string offers = await GetAsync(0, "offers");
        Assert.Equal(offers, await GetAsync(1, "offers"));
        Report("", await ChangeAsync([0, 1, 2]));
        string newOffers = await GetAsync(2, "offers");
        Assert.NotEqual(offers, newOffers);

        servers[0].Kill();
        for (int i = 0; i < 20; i++)
        {
            int server = 1 + (i % 2);
            Assert.Equal("ada", await GetAsync(server, "me"));
            products = await AddAsync(server, products);
        }

        Assert.Equal(newOffers, await GetAsync(1, "offers"));
        Report(" after the loss", await ChangeAsync([1, 2]));

        // The server that bootstrapped the cluster must rejoin it, not create a new one.
        _step = "the wait for the killed server to end";
        await servers[0].ExitAsync(Until.Limit);
        await UntilListensAsync(0, Start(0));
        Assert.Equal("ada", await GetAsync(0, "me"));
        await AddAsync(0, products);
    }

    /// <summary>Starts a server in an empty folder.</summary>
    private ChildProcess Start(int server)
    {
        int[] ports = _ports[server];
        string silos = string.Join(',', _ports.Select(static other => $"127.0.0.1:{other[0]}"));
        string[] arguments =
        [
            $"--Silo:SiloPort={ports[0]}", $"--Silo:GatewayPort={ports[1]}", $"--urls=http://127.0.0.1:{ports[2]}",
            $"--ConnectionStrings:grid={silos}", "--Grid:BootstrapSilos=3", "--Grid:ShardCount=4", "--Grid:Replicas=2",
            "--Grid:MinInSync=1", $"--{EmbeddedHost.LongTimeout}", "--Logging:LogLevel:Microsoft.AspNetCore=Warning",
        ];
        string folder = _folder.Sub($"process-{_processes.Count}");
        ChildProcess process = ChildProcess.Start(Path.Combine(AppContext.BaseDirectory, "shop"), arguments, folder, Runtime);
        _processes.Add((server, process));
        return process;
    }

    private Task<ClusterConnection> ConnectAsync(int server)
    {
        ConnectPlan plan = new()
        {
            ClusterId = "grid",
            ServiceId = "grid",
            Gateways = [new IPEndPoint(IPAddress.Loopback, _ports[server][1])],
            StoreConnection = "",
            Timeout = Until.Limit,
            Verbose = false,
        };
        return ClusterConnection.OpenAsync(plan, Token);
    }

    /// <summary>Waits until each server has a copy of every shard and is a voter, so that any of them may fail.</summary>
    private async Task UntilHealthyAsync()
    {
        await using ClusterConnection connection = await ConnectAsync(0);
        await Until.AnswersAsync("three servers are a healthy cluster", async () =>
        {
            try
            {
                ClusterStatus status = await connection.Operator.GetStatusAsync().WaitAsync(MaxStatusTime, Token);
                int? voters = status.Records?.Keepers.Count(static voter => voter.State == VoterStates.Votes);
                return GridProcesses.IsWhole(status, Servers) && voters == Servers;
            }
            catch (Exception noAnswer) when (noAnswer is OrleansException or TimeoutException)
            {
                // Calls can be lost while a cluster forms.
                return false;
            }
        });
    }

    /// <summary>Returns the cluster's status according to a server that the test does not kill.</summary>
    private async Task<string> DescribeClusterAsync()
    {
        try
        {
            return JsonSerializer.Serialize(await ReadStatusAsync().WaitAsync(MaxStatusTime, Token));
        }
        catch (Exception failure)
        {
            return $"The cluster's status is unavailable: {failure.Message}";
        }

        async Task<ClusterStatus> ReadStatusAsync()
        {
            await using ClusterConnection connection = await ConnectAsync(1);
            return await connection.Operator.GetStatusAsync();
        }
    }

    /// <summary>An application accepts requests once its silo is serving.</summary>
    private Task UntilListensAsync(int server, ChildProcess process) => Until.AnswersAsync($"server {server} listens", async () =>
    {
        Assert.False(process.HasExited, $"Server {server} has exited.");
        try
        {
            return (await SendAsync(HttpMethod.Get, server, "prices/tea")).Status == HttpStatusCode.OK;
        }
        catch (HttpRequestException)
        {
            return false;
        }
    });

    /// <summary>
    /// Servers that start together each create a cookie key, and look for the others' keys only during their first two minutes. After
    /// that, the cookie must come from the server whose key was first, which all of them know.
    /// </summary>
    private async Task LogInAsync()
    {
        int server = 0;
        do
            await CallAsync(HttpMethod.Post, server++, "login/ada");
        while (server < Servers && _age.Elapsed > TimeSpan.FromMinutes(1) && !await DoAllKnowVisitorAsync());
    }

    private async Task<bool> DoAllKnowVisitorAsync()
    {
        for (int i = 0; i < Servers; i++)
        {
            if ((await SendAsync(HttpMethod.Get, i, "me")).Status == HttpStatusCode.Unauthorized)
                return false;
        }

        return true;
    }

    /// <summary>Adds a product to the basket. A call in flight on the dead server fails but may have taken effect.</summary>
    private async Task<int> AddAsync(int server, int before)
    {
        int now = 0;
        await Until.AnswersAsync($"server {server} adds a product", async () =>
        {
            (HttpStatusCode status, string body) = await SendAsync(HttpMethod.Post, server, "basket");
            Assert.True(status != HttpStatusCode.Unauthorized, $"Server {server} has logged the visitor out.");
            return status == HttpStatusCode.OK && int.TryParse(body, CultureInfo.InvariantCulture, out now);
        });
        Assert.True(now > before, $"There were {before} products, and now there are {now}.");
        return now;
    }

    /// <summary>Changes a price on each server in turn, and returns the milliseconds until all other servers have it.</summary>
    private async Task<List<double>> ChangeAsync(int[] live)
    {
        List<double> times = [];
        for (int i = 0; i < Changes; i++)
        {
            int writer = live[i % live.Length];
            int oldPrice = int.Parse(await GetAsync(writer, "prices/tea"), CultureInfo.InvariantCulture);
            string price = (oldPrice + 1).ToString(CultureInfo.InvariantCulture);
            await CallAsync(HttpMethod.Put, writer, $"prices/tea/{price}");
            long changed = Stopwatch.GetTimestamp();
            foreach (int reader in live)
            {
                while (await GetAsync(reader, "prices/tea") != price)
                    Assert.True(Stopwatch.GetElapsedTime(changed) < Until.Limit, $"Server {reader} still has the old price.");
            }

            times.Add(Stopwatch.GetElapsedTime(changed).TotalMilliseconds);
        }

        return times;
    }

    private Task<string> GetAsync(int server, string path) => CallAsync(HttpMethod.Get, server, path);

    /// <summary>Sends a request that must succeed, and returns the body of its response.</summary>
    private async Task<string> CallAsync(HttpMethod method, int server, string path)
    {
        (HttpStatusCode status, string body) = await SendAsync(method, server, path);
        Assert.Equal(HttpStatusCode.OK, status);
        return body;
    }

    private async Task<(HttpStatusCode Status, string Body)> SendAsync(HttpMethod method, int server, string path)
    {
        _step = $"{method} /{path} at server {server}, sent after {_age.Elapsed.TotalSeconds:0} s";
        using HttpRequestMessage request = new(method, $"http://127.0.0.1:{_ports[server][2]}/{path}");
        using HttpResponseMessage response = await _visitor.SendAsync(request, Token);
        return (response.StatusCode, await response.Content.ReadAsStringAsync(Token));
    }
}
