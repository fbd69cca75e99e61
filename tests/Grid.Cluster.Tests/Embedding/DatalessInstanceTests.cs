using System.Collections.Concurrent;
using Grid.Client;
using Grid.Client.Commands;
using Grid.Client.Contracts;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.BackingStores;
using Grid.Cluster.Tests.OrleansProviders;
using Grid.Cluster.Tests.Replication;
using Grid.Cluster.Tests.Server;
using Grid.Consensus;
using Grid.Node.Copies;
using Grid.OrleansProviders;
using Grid.Silo;
using Grid.Silo.Contracts;
using Grid.Silo.Membership;
using Grid.Silo.Metadata;
using Grid.WorkQueues;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.Embedding;

/// <summary>Tests applications that embed a silo with <see cref="GridOptions.HoldsData"/> set to false.</summary>
public sealed class DatalessInstanceTests
{
    private const string NoData = "Grid:HoldsData=false";

    private readonly TestDatabase _database = new();
    private readonly TaskCompletionSource<int> _job = new(TaskCreationOptions.RunContinuationsAsynchronously);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Backing_stores_jobs_and_placed_grains_work_without_a_local_copy()
    {
        using TemporaryDirectory home = new();
        using IHost data = await StartApplicationAsync(isWorker: false, $"Grid:DataDirectory={home.Sub("data")}");
        using IHost instance = await StartApplicationAsync(isWorker: true, NoData, SeedOf(data));
        await Until.TrueAsync("the instance is ready", () => ObstaclesOf(instance).Count == 0);

        _database.Rows["tea"] = "stored";
        IKeyspace<string, string> products = EmbeddedHost.GridOf(instance).GetKeyspace<string, string>("products");
        Assert.Equal("stored", (await products.GetAsync("tea", cancellationToken: Token)).Value);
        await products.SetAsync("coffee", "written", cancellationToken: Token);
        await Until.TrueAsync("the row is saved", () => _database.Rows.ContainsKey("coffee"));

        await instance.Services.GetRequiredService<WorkQueue<int>>().EnqueueAsync(7, cancellationToken: Token);
        Assert.Equal(7, await _job.Task.WaitAsync(Until.Limit, Token));

        IGrainFactory grains = instance.Services.GetRequiredService<IGrainFactory>();
        (int sum, SiloAddress silo) = await grains.GetGrain<IPlacedGrain>("account", typeof(OneStateGrain).FullName!).AddAsync();
        Assert.Equal((1, AddressOf(data)), (sum, silo.ToParsableString()));

        // Links and conversions must persist their writes, although this instance has no directory.
        Assert.True(instance.Services.GetRequiredService<IShardCaller>().HasDisks);

        // A primary of an earlier release may ask for a replica before it has the instance's report.
        await grains.GetGrain<IReplicaGrain>(SiloBoundKey.ForReplica(0, AddressOf(instance))).FollowAsync(epoch: 1, endedAttach: 0);
        Assert.Empty(instance.Services.GetRequiredService<CopyHost>().All);
        await instance.StopAsync(Token);
        await data.StopAsync(Token);
    }

    [Fact]
    public async Task Without_a_silo_with_data_the_calls_the_status_and_the_readiness_name_the_cause()
    {
        const string Cause = "no silo that holds data is running";
        ConcurrentQueue<string> log = new();
        using IHost data =
            EmbeddedHost.BuildSilo(log, "Silo:SiloPort=0", "Silo:GatewayPort=0", "Grid:ShardCount=8", EmbeddedHost.LongTimeout);
        await data.StartAsync(Token);
        using IHost instance = await EmbeddedHost.StartSiloAsync(NoData, SeedOf(data));
        await CartsOf(instance).SetAsync("a", "tea", cancellationToken: Token);

        await EmbeddedHost.StopAsync(data);

        Assert.Contains(log, static line => line.Contains("is lost with this silo", StringComparison.Ordinal));
        await Until.TrueAsync("the instance is not ready", () => ObstaclesOf(instance).Any(static obstacle => obstacle.Contains(Cause)));
        CallOptions brief = new() { Timeout = TimeSpan.FromSeconds(3) };
        GridException failure = await Assert.ThrowsAnyAsync<GridException>(() => CartsOf(instance).GetAsync("a", brief, Token).AsTask());
        Assert.Contains(Cause, failure.Message);
        ClusterStatus status = await instance.Services.GetRequiredService<IGrainFactory>().GetGrain<IGridOperatorGrain>(0).GetStatusAsync();
        Assert.Contains(status.Warnings, static warning => warning.Contains(Cause));
        await instance.StopAsync(Token);
    }

