using System.Collections.Concurrent;
using Grid.Client;
using Grid.Silo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Xunit;

namespace Grid.Cluster.Tests.Embedding;

/// <summary>Tests hosted services that start before the silo. Their calls never time out.</summary>
public sealed class EarlyServiceTests
{
    private readonly ConcurrentQueue<string> _log = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_background_call_warns_and_waits_for_a_slow_service_and_the_silo()
    {
        TaskCompletionSource slowServiceRuns = new();
        Task? write = null;
        using IHost host = Build(
            grid =>
            {
                write = slowServiceRuns.Task.ContinueWith(_ => WriteAsync(grid), TaskScheduler.Default).Unwrap();
                return Task.CompletedTask;
            },
            _ =>
            {
                slowServiceRuns.SetResult();
                return Until.TrueAsync("the call warns", () => _log.Any(static line => line.Contains("waiting for the silo")));
            });
        await host.StartAsync(Token);
        await write!.WaitAsync(Until.Limit, Token);
        await host.StopAsync(Token);
    }

    private static Task<SetResult> WriteAsync(IGrid grid) =>
        grid.GetKeyspace<string, string>("carts").SetAsync("a", "b", options: new CallOptions { Timeout = TimeSpan.FromDays(1) }).AsTask();

    private IHost Build(params Func<IGrid, Task>[] services) => EmbeddedHost.Build(
        builder =>
        {
            foreach (Func<IGrid, Task> start in services)
                builder.Services.AddSingleton<IHostedService>(provider => new Service(provider.GetRequiredService<IGrid>(), start));
            builder.Logging.AddProvider(new LineLog(_log));
            builder.AddGrid();
        },
        "Silo:SiloPort=0", "Silo:GatewayPort=0", "Grid:ShardCount=2");

    private sealed class Service(IGrid grid, Func<IGrid, Task> start) : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken) => start(grid);

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
