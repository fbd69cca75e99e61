using System.Threading.Channels;
using Grid.Client;
#region durable-streams
using Grid.DurableStreams;
#endregion
using Grid.OrleansProviders;
#region durable-streams
using Grid.Silo;
#endregion
using Grid.Testing;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Time.Testing;
using Orleans.Configuration;
#region durable-streams
using Orleans.Streams;
using Orleans.Streams.Core;
#endregion
using Orleans.TestingHost;
using Xunit;

namespace Grid.Examples;

/// <summary>Orleans streams whose events are stored in the grid.</summary>
public sealed class DurableStreamExamples(RunningGrid running)
{
    [Fact]
    public Task Posted_scans_reach_the_parcel_grain_in_order() => Program.RunAsync(PrintedProgram, static async host =>
    {
        using HttpClient http = Program.HttpOf(host);
        (await http.PostAsync("/parcels/p1/Lyon", null)).EnsureSuccessStatusCode();
        (await http.PostAsync("/parcels/p1/Paris", null)).EnsureSuccessStatusCode();
        await UntilRouteAsync(host.Services.GetRequiredService<IGrainFactory>(), "Lyon Paris");
    });

    [Fact]
    public async Task Transactions_publish_and_a_subscriber_rewinds()
    {
        HostApplicationBuilder builder = Host.CreateApplicationBuilder(InitFiles.ClientArguments);
        builder.UseOrleansClient(orleans => OrleansClient.Connect(orleans, running.Gateways).AddGridClient().AddGridDurableStreams("events"));
        using IHost host = builder.Build();
        await host.StartAsync();
        await PublishAndRewindAsync(host.Services.GetRequiredService<IClusterClient>(), host.Services.GetRequiredService<IGrid>());

        // The streams are delivered by different silos, and the replies pass through different gateways.
        IStreamProvider events = host.Services.GetRequiredKeyedService<IStreamProvider>("events");
        await Task.WhenAll(Enumerable.Range(0, 8).Select(key => ReceiveTwoAsync(events.GetStream<int>("numbers", $"{key}"))));
        await host.StopAsync();
    }

    [Fact]
    public async Task The_same_works_in_a_test_cluster()
    {
        #region durable-streams-test
        FakeTimeProvider time = new();
        await using InProcessGrid grid = new(time);
        InProcessTestClusterBuilder builder = new(initialSilosCount: 1);
        builder.ConfigureHost(host => host.Services.AddSingleton<IGrid>(grid));
        builder.ConfigureSilo((_, silo) => silo.AddGridGrainStorageAsDefault().AddGridDurableStreams("events"));
        builder.ConfigureClient(client => client.AddGridDurableStreams("events"));
        #endregion

        builder.Options.ConfigureFileLogging = false;
        builder.ConfigureSilo(static (_, silo) =>
            silo.Configure<SiloMessagingOptions>(static messaging => messaging.ResponseTimeout = Program.WaitLimit));
        builder.ConfigureClient(static client =>
            client.Configure<ClientMessagingOptions>(static messaging => messaging.ResponseTimeout = Program.WaitLimit));
        await using InProcessTestCluster cluster = builder.Build();
        await cluster.DeployAsync();
        await PublishAndRewindAsync(cluster.Client, grid);
    }

