using System.Collections.Concurrent;
using Grid.Client;
using Grid.Client.Commands;
using Grid.Client.Connections;
using Grid.Client.Contracts.Operator;
using Grid.Client.Hosting;
using Grid.Client.Near;
using Grid.Client.Routes;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Security;
using Grid.Cluster.Tests.Server;
using Grid.Silo;
using Grid.Silo.Requests;
using Grid.Testing;
using Grid.Transport;
using Grid.Transport.Connections;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Xunit;

namespace Grid.Cluster.Tests.Client;

/// <summary>Tests bundles on direct connections between hosts that use real sockets.</summary>
public sealed class OwnConnectionTests
{
    private const int Counters = 40;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Connections_that_break_lose_and_double_nothing()
    {
        ConcurrentQueue<ConnectionContext> connections = new();
        IHost silo = EmbeddedHost.Build(
            builder =>
            {
                builder.AddGrid();
                builder.Services.Configure<SiloConnectionOptions>(options => options.ConfigureGatewayInboundConnection(connection => connection.Use(next => context =>
                {
                    connections.Enqueue(context);
                    return next(context);
                })));
            },
            "Silo:SiloPort=0", "Silo:GatewayPort=0", "Grid:ShardCount=8");
        await silo.StartAsync(Token);
        using IHost client = await StartClientAsync(silo);
        await UntilUsedAsync(silo, client);
        using CancellationTokenSource enough = CancellationTokenSource.CreateLinkedTokenSource(Token);
        Task<long>[] counts = [.. Enumerable.Range(0, Counters).Select(counter => CountAsync(client, counter, enough.Token))];
        for (int round = 0; round < 5; round++)
        {
            await UntilUsedAsync(silo, client);
            while (connections.TryDequeue(out ConnectionContext? connection))
                connection.Abort(new ConnectionAbortedException("a test"));
        }

        await UntilUsedAsync(silo, client);
        await enough.CancelAsync();
        for (int counter = 0; counter < Counters; counter++)
            Assert.Equal(await counts[counter], await EmbeddedHost.GridOf(silo).GetKeyspace<int, long>("counters").IncrementAsync(counter, delta: 0, cancellationToken: Token));
        await client.StopAsync(CancellationToken.None);
        await EmbeddedHost.StopAsync(silo);
    }

    [Fact]
    public async Task A_stopping_silo_answers_pending_calls_and_the_client_continues_elsewhere()
    {
        IHost first = await EmbeddedHost.StartSiloAsync("Grid:Replicas=1", "Grid:RebalanceDelayMs=500");
        IHost second = await EmbeddedHost.StartSiloAsync("Grid:Replicas=1", "Grid:RebalanceDelayMs=500", $"ConnectionStrings:grid=127.0.0.1:{EmbeddedHost.EndpointsOf(first).SiloPort}");
        using IHost client = await StartClientAsync(first, second);
        await UntilUsedAsync(first, client);
        await UntilUsedAsync(second, client);
        using CancellationTokenSource enough = CancellationTokenSource.CreateLinkedTokenSource(Token);
        Task<long>[] counts = [.. Enumerable.Range(0, Counters).Select(counter => CountAsync(client, counter, enough.Token))];
        await EmbeddedHost.StopAsync(second);
        await UntilUsedAsync(first, client);
        await enough.CancelAsync();
        for (int counter = 0; counter < Counters; counter++)
            Assert.Equal(await counts[counter], await EmbeddedHost.GridOf(first).GetKeyspace<int, long>("counters").IncrementAsync(counter, delta: 0, cancellationToken: Token));
        await client.StopAsync(CancellationToken.None);
        await EmbeddedHost.StopAsync(first);
    }

    [Fact]
    public async Task A_silo_notifies_a_connection_when_it_opens_and_when_another_silo_joins()
    {
        IHost first = await EmbeddedHost.StartSiloAsync();

        // A client would refresh its routes, which would also make the silo compare them.
        using ServiceProvider services = new ServiceCollection().BuildServiceProvider();
        ClusterTarget target = ClusterTargets.Of(ConnectionText.ParseForClient(null, "none"), services);
        GatewayDialer dialer = new(target, GridFactory.CreateSecurity(new(), services), ThreadPoolWorkQueue.Instance, TimeProvider.System);
        RequestConnection connection = await dialer.ConnectToAnyAsync(EmbeddedHost.GatewayOf(first), static () => [], Token);
        first.Services.GetRequiredService<ClientRoutes>().Refresh();
        await Until.TrueAsync("the new connection is notified", () => connection.RoutesChanged.IsCompleted);

        connection.ResetRoutesChanged();
        IHost second = await EmbeddedHost.StartSiloAsync($"ConnectionStrings:grid=127.0.0.1:{EmbeddedHost.EndpointsOf(first).SiloPort}");
        await Until.TrueAsync("the join is reported", () => connection.RoutesChanged.IsCompleted);
        Assert.True(connection.IsOpen);
        connection.Close(new IOException());
        await EmbeddedHost.StopAsync(second);
        await EmbeddedHost.StopAsync(first);
    }

