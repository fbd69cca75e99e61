using System.Net.Http.Headers;
using System.Text;
using Grid.Cluster.Tests.Server;
using Grid.Server;
using Xunit;

namespace Grid.Cluster.Tests.Upgrades;

/// <summary>One silo of any release, which is used through that release's tool and HTTP port as a script would use it.</summary>
internal sealed class InterfaceSession(TemporaryDirectory home, GridProcesses silo) : IAsyncDisposable
{
    /// <summary>The admin token, and the password of every user.</summary>
    private const string Secret = "correct-horse-battery";

    private readonly HttpClient _http = new() { BaseAddress = new Uri($"http://127.0.0.1:{silo.HttpPort(0)}") };

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public static async Task<InterfaceSession> StartAsync(string binary)
    {
        TemporaryDirectory home = new();
        string[] settings = ["--Grid:ShardCount=2", "--Grid:Replicas=0", $"--Admin:Token={Secret}", "--Admin:DataAccess=Write"];
        return new InterfaceSession(home, await GridProcesses.StartAsync(home.Sub("grid"), 1, settings, UntilReadyAsync, binary));
    }

    /// <summary>Runs <c>GET PATH</c>, <c>POST PATH BODY</c> or a line of the shell. After <c>=</c>, the exact output counts.</summary>
    public Task<ObservedResult> RunAsync(string request) => request.Split(' ', 3) switch
    {
        ["GET", string path] => SendAsync(HttpMethod.Get, path, null),
        ["POST", string path, string body] => SendAsync(HttpMethod.Post, path, body),
        _ => RunCommandAsync(request.TrimStart('=', ' '), isExact: request.StartsWith('=')),
    };

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        await silo.DisposeAsync();
        home.Dispose();
    }

    private static Task UntilReadyAsync(GridProcesses silo) =>
        silo.UntilAsync("every shard has a primary", Until.Limit, static status => GridProcesses.IsWhole(status, copies: 1));

    private async Task<ObservedResult> SendAsync(HttpMethod method, string path, string? body)
    {
        using HttpRequestMessage request = new(method, path);
        request.Headers.Authorization = new AuthenticationHeaderValue("Bearer", Secret);
        request.Content = body is null ? null : new StringContent(body, Encoding.UTF8, "application/json");
        using HttpResponseMessage response = await _http.SendAsync(request, Token);
        return new ObservedResult((int)response.StatusCode, await response.Content.ReadAsStringAsync(Token), "", isExact: false);
    }

    private async Task<ObservedResult> RunCommandAsync(string line, bool isExact)
    {
        string[] command = [.. line.Split(' ').Skip(1).Take(2)];
        bool connects = GridCommand.Create().Parse(command).CommandResult.Command.Options.Any(static option => option.Name == "--gateway");
        string connection = connects ? $"--gateway 127.0.0.1:{silo.GatewayPort(0)} --timeout 60" : "";
        string script = $$"""grid() { "$0" "$@" {{connection}}; }; echo {{Secret}} | {{line}}""";
        Dictionary<string, string> variables = new(GridBinary.Runtime)
        {
            ["GRID__Security__User"] = "anna",
            ["GRID__Security__UserPassword"] = Secret,
        };
        await using ChildProcess shell = ChildProcess.Start("sh", ["-c", script, silo.Binary], home.Sub("scripts"), variables);
        return new ObservedResult(await shell.ExitAsync(Until.Limit), shell.Output, shell.Errors, isExact);
    }
}
