using System.IO.Pipelines;
using Grid.Caching;
using Grid.Client;
using Grid.Cluster.Tests.Collections;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Protocol;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace Grid.Cluster.Tests.Caching;

/// <summary>Tests that the adapters treat unusual names and cancellation as .NET's own implementations do.</summary>
public sealed class AdapterEdgeCaseTests : InProcessTest
{
    private static readonly string Long = new('n', 70_000);

    [Fact]
    public async Task The_distributed_cache_takes_any_key()
    {
        await using ServiceProvider services = Build(static services => services.AddGridDistributedCache());
        IDistributedCache cache = services.GetRequiredService<IDistributedCache>();
        string[] keys = ["", Long, Long + "x", "\ud800"];
        foreach (string key in keys)
            await cache.SetStringAsync(key, $"{key.Length}");
        foreach (string key in keys)
            Assert.Equal($"{key.Length}", await cache.GetStringAsync(key));

        // The stored key of the empty name: 0xFF and the SHA-256 hash of no bytes.
        byte[] golden = Convert.FromHexString("FFE3B0C44298FC1C149AFBF4C8996FB92427AE41E4649B934CA495991B7852B855");
        Assert.True(await Grid.GetKeyspace(new GridDistributedCacheOptions().Keyspace).ExistsAsync(golden));
    }

    [Fact]
    public async Task The_output_cache_takes_any_key_and_tag()
    {
        await using ServiceProvider services = Build(static services => services.AddGridOutputCache());
        IOutputCacheStore store = services.GetRequiredService<IOutputCacheStore>();
        foreach (string name in new[] { "", Long })
        {
            await store.SetAsync(name, [1], [name], Hour, default);
            Assert.NotNull(await store.GetAsync(name, default));
            await store.EvictByTagAsync(name, default);
            Assert.Null(await store.GetAsync(name, default));
        }
    }

    [Fact]
    public async Task The_hybrid_cache_takes_a_long_tag_and_ignores_the_removal_of_an_empty_one()
    {
        await using ServiceProvider services = Build(static services => services.AddGridHybridCache());
        HybridCache cache = services.GetRequiredService<HybridCache>();
        await cache.SetAsync("key", "old", tags: [Long]);
        await cache.RemoveByTagAsync("");
        Assert.Equal("old", await cache.GetOrCreateAsync("key", static _ => ValueTask.FromResult("new")));
        await cache.RemoveByTagAsync(Long);
        Assert.Equal("new", await cache.GetOrCreateAsync("key", static _ => ValueTask.FromResult("new")));
    }

    [Fact]
    public async Task The_backplane_takes_any_group_and_user_name()
    {
        await using ServiceProvider services = Build(static services => services.AddSignalR().AddGridBackplane());
        HubLifetimeManager<Hub> hub = services.GetRequiredService<HubLifetimeManager<Hub>>();
        Pipe sent = new();
        await ConnectAsync(hub, sent);
        await hub.AddToGroupAsync("id", Long);
        await hub.AddToGroupAsync("id", "");
        Func<Task>[] sends = [() => hub.SendUserAsync(Long, "m", []), () => hub.SendGroupAsync(Long, "m", []), () => hub.SendGroupAsync("", "m", [])];
        foreach (Func<Task> send in sends)
        {
            await send();
            sent.Reader.AdvanceTo((await sent.Reader.ReadAsync().AsTask().WaitAsync(Until.Limit)).Buffer.End);
        }

        await Assert.ThrowsAsync<ArgumentNullException>(() => hub.SendGroupAsync(null!, "m", []));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_canceled_client_result_fails_as_it_does_without_a_backplane(bool hasBackplane)
    {
        await using ServiceProvider services = Build(services => _ = hasBackplane ? services.AddSignalR().AddGridBackplane() : services.AddSignalR());
        HubLifetimeManager<Hub> hub = services.GetRequiredService<HubLifetimeManager<Hub>>();
        await ConnectAsync(hub, new Pipe());
        using CancellationTokenSource cancel = new();
        Task<int> result = hub.InvokeConnectionAsync<int>("id", "m", [], cancel.Token);
        await cancel.CancelAsync();
        Assert.Equal("Invocation canceled by the server.", (await Assert.ThrowsAsync<HubException>(() => result.WaitAsync(Until.Limit))).Message);
    }

    private static Task ConnectAsync(HubLifetimeManager<Hub> hub, Pipe sent)
    {
        DefaultConnectionContext transport = new("id") { Transport = new Duplex(new Pipe().Reader, sent.Writer) };
        return hub.OnConnectedAsync(
            new HubConnectionContext(transport, new(), NullLoggerFactory.Instance) { Protocol = new JsonHubProtocol(), UserIdentifier = Long });
    }

    private ServiceProvider Build(Action<IServiceCollection> add)
    {
        IServiceCollection services = new ServiceCollection().AddLogging().AddSingleton<IGrid>(Grid);
        add(services);
        return services.BuildServiceProvider();
    }

    private sealed record Duplex(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}
