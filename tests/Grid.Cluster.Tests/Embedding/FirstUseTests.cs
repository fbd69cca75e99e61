using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Grid.Client;
using Grid.Client.Pipelines;
using Grid.Silo;
using Grid.Silo.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Xunit;

namespace Grid.Cluster.Tests.Embedding;

/// <summary>Tests the calls that an application makes before its host has started the silo.</summary>
public sealed class FirstUseTests
{
    /// <summary>Such a call can succeed only because it waits for the startup.</summary>
    private static readonly CallOptions ShortTimeout = new() { Timeout = TimeSpan.FromMilliseconds(1) };

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_service_that_precedes_the_silo_can_await_a_call()
    {
        using IHost host = Build(static builder => builder.Services.AddHostedService<Seeder>());
        await host.StartAsync(Token);
        Assert.Equal("tea", (await CartsOf(host.Services).GetAsync("a", cancellationToken: Token)).Value);
        await host.StopAsync(Token);
    }

    [Fact]
    public async Task In_the_host_mode_an_earlier_call_fails_and_names_the_setting()
    {
        using IHost host = Build(static _ => { }, "Silo:StartMode=Host", "Silo:StartWaitSeconds=1");
        await AssertFailsAsync(host, "Silo:StartMode is Host");
        Assert.False(host.Services.GetRequiredService<GridHealth>().IsStarted);
    }

    [Fact]
    public void In_the_host_mode_a_call_can_outlast_a_migration()
    {
        LocalSiloStart calls = new(static () => Task.CompletedTask, TimeSpan.FromSeconds(30)) { Mode = SiloStartMode.Host };
        Assert.Equal(35_000, calls.BeginCall(5000));
    }

    [Fact]
    public async Task An_early_call_of_an_optional_grid_waits_only_for_the_timeout()
    {
        using Socket missing = EmbeddedHost.BindRefused();
        using IHost host = Build(
            static builder => builder.Services.Configure<GridClientOptions>(static client =>
            {
                client.Optional = true;
                client.Timeout = TimeSpan.FromSeconds(1);
            }),
            $"ConnectionStrings:grid={missing.LocalEndPoint}");
        await AssertFailsAsync(host, "not ready within 1 s");
    }

    [Fact]
    public async Task A_silo_that_a_call_started_too_early_fails_the_host_and_names_the_remedy()
    {
        ConcurrentQueue<string> log = new();
        using IHost host = Build(builder =>
        {
            builder.Logging.AddProvider(new LineLog(log));
            builder.UseOrleans(static silo => silo.AddStartupTask(
                static (_, _) => throw new InvalidOperationException("No such table."), ServiceLifecycleStage.RuntimeInitialize));
        });

        await AssertFailsAsync(host, "No such table.");

        Assert.Contains(log, static line => line.Contains("set Silo:StartMode to Host", StringComparison.Ordinal));
        Assert.Contains("No such table.", (await Assert.ThrowsAnyAsync<Exception>(() => host.StartAsync(Token))).Message);
    }

    [Fact]
    public async Task A_health_check_does_not_start_the_silo()
    {
        using IHost host = Build(static builder => builder.Services.AddHealthChecks().AddGridClient());
        HealthReport report = await host.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync(Token);
        Assert.Contains("has not started yet", Assert.Single(report.Entries).Value.Description);
    }

    [Fact]
    public async Task A_startup_task_waits_for_the_other_instances_and_an_early_message_reaches_them()
    {
        TaskCompletionSource isWaiting = new(TaskCreationOptions.RunContinuationsAsynchronously);
        using IHost first = Build(builder => builder.UseOrleans(silo => silo.AddStartupTask(SeedAsync)), "Grid:BootstrapSilos=2");
        await using ITopicSubscription<string> news = await NewsOf(first).SubscribeAsync(Token);
        Task started = first.StartAsync(Token);
        await Until.OverAsync("the startup task has made its call", isWaiting.Task);

        string seed = $"ConnectionStrings:grid=127.0.0.1:{EmbeddedHost.EndpointsOf(first).SiloPort}";
        using IHost second = Build(static _ => { }, "Grid:BootstrapSilos=2", seed);
        Assert.Equal((int[])[1, 1], await Task.WhenAll(PublishAsync("one"), PublishAsync("two")));
        await Task.WhenAll(started, second.StartAsync(Token));

        Assert.Equal(["one", "two"], await news.Take(2).Select(static message => message.Value).ToArrayAsync(Token));
        Assert.Equal("tea", (await CartsOf(second.Services).GetAsync("a", cancellationToken: Token)).Value);
        await Task.WhenAll(first.StopAsync(Token), second.StopAsync(Token));

        Task<int> PublishAsync(string message) => NewsOf(second).PublishAsync(message, Token).AsTask();

        Task SeedAsync(IServiceProvider services, CancellationToken cancellation)
        {
            Task write = WriteAsync(services);
            isWaiting.SetResult();
            return write;
        }
    }

