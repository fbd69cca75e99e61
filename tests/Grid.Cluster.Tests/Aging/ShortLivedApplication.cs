using System.Diagnostics.Metrics;
using Grid.Client;
using Grid.Cluster.Tests.Embedding;
using Grid.DurableStreams;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Streams;

namespace Grid.Cluster.Tests.Aging;

/// <summary>
/// A host with several grid clients. Each has its own identity and direct connections, but they share an Orleans client, whose start would
/// otherwise take most of the test's time.
/// </summary>
internal sealed class ShortLivedApplication(AgingCluster cluster) : IAsyncDisposable
{
    private readonly List<ShortLivedClient> _clients = [];

    private readonly IHost _host = EmbeddedHost.Build(builder => builder.UseOrleansClient(orleans => orleans
        .UseStaticClustering(cluster.Gateways)
        .Configure<ClusterOptions>(static names => names.ClusterId = names.ServiceId = "grid")
        .AddGridClient()
        .AddGridDurableStreams(AgingCluster.StreamProvider, AgingCluster.ConfigureStreams)));

    public async Task StartAsync()
    {
        await _host.StartAsync();
        IStreamProvider provider = _host.Services.GetRequiredKeyedService<IStreamProvider>(AgingCluster.StreamProvider);
        IAsyncStream<int> stream = provider.GetStream<int>("aging", "shared");
        TaskCompletionSource received = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await stream.SubscribeAsync((int _, StreamSequenceToken? _) => Task.FromResult(received.TrySetResult()));
        await stream.OnNextAsync(1);
        await received.Task;
    }

    public Task RunClientsAsync(int count)
    {
        for (int slot = 0; slot < count; slot++)
            _clients.Add(new ShortLivedClient(GridClientExtensions.Make(new UnmeteredServices(_host.Services)), slot));
        return Task.WhenAll(_clients.Select((client, slot) => client.RunAsync(cluster.RedisPorts[slot % AgingCluster.SiloCount])));
    }

    public async Task CloseClientsAsync()
    {
        await Task.WhenAll(_clients.Select(static client => client.StopAsync()));
        await DisposeClientsAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await DisposeClientsAsync();
        await EmbeddedHost.StopAsync(_host);
    }

    private async Task DisposeClientsAsync()
    {
        await Task.WhenAll(_clients.Select(static client => client.DisposeAsync().AsTask()));
        _clients.Clear();
    }

    /// <summary>The host's meter would keep every client alive.</summary>
    private sealed class UnmeteredServices(IServiceProvider services) : IServiceProvider
    {
        public object? GetService(Type serviceType) => serviceType == typeof(IMeterFactory) ? null : services.GetService(serviceType);
    }
}