    [Fact]
    public async Task With_an_external_store_the_bootstrap_counts_only_silos_with_data()
    {
        bool holdsData = false;
        await using GridCluster cluster = await GridCluster.StartAsync(1, options =>
        {
            GridCluster.Small(shards: 4)(options);
            options.BootstrapSilos = 2;
            options.HoldsData = holdsData;
        });
        holdsData = true;
        ClusterBootstrap bootstrap = cluster.ServicesOf(await cluster.StartSiloAsync()).GetRequiredService<ClusterBootstrap>();
        Assert.Contains("waiting for 2 silos (Grid:BootstrapSilos), 1 so far", await bootstrap.WhyNotYetAsync());

        await cluster.StartSiloAsync();

        await cluster.UntilHealthyAsync(copies: 2);
        Assert.Empty(cluster.ServicesOf(cluster.Silos[0]).GetRequiredService<CopyHost>().All);
    }

    [Fact]
    [Trait(Suite.Name, Suite.Extended)]
    public async Task A_cache_heals_when_its_only_silo_with_data_returns()
    {
        string[] own = [$"Silo:SiloPort={Ports.Free(1)[0]}", "Grid:Profile=Cache"];
        IHost first = await EmbeddedHost.StartSiloAsync(own);
        using IHost instance = await EmbeddedHost.StartSiloAsync(NoData, "Grid:Profile=Cache", SeedOf(first));
        string seeds = $"{SeedOf(first)},127.0.0.1:{EmbeddedHost.EndpointsOf(instance).SiloPort}";
        await CartsOf(instance).SetAsync("a", "tea", cancellationToken: Token);

        await EmbeddedHost.StopAsync(first);
        using IHost second = await EmbeddedHost.StartSiloAsync([seeds, .. own]);

        await CartsOf(instance).SetAsync("a", "coffee", cancellationToken: Token);
        Assert.Equal("coffee", (await CartsOf(second).GetAsync("a", cancellationToken: Token)).Value);
        RegisterNode node = second.Services.GetRequiredService<RegisterNode>();
        await Until.TrueAsync("the silo with data is the voter", () => node.NewestSet!.Voters.SequenceEqual([node.Self]));
        Assert.Empty(instance.Services.GetRequiredService<CopyHost>().All);
        await instance.StopAsync(Token);
        await second.StopAsync(Token);
    }

    [Fact]
    public async Task A_silo_with_data_on_its_disk_refuses_the_setting_and_keeps_the_data()
    {
        using TemporaryDirectory home = new();
        string[] own = [$"Silo:SiloPort={Ports.Free(1)[0]}", $"Grid:DataDirectory={home.Sub("data")}"];
        IHost first = await EmbeddedHost.StartSiloAsync(own);
        using IHost instance = await EmbeddedHost.StartSiloAsync(NoData, SeedOf(first));
        await CartsOf(instance).SetAsync("a", "tea", cancellationToken: Token);
        await EmbeddedHost.StopAsync(first);

        await ExpectRefusalAsync("has this silo's data", [NoData, .. own]);

        using IHost second = await EmbeddedHost.StartSiloAsync(own);
        Assert.Equal("tea", (await CartsOf(instance).GetAsync("a", cancellationToken: Token)).Value);
        await instance.StopAsync(Token);
        await second.StopAsync(Token);
    }

    [Fact]
    public Task An_instance_without_seeds_does_not_start() => ExpectRefusalAsync("has no seeds", NoData, "Silo:SiloPort=0");

    private static async Task ExpectRefusalAsync(string reason, params string[] settings)
    {
        Exception refusal = await Assert.ThrowsAnyAsync<Exception>(async () =>
        {
            using IHost host = EmbeddedHost.Build(static builder => builder.AddGrid(), ["Silo:GatewayPort=0", .. settings]);
            await host.StartAsync(Token).WaitAsync(Until.Limit, Token);
        });
        Assert.Contains(reason, refusal.Message);
    }

    private static string SeedOf(IHost host) => $"ConnectionStrings:grid=127.0.0.1:{EmbeddedHost.EndpointsOf(host).SiloPort}";

    private static string AddressOf(IHost host) => host.Services.GetRequiredService<SiloMembership>().Local;

    private static IReadOnlyList<string> ObstaclesOf(IHost host) => host.Services.GetRequiredService<GridHealth>().Obstacles();

    private static IKeyspace<string, string> CartsOf(IHost host) => EmbeddedHost.GridOf(host).GetKeyspace<string, string>("carts");

    private async Task<IHost> StartApplicationAsync(bool isWorker, params string[] settings)
    {
        IHost host = EmbeddedHost.Build(
            builder =>
            {
                builder.AddGrid();
                builder.UseOrleans(static silo => silo.AddGridGrainStorageAsDefault());
                builder.Services.AddGridBackingStore("products", _ => _database);
                if (isWorker)
                    builder.Services.AddSingleton(_job).AddGridWorker<int, Handler>("jobs");
            },
            ["Silo:SiloPort=0", "Silo:GatewayPort=0", "Grid:ShardCount=4", EmbeddedHost.LongTimeout, .. settings]);
        await host.StartAsync(Token);
        return host;
    }

    public sealed class Handler(TaskCompletionSource<int> handled) : IJobHandler<int>
    {
        public Task HandleAsync(Job<int> job, CancellationToken cancellationToken)
        {
            handled.TrySetResult(job.Value);
            return Task.CompletedTask;
        }
    }
}
