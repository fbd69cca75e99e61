using System.Diagnostics;
using System.Globalization;
using System.Net;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Server;
using Grid.Server.Clusters;
using Grid.Silo.Metadata.Consensus;
using Xunit;

namespace Grid.Cluster.Tests.Caching;

/// <summary>Runs the <c>tests/Grid.Shop</c> web application on three servers, one of which is killed and restarted.</summary>
[Collection(Processes.Name)]
[Trait(Suite.Name, Suite.Extended)]
public sealed class ShopTests
{
    private const int Servers = 3;
    private const int Changes = 20;

    /// <summary>The processes live only for seconds, so tiered recompilation is not worthwhile.</summary>
    private static readonly Dictionary<string, string> Runtime = new(GridBinary.Runtime) { ["DOTNET_TC_CallCounting"] = "0" };

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_server_failure_logs_no_user_out_resets_no_counter_and_leaves_no_stale_price()
    {
        int[] ports = Ports.Free(3 * Servers);
        string silos = string.Join(',', Enumerable.Range(0, Servers).Select(server => $"127.0.0.1:{ports[3 * server]}"));
        using TemporaryDirectory folder = new();
        using HttpClient visitor = new() { Timeout = Until.Limit };
        List<ChildProcess> servers = [];
        long started = Stopwatch.GetTimestamp();
        try
        {
            for (int i = 0; i < Servers; i++)
                servers.Add(Start(ports[(3 * i)..], silos, folder.Sub($"server-{i}")));
            await UntilHealthyAsync(ports[1], servers);
            for (int i = 0; i < Servers; i++)
                await UntilListensAsync(i);

            await LogInAsync();
            int products = 0;
            for (int i = 0; i < Servers; i++)
                products = await AddAsync(i, products);
            string offers = await GetAsync(0, "offers");
            Assert.Equal(offers, await GetAsync(1, "offers"));
            Report("", await ChangeAsync([0, 1, 2]));
            Assert.NotEqual(offers, offers = await GetAsync(2, "offers"));

            servers[0].Kill();
            for (int i = 0; i < 20; i++)
            {
                int server = 1 + (i % 2);
                Assert.Equal("ada", await GetAsync(server, "me"));
                products = await AddAsync(server, products);
            }

            Assert.Equal(offers, await GetAsync(1, "offers"));
            Report(" after the loss", await ChangeAsync([1, 2]));

            // The server that bootstrapped the cluster must rejoin it, not create a new one.
            await servers[0].DisposeAsync();
            servers[0] = Start(ports, silos, folder.Sub("server-0-again"));
            await UntilListensAsync(0);
            Assert.Equal("ada", await GetAsync(0, "me"));
            await AddAsync(0, products);
        }
        catch (Exception failure) when (failure is TaskCanceledException or HttpRequestException && !Token.IsCancellationRequested)
        {
            Assert.Fail($"{failure}\n{string.Join('\n', servers.Select(static (server, i) => $"Server {i}:\n{server.Output}{server.Errors}"))}");
        }
        finally
        {
            foreach (ChildProcess server in servers)
                await server.DisposeAsync();
        }

        // Servers that start together each create a cookie key, and look for the others' keys only during their first two minutes. After
        // that, the cookie must come from the server whose key was first, which all of them know.
        async Task LogInAsync()
        {
            int server = 0;
            do
                await SendAsync(HttpMethod.Post, server++, "login/ada");
            while (server < Servers && Stopwatch.GetElapsedTime(started) > TimeSpan.FromMinutes(1) && !await DoAllKnowAsync());
        }

        async Task<bool> DoAllKnowAsync()
        {
            for (int i = 0; i < Servers; i++)
            {
                using HttpResponseMessage answer = await visitor.GetAsync(Address(i, "me"), Token);
                if (answer.StatusCode == HttpStatusCode.Unauthorized)
                    return false;
            }

            return true;
        }

        // An application accepts requests once its silo is serving.
        Task UntilListensAsync(int server) => Until.AnswersAsync($"server {server} listens", async () =>
        {
            try
            {
                using HttpResponseMessage answer = await visitor.GetAsync(Address(server, "prices/tea"), Token);
                return answer.IsSuccessStatusCode;
            }
            catch (HttpRequestException)
            {
                return false;
            }
        });

        // Adds a product to the basket. A call in flight on the dead server fails but may have taken effect.
        async Task<int> AddAsync(int server, int before)
        {
            int now = 0;
            await Until.AnswersAsync($"server {server} adds a product", async () =>
            {
                using HttpResponseMessage answer = await visitor.PostAsync(Address(server, "basket"), null, Token);
                Assert.True(answer.StatusCode != HttpStatusCode.Unauthorized, $"Server {server} has logged the visitor out:\n{servers[server].Output}{servers[server].Errors}");
                return answer.IsSuccessStatusCode && int.TryParse(await answer.Content.ReadAsStringAsync(Token), CultureInfo.InvariantCulture, out now);
            });
            Assert.True(now > before, $"There were {before} products, and now there are {now}.");
            return now;
        }

        // Changes a price on each server in turn, and returns the milliseconds until all other servers have it.
        async Task<List<double>> ChangeAsync(int[] live)
        {
            List<double> times = [];
            for (int i = 0; i < Changes; i++)
            {
                int writer = live[i % live.Length];
                string price = (int.Parse(await GetAsync(writer, "prices/tea"), CultureInfo.InvariantCulture) + 1).ToString(CultureInfo.InvariantCulture);
                await SendAsync(HttpMethod.Put, writer, $"prices/tea/{price}");
                long changed = Stopwatch.GetTimestamp();
                foreach (int reader in live)
                {
                    while (await GetAsync(reader, "prices/tea") != price)
                        Assert.True(Stopwatch.GetElapsedTime(changed) < Until.Limit, $"server {reader} still has the old price");
                }

                times.Add(Stopwatch.GetElapsedTime(changed).TotalMilliseconds);
            }

            return times;
        }

        async Task SendAsync(HttpMethod method, int server, string path)
        {
            using HttpRequestMessage request = new(method, Address(server, path));
            using HttpResponseMessage answer = await visitor.SendAsync(request, Token);
            Assert.True(answer.IsSuccessStatusCode, $"{method} {path} at server {server}: {answer.StatusCode}\n{servers[server].Output}{servers[server].Errors}");
        }

        Task<string> GetAsync(int server, string path) => visitor.GetStringAsync(Address(server, path), Token);

        Uri Address(int server, string path) => new($"http://127.0.0.1:{ports[(3 * server) + 2]}/{path}");
    }

