using System.Globalization;
using System.Net;
using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Embedding;

/// <summary>A process of <c>tests/samples/Grid.Carts</c>, with or without Grid, to which a browser keeps a stream open.</summary>
internal sealed class CartsInstance : IAsyncDisposable
{
    /// <summary>The processes live only for seconds, so tiered recompilation is not worthwhile.</summary>
    private static readonly Dictionary<string, string> Runtime = new(GridBinary.Runtime)
    {
        ["DOTNET_TC_CallCounting"] = "0",
        ["DOTNET_gcServer"] = "0",
    };

    private HttpResponseMessage? _stream;

    public CartsInstance(bool hasGrid, int redisPort, string folder)
    {
        int[] ports = Ports.Free(3);
        string[] arguments =
        [
            $"--urls=http://127.0.0.1:{ports[0]}",
            $"--Orleans:Endpoints:SiloPort={ports[1]}", $"--Orleans:Endpoints:GatewayPort={ports[2]}",
            "--Orleans:Endpoints:AdvertisedIPAddress=127.0.0.1", "--environment=Development", "--shutdownTimeoutSeconds=300",
            $"--ConnectionStrings:redis=127.0.0.1:{redisPort},connectTimeout=60000,asyncTimeout=60000",
            "--Grid:Profile=Cache", "--Grid:DrainMs=90000", $"--{EmbeddedHost.LongTimeout}",
            "--Logging:LogLevel:Default=Warning", "--Logging:LogLevel:Grid=Information", "--Logging:LogLevel:Microsoft.Extensions=None",
        ];
        string ownProject = typeof(CartsInstance).Assembly.GetName().Name!;
        string project = hasGrid ? "samples/Grid.Carts" : "samples/Grid.Carts.Plain";
        string build = AppContext.BaseDirectory.Replace(ownProject, project, StringComparison.Ordinal);
        HasGrid = hasGrid;
        Process = ChildProcess.Start(Path.Combine(build, hasGrid ? "carts" : "carts-plain"), arguments, folder, Runtime);
        Http = new HttpClient(new SocketsHttpHandler { MaxResponseDrainSize = 0, ResponseDrainTimeout = TimeSpan.Zero })
        {
            BaseAddress = new Uri($"http://127.0.0.1:{ports[0]}"),
            Timeout = Until.Limit,
        };
    }

    public bool HasGrid { get; }

    public ChildProcess Process { get; }

    public HttpClient Http { get; }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    /// <summary>Waits for the readiness probe, and opens the stream.</summary>
    public async Task WaitUntilReadyAsync()
    {
        await Until.AnswersAsync("the instance is ready", async () =>
        {
            Assert.False(Process.HasExited, "The instance has exited.");
            return await TrySendAsync(HttpMethod.Get, "ready") is not null;
        });
        _stream = await Http.GetAsync(new Uri("events", UriKind.Relative), HttpCompletionOption.ResponseHeadersRead, Token);
    }

    /// <summary>Returns the body of a successful response, or null.</summary>
    public async Task<string?> TrySendAsync(HttpMethod method, string path)
    {
        try
        {
            using HttpRequestMessage request = new(method, path);
            using HttpResponseMessage response = await Http.SendAsync(request, Token);
            return response.IsSuccessStatusCode ? await response.Content.ReadAsStringAsync(Token) : null;
        }
        catch (HttpRequestException)
        {
            return null;
        }
    }

    /// <summary>Writes a cart, and returns its version, or null if the write was not acknowledged.</summary>
    public async Task<ulong?> TryWriteAsync(int cart) =>
        await TrySendAsync(HttpMethod.Put, $"carts/{cart}/product-{cart}") is { } version
            ? ulong.Parse(version, CultureInfo.InvariantCulture)
            : null;

    /// <summary>Returns a cart's product, or null if there is no such cart. Repeats a read that times out on a busy machine.</summary>
    public async Task<string?> ReadAsync(int cart)
    {
        string? product = null;
        await Until.AnswersAsync($"cart {cart} can be read", async () =>
        {
            using HttpResponseMessage response = await Http.GetAsync(new Uri($"carts/{cart}", UriKind.Relative), Token);
            product = response.IsSuccessStatusCode ? await response.Content.ReadAsStringAsync(Token) : null;
            return response.StatusCode is HttpStatusCode.OK or HttpStatusCode.NotFound;
        });
        return product;
    }

    /// <summary>Closes the stream, and waits for an orderly exit.</summary>
    public async Task ExitAsync()
    {
        _stream?.Dispose();
        Assert.Equal(0, await Process.ExitAsync(Until.Limit));
    }

    public ValueTask DisposeAsync()
    {
        _stream?.Dispose();
        Http.Dispose();
        return Process.DisposeAsync();
    }
}