    private static async Task PublishAndRewindAsync(IClusterClient client, IGrid grid)
    {
        IAsyncStream<string> scans = client.GetStreamProvider("events").GetStream<string>("scans", "p1");
        IKeyspace<string, string> locations = grid.GetKeyspace<string, string>("locations");
        await client.GetGrain<IDepotGrain>("Lyon").ReceiveAsync("p1");

        #region durable-streams-transaction
        await grid.RunTransactionAsync(async tx =>
        {
            tx.Set(locations, "p1", "Paris");
            await tx.PublishAsync(scans, "Paris");
        });
        #endregion

        await UntilRouteAsync(client, "Lyon Paris");
        Channel<string> shown = Channel.CreateUnbounded<string>();

        #region durable-streams-rewind
        StreamSubscriptionHandle<string> handle = await scans.SubscribeAsync(
            (place, token) => ShowAsync(place),
            DurableStreamTokens.Earliest);                                  // Or the token of any retained event.
        #endregion

        using CancellationTokenSource limit = new(Program.WaitLimit);
        Assert.Equal(["Lyon", "Paris"], await shown.Reader.ReadAllAsync(limit.Token).Take(2).ToArrayAsync());
        await handle.UnsubscribeAsync();

        #region durable-streams-dead-letters
        DurableStreamAdmin admin = grid.GetDurableStreamAdmin("events");
        foreach (StreamDeadLetter letter in await admin.GetDeadLettersAsync())
            await admin.ReplayDeadLetterAsync(letter.Id);
        #endregion

        Assert.Equal(0, (await admin.GetStatusAsync()).DeadLetters);

        Task ShowAsync(string place) => shown.Writer.WriteAsync(place).AsTask();
    }

    /// <summary>The second event is delivered promptly only if the silo has received the client's reply for the first.</summary>
    private static async Task ReceiveTwoAsync(IAsyncStream<int> stream)
    {
        using CancellationTokenSource limit = new(Program.WaitLimit);
        Channel<int> received = Channel.CreateUnbounded<int>();
        await stream.SubscribeAsync((int number, StreamSequenceToken? _) => received.Writer.WriteAsync(number).AsTask());
        for (int number = 0; number < 2; number++)
        {
            await stream.OnNextAsync(number);
            Assert.True(await received.Reader.ReadAllAsync(limit.Token).ContainsAsync(number));
        }
    }

    private static async Task UntilRouteAsync(IGrainFactory grains, string route)
    {
        using CancellationTokenSource timeout = new(Program.WaitLimit);
        while (await grains.GetGrain<IParcelGrain>("p1").GetRouteAsync() != route)
            await Task.Delay(10, timeout.Token);
    }

    private static async Task PrintedProgram(string[] args)
    {
        #region durable-streams
        WebApplicationBuilder builder = WebApplication.CreateBuilder(args);
        builder.AddGrid();
        builder.UseOrleans(silo => silo.AddGridDurableStreams("events"));   // On every silo, and on Orleans clients.
        WebApplication app = builder.Build();

        app.MapPost("/parcels/{parcel}/{place}", (string parcel, string place, [FromKeyedServices("events")] IStreamProvider events) =>
            events.GetStream<string>("scans", parcel).OnNextAsync(place));  // Replicated before the call returns.

        await app.RunAsync();
        #endregion
    }
}

#region durable-streams
public interface IParcelGrain : IGrainWithStringKey
{
    Task<string> GetRouteAsync();
}

[ImplicitStreamSubscription("scans")]                                       // One grain for each stream of this namespace.
public class ParcelGrain : Grain, IParcelGrain, IStreamSubscriptionObserver
{
    private readonly List<string> _route = [];

    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) => handleFactory.Create<string>().ResumeAsync((place, token) =>
    {
        _route.Add(place);
        return Task.CompletedTask;
    });

    public Task<string> GetRouteAsync() => Task.FromResult(string.Join(' ', _route));
}
#endregion

public interface IDepotGrain : IGrainWithStringKey
{
    Task ReceiveAsync(string parcel);
}

#region durable-streams-outbox
public class DepotGrain([OutboxState("parcels")] IOutboxState<List<string>> parcels) : Grain, IDepotGrain
{
    public Task ReceiveAsync(string parcel)
    {
        IAsyncStream<string> scans = this.GetStreamProvider("events").GetStream<string>("scans", parcel);
        parcels.State.Add(parcel);
        return parcels.WriteStateAsync(tx => tx.PublishAsync(scans, this.GetPrimaryKeyString()));
    }
}
#endregion
