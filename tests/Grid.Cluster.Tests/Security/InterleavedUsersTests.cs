using System.Collections.Concurrent;
using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Embedding;
using Grid.Silo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Xunit;

namespace Grid.Cluster.Tests.Security;

/// <summary>Tests the grain calls of several users that share the activations of a silo's front.</summary>
public sealed class InterleavedUsersTests
{
    private readonly ConcurrentDictionary<object, GrainId?> _firstSenders = new();
    private volatile bool _hasSharedActivation;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Each_call_has_its_own_users_permissions_behind_an_asynchronous_filter()
    {
        IHost silo = EmbeddedHost.Build(
            builder =>
            {
                builder.AddGrid();
                builder.UseOrleans(orleans => orleans.AddIncomingGrainCallFilter(InterleaveAsync));
            },
            "Silo:SiloPort=0", "Silo:GatewayPort=0", "Grid:ShardCount=2", EmbeddedHost.LongTimeout,
            "Security:Administrator=boss", $"Security:AdministratorPassword={CheapHash.Of("secret")}");
        await silo.StartAsync(Token);
        using IHost shop = await StartClientAsync(silo, "shop");
        using IHost bank = await StartClientAsync(silo, "bank");

        await Until.AnswersAsync("an activation has served both users", async () =>
        {
            await Task.WhenAll(UseAsync(shop, own: "shop", other: "bank"), UseAsync(bank, own: "bank", other: "shop"));
            return _hasSharedActivation;
        });

        await Task.WhenAll(shop.StopAsync(CancellationToken.None), bank.StopAsync(CancellationToken.None));
        await EmbeddedHost.StopAsync(silo);
    }

    private static async Task UseAsync(IHost client, string own, string other)
    {
        IKeyspace<int, string> allowed = EmbeddedHost.GridOf(client).GetKeyspace<int, string>(own);
        IKeyspace<int, string> denied = EmbeddedHost.GridOf(client).GetKeyspace<int, string>(other);
        for (int key = 0; key < 20; key++)
        {
            await allowed.SetAsync(key, own, cancellationToken: Token);
            await Assert.ThrowsAsync<GridAccessDeniedException>(async () => await denied.SetAsync(key, own, cancellationToken: Token));
            Assert.Equal(own, (await allowed.GetAsync(key, cancellationToken: Token)).Value);
            await Assert.ThrowsAsync<GridAccessDeniedException>(async () => await denied.GetAsync(key, cancellationToken: Token));
        }
    }

    /// <summary>Adds a user who may use only the keyspace of the same name, and starts its client without direct connections.</summary>
    private static async Task<IHost> StartClientAsync(IHost silo, string name)
    {
        UserRecord user = new() { Name = name, Password = CheapHash.Of("secret"), Grants = [$"{name}=data"] };
        IUserGrain users = silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IUserGrain>(0);
        Assert.Null((await users.SetUserAsync(user, isNew: true)).Problem);
        IHost client = EmbeddedHost.Build(
            builder => builder.UseOrleansClient(orleans =>
            {
                orleans.UseStaticClustering(EmbeddedHost.GatewayOf(silo)).AddGridClient();
                orleans.Configure<ClusterOptions>(static cluster => cluster.ClusterId = cluster.ServiceId = "grid");
                orleans.Configure<ClientConnectionOptions>(static _ => { });
            }),
            $"Security:User={name}", "Security:UserPassword=secret");
        await client.StartAsync(Token);
        return client;
    }

    private async Task InterleaveAsync(IIncomingGrainCallContext call)
    {
        await Task.Yield();
        await call.Invoke();
        if (call.Result is BatchBundle && _firstSenders.GetOrAdd(call.Grain, call.SourceId) != call.SourceId)
            _hasSharedActivation = true;
    }
}
