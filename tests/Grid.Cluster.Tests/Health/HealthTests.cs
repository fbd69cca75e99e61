using System.Net;
using System.Reflection;
using Grid.Client;
using Grid.Cluster.Tests.Server;
using Grid.Node.Copies;
using Grid.Server.Health;
using Grid.Silo;
using Grid.Silo.Contracts;
using Grid.Silo.Hosting;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Services;
using Grid.Testing;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Xunit;

namespace Grid.Cluster.Tests.Health;

/// <summary>Tests the grid's health check and probes for a silo that is embedded in an application.</summary>
public sealed class HealthTests
{
    [Fact]
    public async Task Health_checks_and_probes_report_a_draining_or_hung_silo()
    {
        AdjustedTime time = new(TimeProvider.System);
        Muting calls = new();
        int[] ports = Ports.Free(3);
        using IHost silo = Build(ports, time, calls);
        HealthCheckService checks = silo.Services.GetRequiredService<HealthCheckService>();
        GridHealth health = silo.Services.GetRequiredService<GridHealth>();
        Assert.Contains("has not joined", Assert.Single(health.Obstacles()));
        await silo.StartAsync(TestContext.Current.CancellationToken);
        await using WebApplication probes = await ProbesAsync(ports[2], health);
        using HttpClient http = new() { BaseAddress = new Uri($"http://127.0.0.1:{ports[2]}/") };

        // On a busy machine, a shard may be briefly unavailable, which also makes the silo not ready.
        await Until.AnswersAsync("the silo is ready, by all that tells of it", async () => (await CheckAsync(checks)).Status == HealthStatus.Healthy
            && (HttpStatusCode.OK, HttpStatusCode.OK, HttpStatusCode.OK) == (await ProbeAsync(http, HealthPages.Live), await ProbeAsync(http, HealthPages.Ready), await ProbeAsync(http, HealthPages.Startup)));

        // A silo that is not ready reports the failure status that the application configured, with the reasons.
        silo.Services.GetRequiredService<SiloRole>().DrainsByHand = true;
        HealthReportEntry draining = await CheckAsync(checks);
        Assert.Equal(HealthStatus.Degraded, draining.Status);
        Assert.Contains(Assert.IsType<IReadOnlyList<string>>(draining.Data["obstacles"], exactMatch: false), static problem => problem.Contains("the silo is draining", StringComparison.Ordinal));
        Assert.Equal((HttpStatusCode.OK, HttpStatusCode.ServiceUnavailable), (await ProbeAsync(http, HealthPages.Live), await ProbeAsync(http, HealthPages.Ready)));
        silo.Services.GetRequiredService<SiloRole>().DrainsByHand = false;
        await Until.AnswersAsync("the silo is ready again", async () => (await CheckAsync(checks)).Status == HealthStatus.Healthy);

        // When the silo's calls to itself get no reply, it reports that after a delay, not immediately.
        Task silent = calls.Mute();
        await Until.OverAsync("the silo asks itself in vain", silent);
        Assert.Equal(HttpStatusCode.OK, await ProbeAsync(http, HealthPages.Live));
        time.Skip(SiloLiveness.StallMax);
        HealthReportEntry hung = await CheckAsync(checks);
        Assert.Equal(HealthStatus.Unhealthy, hung.Status);
        Assert.Contains("has not responded to its own liveness check", hung.Description);
        Assert.Equal(HttpStatusCode.ServiceUnavailable, await ProbeAsync(http, HealthPages.Live));

        // A restart would now lose the only copy of an entry.
        await silo.Services.GetRequiredService<IGrid>().GetKeyspace<string, string>("carts")
            .SetAsync("a", "tea", options: new() { Timeout = Until.Limit }, cancellationToken: TestContext.Current.CancellationToken);
        Assert.Equal(HttpStatusCode.OK, await ProbeAsync(http, HealthPages.Live));
        Assert.Equal(HttpStatusCode.ServiceUnavailable, await ProbeAsync(http, HealthPages.Ready));
        calls.Unmute();
        await Until.AnswersAsync("it responds again", async () => await ProbeAsync(http, HealthPages.Ready) == HttpStatusCode.OK);
        await silo.StopAsync(TestContext.Current.CancellationToken);
        Assert.Contains("is about to stop", health.Obstacles()[0]);
        Assert.Null(health.Hang());
    }