    [Fact]
    public async Task Users_have_the_same_permissions_there_as_everywhere()
    {
        using TemporaryDirectory home = new();
        TestAuthority authority = new(home.Sub("authority"));
        IHost silo = await EmbeddedHost.StartSiloAsync($"Security:Certificate={authority.Issue("silo")}", $"Security:Authority={authority.Root}");
        IUserGrain users = silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IUserGrain>(0);
        Assert.Null((await users.SetUserAsync(new UserRecord { Name = "boss", Password = CheapHash.Of("boss's"), Grants = ["*=all"] }, isNew: true)).Problem);
        Assert.Null((await users.SetUserAsync(new UserRecord { Name = "reader", Password = CheapHash.Of("reader's"), Grants = ["*=read"] }, isNew: true)).Problem);
        using IHost client = EmbeddedHost.Build(
            static builder => builder.AddGridClient(),
            $"ConnectionStrings:grid={EmbeddedHost.GatewayOf(silo)}",
            $"Security:Certificate={authority.Issue("client", isSilo: false)}", $"Security:Authority={authority.Root}", "Security:User=reader", "Security:UserPassword=reader's");
        await client.StartAsync(Token);
        await UntilUsedAsync(silo, client);
        IKeyspace<int, long> keyspace = EmbeddedHost.GridOf(client).GetKeyspace<int, long>("counters");
        await Assert.ThrowsAsync<GridAccessDeniedException>(() => keyspace.SetAsync(1, 1, cancellationToken: Token).AsTask());
        Assert.False((await keyspace.GetAsync(1, cancellationToken: Token)).Found);

        // Changed permissions apply immediately to the existing connection.
        Assert.Null((await users.SetUserAsync(new UserRecord { Name = "reader", Grants = ["*=data"] }, isNew: false)).Problem);
        await Until.AnswersAsync("a write comes on a connection of its own", async () =>
        {
            long before = silo.Services.GetRequiredService<ClientListener>().Received;
            await keyspace.SetAsync(1, 1, cancellationToken: Token);
            return silo.Services.GetRequiredService<ClientListener>().Received > before;
        });

        // The near cache receives changes through the fronts, and drops its entries when the permission to read them ends.
        CallOptions local = new() { ReadMode = ReadMode.Local, MaxStaleness = TimeSpan.FromHours(1) };
        NearStore cache = ((GridClient)EmbeddedHost.GridOf(client)).NearCache!.Store;
        await Until.AnswersAsync("the entry is cached", async () => (await keyspace.GetAsync(1, local, Token)).Found && cache.Usage.Entries > 0);
        IKeyspace<int, long> inside = EmbeddedHost.GridOf(silo).GetKeyspace<int, long>("counters");
        await inside.SetAsync(1, 2, cancellationToken: Token);
        await Until.AnswersAsync("the change is cached", async () => (await keyspace.GetAsync(1, local, Token)).Value == 2 && cache.Usage.Entries > 0);
        Assert.Null((await users.SetUserAsync(new UserRecord { Name = "reader", Grants = ["*=scan"] }, isNew: false)).Problem);
        await Until.TrueAsync("the cache is empty", () => cache.Usage.Entries == 0);
        await Assert.ThrowsAsync<GridAccessDeniedException>(() => keyspace.GetAsync(1, local, Token).AsTask());
        await client.StopAsync(CancellationToken.None);
        await EmbeddedHost.StopAsync(silo);
    }

    [Theory]
    [InlineData(0, 4)]
    [InlineData(100, 1)]
    public async Task A_client_connects_to_each_lane_unless_its_connections_are_limited(int quota, int connections)
    {
        IHost silo = EmbeddedHost.Build(
            static builder =>
            {
                builder.AddGrid();
                builder.Services.Configure<GridProcessOptions>(static process => process.Lanes = 4);
            },
            "Silo:SiloPort=0", "Silo:GatewayPort=0", "Grid:ShardCount=8", $"Grid:ClientConnectionsMax={quota}");
        await silo.StartAsync(Token);
        using IHost client = await StartClientAsync(silo);
        ShardRouter router = ClusterChannel.Of(EmbeddedHost.GridOf(client).GetKeyspace("asked")).Calls.Dispatcher.Router;
        RequestConnection?[] ofShard = [];

        await UntilUsedAsync(silo, client);
        await Until.TrueAsync("every shard has a connection", () =>
        {
            ofShard = [.. Enumerable.Range(0, 8).Select(router.FindConnection)];
            return !ofShard.Contains(null) && ofShard.Distinct().Count() >= connections;
        });

        Assert.Equal(connections, ofShard.Distinct().Count());
        Assert.Equal(ofShard[..4], ofShard[4..]);
        await client.StopAsync(CancellationToken.None);
        await EmbeddedHost.StopAsync(silo);
    }

    private static async Task<IHost> StartClientAsync(params IHost[] silos)
    {
        IHost client = EmbeddedHost.Build(static builder => builder.AddGridClient(), $"ConnectionStrings:grid={string.Join(',', silos.Select(EmbeddedHost.GatewayOf))}");
        await client.StartAsync(Token);
        return client;
    }

    /// <summary>Sends requests until bundles reach a silo on the direct connection.</summary>
    private static async Task UntilUsedAsync(IHost silo, IHost client)
    {
        ClientListener receiver = silo.Services.GetRequiredService<ClientListener>();
        long before = receiver.Received;
        await Until.AnswersAsync("bundles come on a connection of their own", async () =>
        {
            for (int key = 0; key < 20; key++)
                await EmbeddedHost.GridOf(client).GetKeyspace<int, long>("asked").GetAsync(key, cancellationToken: Token);
            return receiver.Received > before;
        });
    }

    /// <summary>Increments a counter and checks that each result is the next number.</summary>
    private static async Task<long> CountAsync(IHost client, int counter, CancellationToken enough)
    {
        IKeyspace<int, long> keyspace = EmbeddedHost.GridOf(client).GetKeyspace<int, long>("counters");
        long count = 0;
        while (!enough.IsCancellationRequested)
            Assert.Equal(++count, await keyspace.IncrementAsync(counter, cancellationToken: Token));
        return count;
    }
}
