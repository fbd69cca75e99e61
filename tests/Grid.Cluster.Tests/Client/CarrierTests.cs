using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Grid.Client;
using Grid.Client.Commands;
using Grid.Client.Contracts;
using Grid.Client.Contracts.Operator;
using Grid.Client.Hosting;
using Grid.Client.Routes;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Security;
using Grid.Server.Balancing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Xunit;

namespace Grid.Cluster.Tests.Client;

/// <summary>Tests that sockets and grain calls carry the same requests, and counts the grain calls of each kind of request.</summary>
public sealed class CarrierTests
{
    private const int Shards = 2;

    private static readonly string Large = new('x', 3 << 20);

    private readonly ConcurrentQueue<string> _calls = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Both_carriers_serve_every_request_with_the_same_permissions(bool usesGrainCalls)
    {
        IHost silo = await EmbeddedHost.StartSiloAsync(
            $"Grid:ShardCount={Shards}", "Security:Administrator=boss", $"Security:AdministratorPassword={CheapHash.Of("secret")}");
        UserRecord user =
            new() { Name = "shop", Password = CheapHash.Of("shop's"), Grants = ["orders=data", "items=data", "topic/news=data"] };
        IUserGrain users = silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IUserGrain>(0);
        Assert.Null((await users.SetUserAsync(user, isNew: true)).Problem);
        using IHost client =
            await StartClientAsync(EmbeddedHost.GatewayOf(silo), usesGrainCalls, "Security:User=shop", "Security:UserPassword=shop's");
        IKeyspace<int, string> orders = EmbeddedHost.GridOf(client).GetKeyspace<int, string>("orders");

        await ExpectAsync(usesGrainCalls ? ["batches"] : [], async () => await orders.SetAsync(1, "a", cancellationToken: Token));
        await ExpectAsync(usesGrainCalls ? ["batches"] : [], async () => await orders.SetAsync(2, Large, cancellationToken: Token));
        Assert.Equal(Large, (await orders.GetAsync(2, cancellationToken: Token)).Value);
        await ExpectAsync(usesGrainCalls ? ["reads"] : [], async () =>
            Assert.Equal("a", (await orders.GetAsync(1, cancellationToken: Token)).Value));
        IKeyspace<int, Item> items = EmbeddedHost.GridOf(client).GetKeyspace<int, Item>("items");
        await items.SetAsync(1, new Item(Price: 5), cancellationToken: Token);
        await ExpectAsync(usesGrainCalls ? ["reads"] : [], async () =>
            Assert.Equal(1, await items.Query().CountAsync(static item => item.Price == 5, Token)));

        // The silo declines the read, and the batch that follows reports the cause.
        IKeyspace<int, string> secrets = EmbeddedHost.GridOf(client).GetKeyspace<int, string>("secrets");
        await ExpectAsync(usesGrainCalls ? ["reads", "batches"] : [], async () =>
            await Assert.ThrowsAsync<GridAccessDeniedException>(async () => await secrets.GetAsync(1, cancellationToken: Token)));
        await Assert.ThrowsAsync<GridAccessDeniedException>(async () => await secrets.SetAsync(1, Large, cancellationToken: Token));
        await (usesGrainCalls ? WatchAsync(orders) : ExpectAsync([], () => WatchAsync(orders)));
        await CheckControlCallsAsync(EmbeddedHost.GridOf(client), EmbeddedHost.GridOf(silo));
        await client.StopAsync(CancellationToken.None);
        await EmbeddedHost.StopAsync(silo);
    }

    [Fact]
    public async Task A_client_behind_a_load_balancer_connects_to_every_silo()
    {
        string[] settings = [$"Grid:ShardCount={Shards}", "Grid:Replicas=1", "Grid:RebalanceDelayMs=500"];
        IHost first = await EmbeddedHost.StartSiloAsync(settings);
        IHost second = await EmbeddedHost.StartSiloAsync(
            [.. settings, $"ConnectionStrings:grid=127.0.0.1:{EmbeddedHost.EndpointsOf(first).SiloPort}"]);
        using TcpListener listener = new(IPAddress.Loopback, 0);
        listener.Start();
        HostPort[] gateways =
            [.. new[] { first, second }.Select(static silo => new HostPort("127.0.0.1", EmbeddedHost.GatewayOf(silo).Port))];
        new ConnectionBalancer(gateways, static _ => { }).RunAsync(listener.Server, Token).Ignore();
        using IHost client = EmbeddedHost.Build(
            static builder => builder.AddGridClient(), $"ConnectionStrings:grid={listener.LocalEndpoint};discovery=false");
        await client.StartAsync(Token);
        IKeyspace<int, string> orders = EmbeddedHost.GridOf(client).GetKeyspace<int, string>("orders");
        await SetLargeValuesAsync(orders);

        await Until.TrueAsync("each silo has a primary and a connection", () =>
            RouterOf(client).FindConnection(0) is { } one && RouterOf(client).FindConnection(1) is { } other && one.Silo != other.Silo);
        await SetLargeValuesAsync(orders);

        // Both directions of the silos' duplex connection carry large batches too.
        foreach (IHost silo in new[] { first, second })
        {
            await Until.TrueAsync("the silo can send parts", () =>
                (RouterOf(silo).FindConnection(0) ?? RouterOf(silo).FindConnection(1)) is { IsDuplex: true });
            await SetLargeValuesAsync(EmbeddedHost.GridOf(silo).GetKeyspace<int, string>("orders"));
        }

        await EmbeddedHost.StopAsync(second);
        await SetLargeValuesAsync(orders);
        await client.StopAsync(CancellationToken.None);
        await EmbeddedHost.StopAsync(first);
    }

