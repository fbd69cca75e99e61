using Grid.Client;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Server;
using Grid.DurableStreams;
using Grid.OrleansProviders;
using Grid.Silo;
using Grid.Streams;
using Grid.Testing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Streams;
using Xunit;

namespace Grid.Cluster.Tests.DurableStreams;

public sealed class HostingTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Silos_and_plain_Orleans_clients_use_an_embedded_grid_and_other_applications_a_separate_one()
    {
        Probes probes = new();
        IHost silo = EmbeddedHost.Build(
            builder => builder.AddGrid().UseOrleans(static silo => silo.AddGridDurableStreams("embedded")).Services.AddSingleton(probes),
            "Silo:SiloPort=0", "Silo:GatewayPort=0", "Grid:ShardCount=4", EmbeddedHost.LongTimeout);
        await silo.StartAsync(Token);
        IHost client = await StartClientAsync(partitions: 16);
        await StreamOf(client, "embedded").OnNextAsync(1);
        await probes["key"].ExpectAsync(1);

        IHost mismatched = await StartClientAsync(partitions: 8);
        Exception error = await Assert.ThrowsAsync<OrleansConfigurationException>(() => StreamOf(mismatched, "embedded").OnNextAsync(0));
        Assert.Contains("have 16 partitions", error.Message, StringComparison.Ordinal);

        int[] ports = Ports.Free(2);
        IHost application = EmbeddedHost.Build(builder => builder
            .AddSeparateGridClient(grid => grid.ConnectionString = EmbeddedHost.GatewayOf(silo).ToString())
            .UseOrleans(own => own.UseLocalhostClustering(ports[0], ports[1]).AddGridGrainStorageAsDefault().AddGridDurableStreams("separate"))
            .Services.AddSingleton(probes), "Orleans:ClusterId=application");
        await application.StartAsync(Token);
        IAsyncStream<int> stream = StreamOf(application, "separate");
        Assert.Equal(1, await application.Services.GetRequiredService<IGrainFactory>().GetGrain<ITallyGrain>("key").CountAsync(stream));
        await stream.OnNextAsync(2);
        await probes["key"].ExpectAsync(1, 1, 2);
        IKeyspace<string, byte[]> states = EmbeddedHost.GridOf(silo).GetKeyspace<string, byte[]>("orleans:Default");
        Assert.True(await states.ExistsAsync("tally/key/tally", default, Token));
        foreach (IHost host in new[] { application, mismatched, client, silo })
            await EmbeddedHost.StopAsync(host);

        async Task<IHost> StartClientAsync(int partitions)
        {
            IHost host = EmbeddedHost.Build(builder => builder.UseOrleansClient(orleans => orleans
                .UseStaticClustering(EmbeddedHost.GatewayOf(silo))
                .Configure<ClusterOptions>(static cluster => cluster.ClusterId = cluster.ServiceId = "grid")
                .AddGridDurableStreams("embedded", options => options.PartitionCount = partitions)));
            await host.StartAsync(Token);
            return host;
        }

        static IAsyncStream<int> StreamOf(IHost host, string provider) =>
            host.Services.GetRequiredKeyedService<IStreamProvider>(provider).GetStream<int>(ListenerGrain.Namespace, "key");
    }

    [Theory]
    [InlineData("need a grid")]
    [InlineData("both use the name 'events'")]
    public async Task A_misconfigured_silo_does_not_start(string message)
    {
        await using InProcessGrid grid = new();
        using IHost host = EmbeddedHost.Build(builder => builder.UseOrleans(silo =>
        {
            int[] ports = Ports.Free(2);
            silo.UseLocalhostClustering(ports[0], ports[1]).AddGridDurableStreams("events");
            if (message != "need a grid")
                silo.AddGridDurableStreams("events").AddGridStreams("events").Services.AddSingleton<IGrid>(grid);
        }));
        Exception error = await Assert.ThrowsAnyAsync<Exception>(() => host.StartAsync(Token));
        await host.StopAsync(Token);
        Assert.Contains(message, error.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public void Invalid_options_and_names_are_refused()
    {
        DurableStreamOptions[] invalid =
        [
            new() { PartitionCount = 0 }, new() { Durability = Durability.Primary }, new() { MaxAttempts = 0 },
            new() { RetryDelay = TimeSpan.FromHours(1) }, new() { RetentionBytes = 64 << 20 }, new() { RetentionTime = TimeSpan.FromTicks(-1) },
        ];
        Assert.All(invalid, static options => Assert.Throws<OrleansConfigurationException>(() => options.Validate("events")));
        using InProcessGrid grid = new();
        Assert.Throws<ArgumentException>(() => grid.GetDurableStreamAdmin("a{b}"));
    }

    [Theory]
    [InlineData(Durability.Persisted, null, Durability.Persisted)]
    [InlineData(Durability.Primary, null, Durability.Replicated)]
    [InlineData(Durability.Persisted, Durability.Replicated, Durability.Replicated)]
    public async Task The_default_durability_is_that_of_the_client(Durability client, Durability? chosen, Durability expected)
    {
        await using InProcessGrid grid = new(configureClient: options => options.Durability = client);
        using IHost host = EmbeddedHost.Build(builder => builder.UseOrleans(silo => silo
            .AddGridDurableStreams("events", options => options.Durability = chosen ?? options.Durability)
            .Services.AddSingleton<IGrid>(grid)));
        Assert.Equal(expected, host.Services.GetRequiredService<IOptionsMonitor<DurableStreamOptions>>().Get("events").Durability);
    }
}