    /// <summary>Reports the time until all servers have a new price, including the requests that poll for it.</summary>
    private static void Report(string when, List<double> times)
    {
        times.Sort();
        TestContext.Current.TestOutputHelper?.WriteLine(string.Create(CultureInfo.InvariantCulture, $"a new price is everywhere{when}: median {times[times.Count / 2]:0.0} ms, the longest {times[^1]:0.0} ms"));
    }

    private static ChildProcess Start(int[] ports, string silos, string folder) => ChildProcess.Start(
        Path.Combine(AppContext.BaseDirectory, "shop"),
        [
            $"--Silo:SiloPort={ports[0]}", $"--Silo:GatewayPort={ports[1]}", $"--urls=http://127.0.0.1:{ports[2]}", $"--ConnectionStrings:grid={silos}",
            "--Grid:BootstrapSilos=3", "--Grid:ShardCount=4", "--Grid:Replicas=2", "--Grid:MinInSync=1", $"--{EmbeddedHost.LongTimeout}", "--Logging:LogLevel:Microsoft.AspNetCore=Warning",
        ],
        folder,
        Runtime);

    /// <summary>Waits until each server has a copy of every shard and is a voter, so that any of them may fail.</summary>
    private static async Task UntilHealthyAsync(int gateway, List<ChildProcess> servers)
    {
        await using ClusterConnection connection = await ClusterConnection.OpenAsync(
            new ConnectPlan { ClusterId = "grid", ServiceId = "grid", Gateways = [new IPEndPoint(IPAddress.Loopback, gateway)], StoreConnection = "", Timeout = Until.Limit, Verbose = false },
            Token);
        await Until.AnswersAsync(
            "three servers are a whole cluster",
            async () =>
            {
                try
                {
                    ClusterStatus status = await connection.Operator.GetStatusAsync();
                    return GridProcesses.IsWhole(status, Servers) && status.Records?.Keepers.Count(static voter => voter.State == VoterStatus.Votes) == Servers;
                }
                catch (Exception noAnswer) when (noAnswer is OrleansException or TimeoutException)
                {
                    // Calls can be lost while a cluster forms.
                    return false;
                }
            },
            () => string.Join('\n', servers.Select(static server => server.Output + server.Errors)));
    }
}