    private static IHost Build(int[] ports, AdjustedTime time, Muting calls)
    {
        HostApplicationBuilder builder = Host.CreateApplicationBuilder();
        builder.Logging.ClearProviders();
        IPEndPoint first = new(IPAddress.Loopback, ports[0]);
        builder.UseOrleans(silo =>
        {
            silo.UseLocalhostClustering(ports[0], ports[1], first);
            silo.AddGridDevelopmentStorage(first);
            silo.AddGrid(options =>
            {
                options.ShardCount = 2;
                options.Replicas = 0;
                options.DrainMs = 0;
            });
            silo.Services.AddSingleton(sp => new SiloLiveness(
                calls.Around(sp.GetRequiredService<IGridSiloServiceClient>()),
                sp.GetRequiredService<CopyHost>(),
                time,
                sp.GetRequiredService<ILogger<SiloLiveness>>()));
        });
        builder.Services.AddHealthChecks().AddGrid(notReady: HealthStatus.Degraded);
        return builder.Build();
    }

    private static async Task<WebApplication> ProbesAsync(int port, GridHealth health)
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.ListenLocalhost(port));
        WebApplication probes = builder.Build();
        HealthPages.Use(probes, health);
        await probes.StartAsync(TestContext.Current.CancellationToken);
        return probes;
    }

    private static async Task<HealthReportEntry> CheckAsync(HealthCheckService checks) =>
        (await checks.CheckHealthAsync(TestContext.Current.CancellationToken)).Entries["grid"];

    private static async Task<HttpStatusCode> ProbeAsync(HttpClient http, string path)
    {
        using HttpResponseMessage answer = await http.GetAsync(new Uri(path, UriKind.Relative), TestContext.Current.CancellationToken);
        return answer.StatusCode;
    }

    /// <summary>Intercepts the silo's calls to itself and leaves them unanswered while muted.</summary>
    private sealed class Muting
    {
        private readonly Lock _lock = new();
        private TaskCompletionSource? _ended;
        private TaskCompletionSource? _asked;

        /// <returns>A task that completes when a call goes unanswered.</returns>
        public Task Mute()
        {
            lock (_lock)
            {
                _ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
                _asked = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
                return _asked.Task;
            }
        }

        public void Unmute()
        {
            lock (_lock)
            {
                _ended?.TrySetResult();
                _ended = null;
            }
        }

        public IGridSiloServiceClient Around(IGridSiloServiceClient silos) => Proxy<IGridSiloServiceClient>.Of(silos, (method, call) => method.Name == "At" ? Around((IGridSiloService)call()!) : call());

        private IGridSiloService Around(IGridSiloService silo) => Proxy<IGridSiloService>.Of(silo, (_, call) =>
        {
            TaskCompletionSource? ended;
            lock (_lock)
            {
                ended = _ended;
                if (ended is not null)
                    _asked?.TrySetResult();
            }

            return ended is null ? call() : new ValueTask<SiloFacts>(AfterAsync(ended.Task, call));
        });

        private static async Task<SiloFacts> AfterAsync(Task ended, Func<object?> call)
        {
            await ended;
            return await (ValueTask<SiloFacts>)call()!;
        }
    }

    /// <summary>A proxy that forwards the calls of an interface.</summary>
#pragma warning disable CA1852 // Subtypes are generated at run time.
    internal class Proxy<T> : DispatchProxy
        where T : class
#pragma warning restore CA1852
    {
        private T? _inner;
        private Func<MethodInfo, Func<object?>, object?>? _around;

        public static T Of(T inner, Func<MethodInfo, Func<object?>, object?> around)
        {
            T made = Create<T, Proxy<T>>();
            Proxy<T> proxy = (Proxy<T>)(object)made;
            (proxy._inner, proxy._around) = (inner, around);
            return made;
        }

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) => _around!(targetMethod!, () => targetMethod!.Invoke(_inner, args));
    }
}
