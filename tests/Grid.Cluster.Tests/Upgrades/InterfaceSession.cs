using System.Net.Http.Headers;
using System.Text;
using Grid.Client;
using Grid.Cluster.Tests.Server;
using Grid.Tests.Server;
using Grid.WorkQueues;
using Microsoft.Extensions.Logging.Abstractions;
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
    /// <remarks>
    /// <c>READING KEYSPACE/KEY LINE</c> runs the line while a client reads the key. <c>WORKING QUEUE LINE</c> runs it while a worker runs a
    /// job, whose ID replaces <c>$job</c>.
    /// </remarks>
    public Task<ObservedResult> RunAsync(string request) => request.Split(' ', 3) switch
    {
        ["GET", string path] => SendAsync(HttpMethod.Get, path, null),
        ["POST", string path, string body] => SendAsync(HttpMethod.Post, path, body),
        ["READING", string entry, string line] => RunWhileReadingAsync(entry.Split('/')[0], entry.Split('/')[1], line),
        ["WORKING", string queue, string line] => RunWhileWorkingAsync(queue, line),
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

    private async Task<ObservedResult> RunWhileReadingAsync(string keyspace, string key, string line)
    {
        IKeyspace<string, string> entries = silo.Grid.GetKeyspace<string, string>(keyspace);
        SortedSet<string> values = new(StringComparer.Ordinal);
        bool wasRefused = false;
        await ReadAsync();
        Task<ObservedResult> command = RunCommandAsync(line, isExact: false);
        while (!command.IsCompleted)
            await ReadAsync();
        await ReadAsync();

        // A script cannot depend on a refusal, so only its absence is recorded.
        ObservedResult result = (await command).With($"reads {string.Join(", ", values)}");
        return wasRefused ? result : result.With("no read fails");

        async Task ReadAsync()
        {
            try
            {
                values.Add((await entries.GetEntryAsync(key, default, Token)).Value ?? "nothing");
            }
            catch (GridCommandException refusal) when (refusal.Code == "LOADING")
            {
                wasRefused = true;
            }
        }
    }

    private async Task<ObservedResult> RunWhileWorkingAsync(string name, string line)
    {
        WorkQueue<string> queue = silo.Grid.GetWorkQueue<string>(name);
        Guid job = await queue.EnqueueAsync("payload", TimeSpan.Zero, Token);
        TaskCompletionSource<CancellationToken> started = new(TaskCreationOptions.RunContinuationsAsynchronously);
        TaskCompletionSource finish = new(TaskCreationOptions.RunContinuationsAsynchronously);
        using CancellationTokenSource stopping = new();
        Task worker = queue.RunWorkerAsync(HandleAsync, null, NullLogger.Instance, stopping.Token);
        try
        {
            CancellationToken handler = await started.Task.WaitAsync(Until.Limit, Token);
            ObservedResult result = await RunCommandAsync(line.Replace("$job", $"{job}", StringComparison.Ordinal), isExact: false);
            if ((await queue.GetStatusAsync(Token)).Running > 0)
                return result.With("the job continues");
            await Until.TrueAsync("the handler is canceled", () => handler.IsCancellationRequested);
            return result.With("the handler is canceled");
        }
        finally
        {
            finish.SetResult();
            await stopping.CancelAsync();
            await Until.HasOutcomeAsync("the worker", worker);
        }

        Task HandleAsync(Job<string> running, CancellationToken canceled)
        {
            started.TrySetResult(canceled);
            return finish.Task.WaitAsync(canceled);
        }
    }

    private async Task<ObservedResult> RunCommandAsync(string line, bool isExact)
    {
        string[] command = [.. line.Split(' ').Skip(1).Take(2)];
        bool connects = CommandTree.Create().Parse(command).CommandResult.Command.Options.Any(static option => option.Name == "--gateway");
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
