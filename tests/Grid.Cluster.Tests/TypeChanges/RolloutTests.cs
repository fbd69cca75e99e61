using System.Globalization;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.TypeChanges;

/// <summary>Deploys the two releases of <c>tests/samples/Grid.Checkout</c> to three processes, each of which hosts a silo.</summary>
[Collection(Processes.Name), Trait(Suite.Name, Suite.Extended)]
public sealed class RolloutTests : IAsyncDisposable
{
    private const int Instances = 3;
    private const int Customers = 8;

    /// <summary>The processes live only for seconds, so tiered recompilation is not worthwhile.</summary>
    private static readonly Dictionary<string, string> Runtime = new(GridBinary.Runtime)
    {
        ["DOTNET_TC_CallCounting"] = "0",
        ["DOTNET_gcServer"] = "0",
    };

    private readonly TemporaryDirectory _folder = new();
    private readonly HttpClient _http = new() { Timeout = Until.Limit };
    private readonly int[][] _ports = [.. Ports.Free(3 * Instances).Chunk(3)];
    private readonly ChildProcess?[] _processes = new ChildProcess?[Instances];
    private readonly bool[] _isNext = new bool[Instances];
    private int _visits;
    private int _nextVisits;
    private int _items;

    private static IEnumerable<int> All => Enumerable.Range(0, Instances);

    [Fact]
    public async Task A_rollout_and_a_rollback_under_traffic_lose_nothing()
    {
        await Task.WhenAll(All.Select(instance => StartAsync(instance, isNext: false)));
        foreach (int instance in All)
        {
            await ReplaceAsync(instance, isNext: true);
            bool isLast = instance == Instances - 1;
            string wait = await PostAsync(instance, $"await-procedure/{(isLast ? 60 : 0)}");
            Assert.Contains(isLast ? "everywhere" : $"127.0.0.1:{_ports[^1][0]}", wait, StringComparison.Ordinal);
        }

        for (int customer = 0; customer < Customers; customer++)
            Assert.Equal(5, await VisitAsync(0, customer));
        foreach (int instance in All)
            await ReplaceAsync(instance, isNext: false);

        // Each of the six keyspaces with composite keys has one entry, which has counted every visit.
        Assert.Equal(string.Join(' ', Enumerable.Repeat($"[{_visits}]", 6)), await PostAsync(0, "tallies"));

        // A visit increases a cart of two lines twice. Only the next release counts points and gifts.
        string stored = $"items {_items}, points {2 * _nextVisits}, count {4 * _visits}, gifts {4 * _nextVisits}, logins {_visits},";
        string totals = await PostAsync(0, "totals");
        Assert.StartsWith(stored, totals, StringComparison.Ordinal);
        await Until.AnswersAsync(
            "every job has paid 50", async () => (totals = await PostAsync(0, "totals")) == $"{stored} paid {50 * _visits}", () => totals);
        TestContext.Current.TestOutputHelper?.WriteLine(totals);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (ChildProcess process in _processes.OfType<ChildProcess>())
            await process.DisposeAsync();
        _http.Dispose();
        _folder.Dispose();
    }

    /// <summary>Restarts an instance while the others serve visits.</summary>
    private async Task ReplaceAsync(int replaced, bool isNext)
    {
        Task restart = RestartAsync();
        await Task.WhenAll(All.Where(instance => instance != replaced).Select(ServeAsync).Append(restart));

        async Task RestartAsync()
        {
            await using (ChildProcess previous = _processes[replaced]!)
            {
                _processes[replaced] = null;
                previous.Terminate();
                Assert.Equal(0, await previous.ExitAsync(Until.Limit));
            }

            await StartAsync(replaced, isNext);
        }

        async Task ServeAsync(int instance)
        {
            for (int visit = 0; visit < Customers || !restart.IsCompleted; visit++)
            {
                await VisitAsync(instance, visit % Customers);
                await Task.WhenAny(restart, Task.Delay(200));
            }
        }
    }

    private async Task StartAsync(int instance, bool isNext)
    {
        string[] arguments =
        [
            $"--Silo:SiloPort={_ports[instance][0]}", $"--Silo:GatewayPort={_ports[instance][1]}", $"--urls={AddressOf(instance, "")}",
            $"--ConnectionStrings:grid={string.Join(',', _ports.Select(static ports => $"127.0.0.1:{ports[0]}"))}",
            "--Grid:Profile=Production", "--Grid:DataDirectory=data", "--Grid:ShardCount=3", "--Security:AllowInsecure=true",
            $"--{EmbeddedHost.LongTimeout}", "--Silo:StartWaitSeconds=120", "--Logging:LogLevel:Default=Warning",
        ];
        string project = isNext ? "Grid.Checkout.Next" : "Grid.Checkout";
        string build = AppContext.BaseDirectory.Replace("Grid.Cluster.Tests", $"samples/{project}", StringComparison.Ordinal);
        string program = Path.Combine(build, OperatingSystem.IsWindows() ? $"{project}.exe" : project);
        _processes[instance] = ChildProcess.Start(program, arguments, _folder.Sub($"{instance}"), Runtime);
        _isNext[instance] = isNext;
        await Until.AnswersAsync("the instance is ready", () => IsReadyAsync(instance), () => LogOf(instance));
        await PostAsync(instance, "open");
    }

    private async Task<bool> IsReadyAsync(int instance)
    {
        Assert.False(_processes[instance]!.HasExited, LogOf(instance));
        try
        {
            return await _http.GetStringAsync(AddressOf(instance, "ready")) == "Healthy";
        }
        catch (HttpRequestException)
        {
            return false;
        }
    }

    private async Task<int> VisitAsync(int instance, int customer)
    {
        int items = int.Parse(await PostAsync(instance, $"visits/{customer}"), CultureInfo.InvariantCulture);
        Interlocked.Add(ref _items, items);
        Interlocked.Increment(ref _visits);
        Interlocked.Add(ref _nextVisits, _isNext[instance] ? 1 : 0);
        return items;
    }

    private async Task<string> PostAsync(int instance, string path)
    {
        using HttpResponseMessage response = await _http.PostAsync(AddressOf(instance, path), content: null);
        if (!response.IsSuccessStatusCode)
        {
            await Until.TrueAsync("the error is logged", () => LogOf(instance).Contains("unhandled exception", StringComparison.Ordinal));
            Assert.Fail($"{path} failed: {LogOf(instance)}");
        }

        return await response.Content.ReadAsStringAsync();
    }

    private Uri AddressOf(int instance, string path) => new($"http://127.0.0.1:{_ports[instance][2]}/{path}");

    private string LogOf(int instance) => _processes[instance]!.Output + _processes[instance]!.Errors;
}
