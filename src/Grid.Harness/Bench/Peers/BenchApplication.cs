using System.Net;
using System.Text.Json;
using Grid.Client;
using Grid.Harness.Processes;
using Grid.Server;
using Grid.Silo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Grid.Harness.Bench.Peers;

/// <summary>
/// A child process of <c>grid bench peers</c> that calls <see cref="IGrid"/>, with a silo of its own or as an external client. It runs
/// the workload on each line of its input, and responds with the result. Both are JSON.
/// </summary>
internal static class BenchApplication
{
    /// <summary>The hidden command that runs <see cref="RunEmbeddedAsync"/>.</summary>
    public const string EmbeddedCommand = "bench-embedded-application";

    /// <summary>The hidden command that runs <see cref="RunExternalAsync"/>.</summary>
    public const string ExternalCommand = "bench-external-application";

    /// <summary>Runs the application with a silo until standard input closes.</summary>
    public static async Task<int> RunEmbeddedAsync(string[] settings)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new() { ApplicationName = "grid", Args = settings });
        builder.AddGrid();
        builder.Services.Configure<GridClientOptions>(static client => client.Timeout = HarnessClient.BenchCallTimeout);

        // The process exits without stopping its host, because the whole cluster ends and no shard needs a handover.
        IHost host = builder.Build();
        await host.StartAsync();
        return await ServeAsync(host.Services.GetRequiredService<IGrid>());
    }

    /// <summary>Runs the application as a client until standard input closes.</summary>
    public static async Task<int> RunExternalAsync(string[] gateways)
    {
        await using HarnessClient client = await HarnessClient.ConnectToBenchAsync([.. gateways.Select(IPEndPoint.Parse)], new(), default);
        return await ServeAsync(client.Grid);
    }

    /// <summary>Waits for input and results on a thread of its own, so that the workload has the whole thread pool.</summary>
    private static async Task<int> ServeAsync(IGrid grid)
    {
        await Task.Factory.StartNew(
            () => AnsweringProcess.ServeAsync(Run), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default).Unwrap();
        return ExitCode.Done;

        string Run(string load) =>
            JsonSerializer.Serialize(new LoadBench(grid, JsonSerializer.Deserialize<LoadBenchOptions>(load)!).RunAsync().GetAwaiter().GetResult());
    }
}