    private static async Task CheckControlCallsAsync(IGrid outside, IGrid inside)
    {
        KeyspaceSettings stored = await inside.ConfigureKeyspaceAsync("orders", new KeyspaceSettings { EntriesMax = 1000 }, Token);
        Assert.Equal(stored, await outside.GetKeyspaceSettingsAsync("orders", Token));
        await DeniedAsync(
            "call GetKeyspaceSettingsAsync on keyspace 'secrets', which needs 'secrets=read'",
            async () => await outside.GetKeyspaceSettingsAsync("secrets", Token));
        await DeniedAsync(
            "call SetKeyspaceSettingsAsync on keyspace 'orders', which needs 'orders=administer'",
            async () => await outside.ConfigureKeyspaceAsync("orders", settings: null, Token));

        IKeyspace<int, Item> items = outside.GetKeyspace<int, Item>("items");
        KeyspaceIndex index =
            await inside.GetKeyspace<int, Item>("items").CreateIndexAsync(static item => item.Price, cancellationToken: Token);
        Assert.Equal(index, await items.CreateIndexAsync(static item => item.Price, cancellationToken: Token));
        await DeniedAsync("call SetIndexAsync on keyspace 'items', which needs 'items=administer'", async () =>
            await items.DropIndexAsync(index.Name, Token));

        await using ITopicSubscription<int> news = await outside.GetTopic<int>("news").SubscribeAsync(Token);
        Assert.Equal(1, await outside.GetTopic<int>("news").PublishAsync(7, Token));
        Assert.Equal(7, (await news.FirstAsync(Token)).Value);
        await DeniedAsync(
            "publish to topic 'secrets', which needs 'topic/secrets=write'",
            async () => await outside.GetTopic<int>("secrets").PublishAsync(7, Token));

        static async Task DeniedAsync(string what, Func<Task> call) => Assert.StartsWith(
            $"User 'shop' does not have permission to {what}.",
            (await Assert.ThrowsAsync<GridAccessDeniedException>(call)).Message,
            StringComparison.Ordinal);
    }

    private static ShardRouter RouterOf(IHost host) =>
        ClusterChannel.Of(EmbeddedHost.GridOf(host).GetKeyspace("any")).Calls.Dispatcher.Router;

    private static async Task SetLargeValuesAsync(IKeyspace<int, string> keyspace)
    {
        for (int key = 0; key < 8; key++)
            await keyspace.SetAsync(key, Large[..ShardRouter.LargeBatchBytes], cancellationToken: Token);
    }

    private static async Task WatchAsync(IKeyspace<int, string> keyspace)
    {
        Task<bool> change = keyspace.WatchAsync(cancellationToken: Token).AnyAsync(Token).AsTask();
        await Until.AnswersAsync("the watch reports a change", async () =>
        {
            await keyspace.SetAsync(1, "b", cancellationToken: Token);
            return change.IsCompleted;
        });
        Assert.True(await change);
    }

    /// <summary>Repeats a request until it makes exactly these calls. It makes others while the client discovers its routes.</summary>
    private Task ExpectAsync(string[] calls, Func<Task> request) => Until.AnswersAsync(
        $"the request makes the calls [{string.Join(", ", calls)}]",
        async () =>
        {
            _calls.Clear();
            await request();
            return _calls.SequenceEqual(calls);
        },
        () => $"It made [{string.Join(", ", _calls)}].");

    private async Task<IHost> StartClientAsync(IPEndPoint gateway, bool usesGrainCalls, params string[] settings)
    {
        IHost client = EmbeddedHost.Build(
            builder => builder.UseOrleansClient(orleans =>
            {
                orleans.UseStaticClustering(gateway).AddOutgoingGrainCallFilter(RecordAsync).AddGridClient();
                orleans.Configure<ClusterOptions>(static cluster => cluster.ClusterId = cluster.ServiceId = "grid");

                // Grid opens no direct connection for an application that configures its own connections.
                if (usesGrainCalls)
                    orleans.Configure<ClientConnectionOptions>(static _ => { });
            }),
            settings);
        await client.StartAsync(Token);
        return client;
    }

    private Task RecordAsync(IOutgoingGrainCallContext call)
    {
        if (call.MethodName is nameof(IFrontGrain.ExecuteAsync) or nameof(IFrontGrain.CollectAsync))
        {
            _calls.Enqueue(call.Request.GetArgument(0) switch
            {
                BatchBundle { HasReads: true } => "reads",
                BatchBundle { Ticket: BatchBundle.HoldTicket } => "held",
                BatchBundle => "batches",
                _ => call.MethodName,
            });
        }

        return call.Invoke();
    }

    public sealed record Item(int Price);
}
