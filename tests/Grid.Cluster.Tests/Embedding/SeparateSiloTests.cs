using System.Collections.Concurrent;
using Autofac.Extensions.DependencyInjection;
using Castle.Windsor;
using Castle.Windsor.MsDependencyInjection;
using Grid.Caching;
using Grid.Client;
using Grid.Cluster.Tests.Server;
using Grid.Silo;
using Grid.Testing;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Cluster.Tests.Embedding;

/// <summary>Tests silos that have a service container of their own.</summary>
public sealed class SeparateSiloTests
{
    private static readonly GridProcedureReference<int, int> Price = new("price", static _ => ["order"]);

    private readonly ConcurrentQueue<string> _log = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Applications_with_any_container_boot_on_the_cache_and_keep_it_through_a_restart_and_a_crash()
    {
        using TemporaryDirectory folder = new();
        int[] ports = Ports.Free(3);
        Action<HostApplicationBuilder>[] containers = [UseWindsor, UseAutofac, UseValidation];
        IHost[] hosts = await Task.WhenAll(Enumerable.Range(0, 3).Select(BootAsync));
        try
        {
            await hosts[0].StopAsync(Token);
            DisposeWindsor(hosts[0]);
            hosts[0] = await BootAsync(0);
            foreach (IHost host in hosts)
                await WaitUntilHealthyAsync(host);

            await Record.ExceptionAsync(() => hosts[1].StopAsync(new CancellationToken(canceled: true)));
            hosts[1].Dispose();
            for (int i = 0; i < hosts.Length; i++)
                Assert.Equal("booted", await CacheOf(hosts[0]).GetStringAsync($"instance {i}", Token));
            await Task.WhenAll(hosts[0].StopAsync(Token), hosts[2].StopAsync(Token));
            DisposeWindsor(hosts[0]);
        }
        finally
        {
            Array.ForEach(hosts, static host => host.Dispose());
        }

        async Task<IHost> BootAsync(int number)
        {
            IHost host = Build(
                containers[number],
                $"ConnectionStrings:grid={string.Join(',', ports.Select(static port => $"127.0.0.1:{port}"))}",
                $"Silo:SiloPort={ports[number]}", $"Grid:DataDirectory={folder.Sub($"{number}")}",
                "Grid:Profile=Production", "Security:AllowInsecure=true", "Grid:DrainMs=1000");
            await CacheOf(host).SetStringAsync($"instance {number}", "booted");
            await host.StartAsync(Token);
            return host;
        }
    }

    [Fact]
    public async Task The_application_supplies_options_procedures_stores_and_the_log_and_sees_nothing_of_the_runtime()
    {
        using IHost host = Build(static builder =>
        {
            UseWindsor(builder);
            builder.AddSeparateGridSilo(static grid => grid.ShardCount = 3);
            builder.Services.AddSingleton(new Rate(7)).AddGridProcedure<PriceProcedure>();
            builder.Services.AddGridBackingStore<int, int, PriceStore>("prices", static store => store.Mode = BackingStoreMode.ReadOnly);
        });
        await host.StartAsync(Token);
        IGrid grid = EmbeddedHost.GridOf(host);

        Assert.Equal(14, await grid.GetKeyspace("orders").CallAsync(Price, 2, cancellationToken: Token));
        Assert.Equal(21, (await grid.GetKeyspace<int, int>("prices").GetAsync(3, cancellationToken: Token)).Value);
        Assert.Equal(3, host.Services.GetRequiredService<GridSettings>().Current.ShardCount);
        Assert.Equal(120, host.Services.GetRequiredService<IOptions<HostOptions>>().Value.ShutdownTimeout.TotalSeconds);
        Assert.Null(host.Services.GetService<ILocalSiloDetails>());
        Assert.Contains(_log, static line => line.Contains("is ready"));
        Assert.DoesNotContain(_log, static line => line.Contains("Starting Orleans"));
        await host.StopAsync(Token);
        DisposeWindsor(host);
    }

    [Fact]
    public async Task A_store_that_the_silo_would_ignore_is_refused()
    {
        using IHost host = Build(static builder =>
            builder.AddSeparateGridSilo(configureSilo: static silo => silo.AddGridBackingStore<int, int, PriceStore>("prices")));
        Exception refusal = await Assert.ThrowsAsync<InvalidOperationException>(() => host.StartAsync(Token));
        Assert.Contains("not in configureSilo", refusal.Message);
    }

    [Fact]
    public async Task An_in_process_grid_replaces_the_silo()
    {
        using IHost host = Build(static builder => builder.Services.AddInProcessGrid(), "Grid:Profile=Production");
        await CacheOf(host).SetStringAsync("a", "tea", Token);
        await host.StartAsync(Token);
        await WaitUntilHealthyAsync(host);
        Assert.Equal(2, host.Services.GetRequiredService<GridSettings>().Current.ShardCount);
        await host.StopAsync(Token);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task An_application_with_another_grid_is_refused(bool isSilo)
    {
        using IHost host = Build(builder => _ = isSilo ? builder.AddGrid() : builder.AddSeparateGridClient());
        Exception refusal = await Assert.ThrowsAsync<InvalidOperationException>(() => host.StartAsync(Token));
        Assert.Contains("can't be combined", refusal.Message);
    }

    private static IDistributedCache CacheOf(IHost host) => host.Services.GetRequiredService<IDistributedCache>();

    private static Task WaitUntilHealthyAsync(IHost host) => Until.AnswersAsync("the instance is healthy", async () =>
        (await host.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync(Token)).Status == HealthStatus.Healthy);

    private static void UseWindsor(HostApplicationBuilder builder) => builder.ConfigureContainer(new WindsorServiceProviderFactory());

    /// <summary>Windsor's adapter doesn't dispose of its container with the host, so the silo's files would stay locked.</summary>
    private static void DisposeWindsor(IHost host) => host.Services.GetRequiredService<IWindsorContainer>().Dispose();

    private static void UseAutofac(HostApplicationBuilder builder) => builder.ConfigureContainer(new AutofacServiceProviderFactory());

    private static void UseValidation(HostApplicationBuilder builder) =>
        builder.ConfigureContainer(new DefaultServiceProviderFactory(new() { ValidateOnBuild = true, ValidateScopes = true }));

    private IHost Build(Action<HostApplicationBuilder> after, params string[] settings) => EmbeddedHost.Build(
        builder =>
        {
            builder.Logging.AddProvider(new LineLog(_log));
            builder.Services.AddGridDistributedCache().AddHealthChecks().AddGrid().AddGridLiveness();
            builder.AddSeparateGridSilo(configureSilo: static silo => silo.Services.UseTestCaches());
            after(builder);
        },
        ["Silo:SiloPort=0", "Silo:GatewayPort=0", "Silo:StartWaitSeconds=120", "Grid:ShardCount=2", EmbeddedHost.LongTimeout, .. settings]);

    public sealed record Rate(int Value);

    private sealed class PriceProcedure(Rate rate) : GridProcedure<int, int>(Price)
    {
        protected override ValueTask<int> RunAsync(ProcedureContext context, int argument) => new(argument * rate.Value);
    }

    public sealed class PriceStore(Rate rate) : IBackingStore<int, int>
    {
        public Task<IReadOnlyDictionary<int, int>> LoadAsync(IReadOnlyList<int> keys, CancellationToken cancellationToken) =>
            Task.FromResult<IReadOnlyDictionary<int, int>>(keys.ToDictionary(static key => key, key => key * rate.Value));
    }
}
