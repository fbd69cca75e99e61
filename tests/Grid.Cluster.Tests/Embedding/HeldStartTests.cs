using System.Collections.Concurrent;
using Grid.Caching;
using Grid.Client;
using Grid.Client.Pipelines;
using Grid.Silo;
using Grid.Silo.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Xunit;

namespace Grid.Cluster.Tests.Embedding;

/// <summary>Tests when a call starts the silo while the host is still starting earlier services.</summary>
public sealed class HeldStartTests
{
    private const int DayMs = 86_400_000;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task The_silo_starts_after_the_earlier_services_or_at_the_shortest_timeout(bool isReleased)
    {
        ConcurrentQueue<string> log = new();
        TaskCompletionSource started = new(TaskCreationOptions.RunContinuationsAsynchronously);
        using LoggerFactory logs = new([new LineLog(log)]);
        ILogger<LocalSiloStart> logger = logs.CreateLogger<LocalSiloStart>();
        LocalSiloStart calls = new(() => Task.FromResult(started.TrySetResult()), TimeSpan.FromDays(1), logger);
        calls.Hold();

        Assert.Equal(2 * DayMs, calls.BeginCall(DayMs));
        await Until.TrueAsync("the call warns", () => !log.IsEmpty);
        Assert.False(started.Task.IsCompleted);
        if (isReleased)
            calls.Release();
        else
            calls.BeginCall(1);

        await Until.OverAsync("the silo starts", started.Task);
        Assert.InRange(calls.BeginCall(1), DayMs / 2, DayMs);
    }

    [Fact]
    public async Task A_call_that_blocks_one_of_several_services_succeeds()
    {
        using IHost host = Build(seeders: 2);
        await Until.OverAsync("the host starts", host.StartAsync(Token));
        Assert.Equal("tea", (await CartsOf(EmbeddedHost.GridOf(host)).GetAsync("a", cancellationToken: Token)).Value);
        await host.StopAsync(Token);
    }

    [Theory]
    [InlineData(1, false)]
    [InlineData(2, true)]
    public void Only_several_services_of_the_application_hold_the_start(int seeders, bool isHeld)
    {
        using IHost host = Build(seeders);
        Assert.Equal(isHeld, host.Services.GetServices<IHostedService>().First() is EarlierServices);
    }

    private static IKeyspace<string, string> CartsOf(IGrid grid) => grid.GetKeyspace<string, string>("carts");

    private static IHost Build(int seeders) => EmbeddedHost.Build(
        builder =>
        {
            builder.Services.AddGridDistributedCache();
            builder.Services.AddHealthChecks();
            for (int i = 0; i < seeders; i++)
                builder.Services.AddSingleton<IHostedService, Seeder>();
            builder.AddGrid();
        },
        "Silo:SiloPort=0", "Silo:GatewayPort=0", "Silo:StartWaitSeconds=600", "Grid:ShardCount=2", EmbeddedHost.LongTimeout);

    private sealed class Seeder(IGrid grid) : IHostedService
    {
        private static readonly CallOptions ShortTimeout = new() { Timeout = TimeSpan.FromMilliseconds(1) };

        public Task StartAsync(CancellationToken cancellationToken) =>
            CartsOf(grid).SetAsync("a", "tea", options: ShortTimeout, cancellationToken: cancellationToken).AsTask();

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
