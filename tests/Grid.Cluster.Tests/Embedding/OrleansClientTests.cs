using Grid.Client;
using Grid.Client.Routes;
using Grid.Cluster.Tests.Collections;
using Grid.Silo;
using Grid.Silo.Requests;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Samples;
using Xunit;

namespace Grid.Cluster.Tests.Embedding;

/// <summary>Tests applications that own their Orleans client and transport.</summary>
public sealed class OrleansClientTests(OrleansClientTests.Silos silos) : IClassFixture<OrleansClientTests.Silos>
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_client_without_Grid_services_has_the_whole_API_through_grain_calls()
    {
        int grainCalls = 0;
        using IHost host = await StartClientAsync(client => client.AddOutgoingGrainCallFilter(call =>
        {
            Interlocked.Increment(ref grainCalls);
            return call.Invoke();
        }));
        IClusterClient orleans = host.Services.GetRequiredService<IClusterClient>();
        IGrid grid = orleans.GetGrid();
        Assert.Same(grid, orleans.GetGrid());

        IKeyspace keys = grid.GetKeyspace("plain");
        IKeyspace<string, Item> items = grid.GetKeyspace<string, Item>("plain-items");
        GridList<string> log = keys.GetList<string>("{a}:log");
        Task<GridValue<string>> popped = log.WaitAndPopAsync(Until.Limit, cancellationToken: Token).AsTask();
        GridBatch batch = new();
        batch.Set(items, "{a}:tea", new Item(5));
        _ = batch.Add(log, static list => list.PushAsync("added"));
        Assert.True((await batch.ExecuteAsync(cancellationToken: Token)).Applied);
        Assert.Equal("added", (await popped).Value);

        await items.SetAsync("rice", new Item(2), cancellationToken: Token);
        await items.CreateIndexAsync(static item => item.Price, cancellationToken: Token);
        Assert.Equal([new Item(5)], await items.Query().Where(static item => item.Price > 3).ToListAsync(Token));
        Assert.Equal("Hello, Ada", await keys.CallAsync<string, string>("greeting", "key", "Ada", cancellationToken: Token));

        Assert.Equal(2, await grid.RunTransactionAsync(
            async tx =>
            {
                GridValue<Item>[] both = await tx.GetManyAsync(items, ["rice", "{a}:tea"]);
                tx.Set(items, "meal", new Item(both[0].Value!.Price + both[1].Value!.Price));
                return await tx.Enlist(keys.GetList<string>("meals")).PushManyAsync(["rice", "tea"]);
            },
            cancellationToken: Token));
        Assert.Equal(new Item(7), (await items.GetAsync("meal", cancellationToken: Token)).Value);

        int before = Volatile.Read(ref grainCalls);
        for (int i = 0; i < 20; i++)
            Assert.Equal(0, await log.CountAsync(cancellationToken: Token));
        Assert.InRange(Volatile.Read(ref grainCalls) - before, 20, int.MaxValue);

        await host.StopAsync(Token);
        await Assert.ThrowsAsync<ObjectDisposedException>(() => log.CountAsync(cancellationToken: Token).AsTask());
    }

    [Fact]
    public async Task Invalid_options_of_a_client_without_Grid_services_are_reported()
    {
        using IHost host = await StartClientAsync(static client => client.Configure<GridClientOptions>(static grid => grid.BatchBytesMax = 1));
        Assert.Throws<OptionsValidationException>(host.Services.GetRequiredService<IClusterClient>().GetGrid);
        await host.StopAsync(Token);
    }

    [Fact]
    public async Task Grid_works_on_a_silo_that_keeps_the_sockets_of_Orleans()
    {
        Assert.Equal([true], UsesGridSockets(silos.Usual));
        Assert.Equal([false], UsesGridSockets(silos.Unchanged));
        using IHost host = await StartClientAsync(static client => client.AddGridClient());
        IKeyspace<int, int> numbers = EmbeddedHost.GridOf(host).GetKeyspace<int, int>("unchanged");
        await Until.AnswersAsync("the client has a direct connection", async () =>
        {
            await Task.WhenAll(Enumerable.Range(0, 32).Select(key => numbers.SetAsync(key, key, cancellationToken: Token).AsTask()));
            return silos.Unchanged.Services.GetRequiredService<ClientListener>().Received > 0;
        });
        Assert.Equal(31, (await EmbeddedHost.GridOf(silos.Unchanged).GetKeyspace<int, int>("unchanged").GetAsync(31, default, Token)).Value);
        await host.StopAsync(Token);

        static IEnumerable<bool> UsesGridSockets(IHost silo) => silo.Services.GetKeyedServices<IConnectionListenerFactory>(KeyedService.AnyKey)
            .Concat<object>(silo.Services.GetKeyedServices<IConnectionFactory>(KeyedService.AnyKey))
            .Select(static factory => factory is DirectSockets).Distinct();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_gateway_connections_of_an_application_are_watched_unless_it_opts_out(bool keepsTransport)
    {
        using IHost host = await StartClientAsync(client => client
            .AddGridClient()
            .Configure<GridTransportOptions>(options => options.KeepOrleansTransport = keepsTransport));
        IClusterClient orleans = host.Services.GetRequiredService<IClusterClient>();
        Assert.Same(EmbeddedHost.GridOf(host), orleans.GetGrid());
        await orleans.GetGrain<ISampleGrain>(0).PingAsync();
        await orleans.GetGrid().GetKeyspaceSettingsAsync("any", Token);

        // The watch can close only the connections that it tracks.
        Assert.Equal(keepsTransport, host.Services.GetRequiredService<GatewayConnections>().GetEstablished().Length == 0);
        await host.StopAsync(Token);
    }

    private async Task<IHost> StartClientAsync(Action<IClientBuilder> configure)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.UseOrleansClient(client => configure(client
            .UseStaticClustering(EmbeddedHost.GatewayOf(silos.Unchanged))
            .Configure<ClusterOptions>(static cluster => cluster.ClusterId = cluster.ServiceId = "grid")
            .Configure<GridClientOptions>(static grid => grid.Timeout = Until.Limit)));
        IHost host = builder.Build();
        await host.StartAsync(Token);
        return host;
    }

    /// <summary>A value that is stored as JSON.</summary>
    public sealed record Item(int Price);

    /// <summary>Two silos, of which one keeps Orleans' transport.</summary>
    public sealed class Silos : IAsyncLifetime
    {
        internal IHost Usual { get; private set; } = null!;

        internal IHost Unchanged { get; private set; } = null!;

        public async ValueTask InitializeAsync()
        {
            Usual = await StartAsync(keepsTransport: false);
            Unchanged = await StartAsync(keepsTransport: true, $"ConnectionStrings:grid=127.0.0.1:{EmbeddedHost.EndpointsOf(Usual).SiloPort}");
        }

        public async ValueTask DisposeAsync()
        {
            await EmbeddedHost.StopAsync(Unchanged);
            await EmbeddedHost.StopAsync(Usual);
        }

        private static async Task<IHost> StartAsync(bool keepsTransport, params string[] settings)
        {
            IHost host = EmbeddedHost.Build(
                builder =>
                {
                    builder.AddGrid();
                    builder.Services.AddGridProcedure<Greeter>();
                    builder.Services.Configure<GridTransportOptions>(options => options.KeepOrleansTransport = keepsTransport);
                },
                ["Silo:SiloPort=0", "Silo:GatewayPort=0", "Grid:ShardCount=4", "Grid:DrainMs=0", EmbeddedHost.LongTimeout, .. settings]);
            await host.StartAsync(Token);
            return host;
        }
    }
}