    [Fact]
    public async Task A_task_of_an_early_stage_uses_the_running_cluster()
    {
        using IHost first = await EmbeddedHost.StartSiloAsync("Grid:ShardCount=2");
        using IHost second = Build(
            static builder => builder.UseOrleans(static silo =>
                silo.AddStartupTask(static (services, _) => WriteAsync(services), ServiceLifecycleStage.ApplicationServices)),
            $"ConnectionStrings:grid=127.0.0.1:{EmbeddedHost.EndpointsOf(first).SiloPort}");
        await Until.OverAsync("the second instance starts", second.StartAsync(Token));
        Assert.Equal("tea", (await CartsOf(first.Services).GetAsync("a", cancellationToken: Token)).Value);
        await Task.WhenAll(first.StopAsync(Token), second.StopAsync(Token));
    }

    [Fact]
    public async Task A_copy_of_the_container_does_not_start_a_second_silo()
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration["Silo:SiloPort"] = builder.Configuration["Silo:GatewayPort"] = "0";
        builder.AddGrid().Services.UseTestCaches();
        await using ServiceProvider copy = builder.Services.BuildServiceProvider();
        Exception failure = await Assert.ThrowsAsync<GridUnavailableException>(() => WriteAsync(copy));
        Assert.Contains("BuildServiceProvider()", failure.Message);
        Assert.False(copy.GetRequiredService<GridHealth>().IsStarted);
    }

    [Fact]
    public async Task A_host_that_never_started_stops_the_silo_that_a_call_started()
    {
        ConcurrentQueue<string> log = new();
        using IHost host = Build(builder => builder.Logging.AddProvider(new LineLog(log)));
        await WriteAsync(host.Services);
        Assert.DoesNotContain(log, static line => line.Contains("Failed to address message"));
        Task terminated = host.Services.GetRequiredService<global::Orleans.Runtime.Silo>().SiloTerminated;
        Assert.False(terminated.IsCompleted);
        await host.StopAsync(Token);
        await Until.OverAsync("the silo stops", terminated);
    }

    [Fact]
    public async Task The_calls_and_the_host_fail_with_the_reason_why_the_silo_did_not_start()
    {
        using TcpListener other = new(IPAddress.Loopback, 0);
        other.Start();
        using IHost host = Build(static _ => { }, $"Silo:GatewayPort={((IPEndPoint)other.LocalEndpoint).Port}", "Silo:StartWaitSeconds=1");

        // The first call can reach the startup limit while the silo still waits for the port.
        await Until.AnswersAsync("a call reports the port", async () =>
            (await Assert.ThrowsAsync<GridUnavailableException>(() => WriteAsync(host.Services))).Message.Contains("is in use", StringComparison.Ordinal));
        await AssertFailsAsync(host, "is in use");
        Assert.Contains("is in use", (await Assert.ThrowsAsync<GridException>(() => host.StartAsync(Token))).Message);
    }

    [Fact]
    public async Task A_call_fails_at_the_startup_limit_if_the_cluster_is_missing()
    {
        using Socket missing = EmbeddedHost.BindRefused();
        using IHost host = Build(static _ => { }, $"ConnectionStrings:grid={missing.LocalEndPoint}", "Silo:StartWaitSeconds=1");
        await AssertFailsAsync(host, "raise Silo:StartWaitSeconds");
    }

    [Fact]
    public async Task A_design_time_tool_does_not_start_the_silo()
    {
        using IHost host = Build(static _ => { });
        host.Services.GetRequiredService<FirstUse>().IsDesignTime = static () => true;
        await AssertFailsAsync(host, "design-time tool");
        Assert.False(host.Services.GetRequiredService<GridHealth>().IsStarted);
    }

    private static async Task AssertFailsAsync(IHost host, string reason)
    {
        Exception failure = await Assert.ThrowsAsync<GridUnavailableException>(() => WriteAsync(host.Services).WaitAsync(Until.Limit, Token));
        Assert.Contains(reason, failure.Message);
    }

    private static ITopic<string> NewsOf(IHost host) => EmbeddedHost.GridOf(host).GetTopic<string>("news");

    private static IKeyspace<string, string> CartsOf(IServiceProvider services) =>
        services.GetRequiredService<IGrid>().GetKeyspace<string, string>("carts");

    private static Task<SetResult> WriteAsync(IServiceProvider services) =>
        CartsOf(services).SetAsync("a", "tea", options: ShortTimeout).AsTask();

    private static IHost Build(Action<HostApplicationBuilder> before, params string[] settings) => EmbeddedHost.Build(
        before + (static builder => builder.AddGrid()),
        ["Silo:SiloPort=0", "Silo:GatewayPort=0", "Silo:StartWaitSeconds=600", "Grid:ShardCount=2", EmbeddedHost.LongTimeout, .. settings]);

    private sealed class Seeder(IServiceProvider services) : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken) => WriteAsync(services);

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
