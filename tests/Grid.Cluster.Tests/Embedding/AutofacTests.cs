using System.Collections.Concurrent;
using Autofac;
using Autofac.Extensions.DependencyInjection;
using Grid.Cluster.Tests.Server;
using Grid.Silo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.Embedding;

/// <summary>Tests applications whose container is Autofac.</summary>
public sealed class AutofacTests
{
    private readonly ConcurrentQueue<string> _filtered = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_filters_of_the_container_run_once_and_only_for_the_calls_of_the_application()
    {
        int[] ports = Ports.Free(2);
        using IHost host = await StartAsync(builder => builder.UseOrleans(silo => silo
            .UseLocalhostClustering(ports[0], ports[1])
            .AddGrid(static grid => grid.ShardCount = 2)
            .AddIncomingGrainCallFilter(new RecordingFilter("collection", _filtered))));
        Assert.Empty(_filtered);

        await host.Services.GetRequiredService<IGrainFactory>().GetGrain<IManagementGrain>(0).GetHosts(true, Token);

        Assert.Equal(["outgoing", "collection", "incoming"], _filtered);
        await host.StopAsync(Token);
    }

    [Fact]
    public async Task Silos_with_the_embedded_store_start_and_join()
    {
        string[] settings = ["Silo:SiloPort=0", "Silo:GatewayPort=0", "Grid:ShardCount=2", EmbeddedHost.LongTimeout];
        using IHost first = await StartAsync(static builder => builder.AddGrid(), settings);
        string seed = $"ConnectionStrings:grid=127.0.0.1:{EmbeddedHost.EndpointsOf(first).SiloPort}";
        using IHost second = await StartAsync(static builder => builder.AddGrid(), [.. settings, seed]);

        Assert.Equal(3, await CountAsync(second));
        await Task.WhenAll(first.StopAsync(Token), second.StopAsync(Token));
    }

    private static async Task<long> CountAsync(IHost host) =>
        await EmbeddedHost.GridOf(host).GetKeyspace("counters").IncrementAsync("calls"u8, 1, cancellationToken: Token);

    private async Task<IHost> StartAsync(Action<HostApplicationBuilder> addGrid, params string[] settings)
    {
        IHost host = EmbeddedHost.Build(addGrid + UseAutofac, settings);
        await Until.OverAsync("the host starts", Task.Run(() => host.StartAsync(Token), Token));
        await CountAsync(host);
        return host;
    }

    private void UseAutofac(HostApplicationBuilder builder) => builder.ConfigureContainer(new AutofacServiceProviderFactory(), container =>
    {
        container.RegisterInstance(new RecordingFilter("incoming", _filtered)).As<IIncomingGrainCallFilter>();
        container.Register(_ => new RecordingFilter("outgoing", _filtered)).As<IOutgoingGrainCallFilter>();
    });

    private sealed class RecordingFilter(string name, ConcurrentQueue<string> calls) : IIncomingGrainCallFilter, IOutgoingGrainCallFilter
    {
        public Task Invoke(IIncomingGrainCallContext context) => RecordAsync(context);

        public Task Invoke(IOutgoingGrainCallContext context) => RecordAsync(context);

        private Task RecordAsync(IGrainCallContext call)
        {
            if (!call.TargetId.IsSystemTarget())
                calls.Enqueue(name);
            return call.Invoke();
        }
    }
}
