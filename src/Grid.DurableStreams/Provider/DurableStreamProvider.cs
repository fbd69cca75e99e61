using Grid.Client;
using Grid.DurableStreams.Consumers;
using Grid.DurableStreams.Delivery;
using Grid.DurableStreams.Producers;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Streams;
using Orleans.Streams.Core;
using Orleans.Streams.Filtering;

namespace Grid.DurableStreams.Provider;

/// <summary>Composes one provider in a silo or client. Thread-safe.</summary>
internal sealed class DurableStreamProvider : IStreamProvider, IStreamSubscriptionManagerRetriever, IDisposable
{
    private readonly IServiceProvider _services;
    private readonly ClientConsumers _clients;
    private readonly PartitionBalancer? _balancer;
    private readonly CancellationTokenSource _stopping = new();
    private Task _running = Task.CompletedTask;

    public DurableStreamProvider(IServiceProvider services, string name, bool isSilo)
    {
        DurableStreamOptions options = services.GetRequiredService<IOptionsMonitor<DurableStreamOptions>>().Get(name);
        options.Validate(name);
        IGrainFactory grains = services.GetRequiredService<IGrainFactory>();
        ImplicitSubscribers implicitSubscribers = new(services, name);
        _services = services;
        Context = new ProviderContext(services, GridOf(services, name, isSilo), name, options);
        Publisher = new Publisher(Context);
        _clients = new ClientConsumers(Context, grains);
        Subscriber = new Subscriber(Context, isSilo ? services.GetRequiredService<IGrainContextAccessor>() : null, implicitSubscribers, _clients);
        if (!isSilo)
            return;
        ConsumerCalls calls = new(Context, grains, services.GetKeyedService<IStreamFilter>(name));
        SiloAddress self = services.GetRequiredService<ILocalSiloDetails>().SiloAddress;
        IClusterMembershipService membership = services.GetRequiredService<IClusterMembershipService>();
        IClusterManifestProvider manifests = services.GetRequiredService<IClusterManifestProvider>();
        GrainTypeSynchronizer types = new(implicitSubscribers, Context.Store.GrainTypes, manifests, membership);
        SiloWatch silos = new(self, membership);
        _balancer = new PartitionBalancer(Context, silos, new DeliveryServices(Context, implicitSubscribers, types, calls, silos));
    }

    public string Name => Context.Name;

    public bool IsRewindable => true;

    public ProviderContext Context { get; }

    public Publisher Publisher { get; }

    public Subscriber Subscriber { get; }

    public IAsyncStream<T> GetStream<T>(StreamId streamId) => streamId.Key.IsEmpty
        ? throw new ArgumentException("The stream ID has no key. Create it with StreamId.Create.", nameof(streamId))
        : new DurableStream<T>(Name, streamId, _services, this);

    public IStreamSubscriptionManager GetStreamSubscriptionManager() => new SubscriptionManager(Subscriber, Name);

    /// <summary>Starts the background work. It does not wait for the grid, which may need silos that start later.</summary>
    public void Start()
    {
        CancellationToken token = _stopping.Token;
        _running = ProviderContext.RunInBackground(
            () => Task.WhenAll(_clients.MonitorAsync(token), _balancer?.RunAsync(token) ?? Task.CompletedTask));
    }

    /// <summary>Stops delivering. A graceful stop also hands over the partitions and removes the subscriptions of this process.</summary>
    public async Task StopAsync(bool isGraceful)
    {
        if (!isGraceful)
            _balancer?.Abort();
        await _stopping.CancelAsync().ConfigureAwait(false);
        if (!isGraceful)
            return;
        await _clients.RemoveAllAsync().ConfigureAwait(false);
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>The container calls this once for each registration. The token source has no timer, so it needs no disposal.</summary>
    public void Dispose()
    {
        _balancer?.Abort();
        _stopping.Cancel();
    }

    public static IGrid GridOf(IServiceProvider services, string name, bool isSilo) => isSilo
        ? services.GetService<IGrid>()
            ?? throw new OrleansConfigurationException($"Durable streams '{name}' need a grid. Call AddGrid() or AddSeparateGridClient().")
        : services.GetRequiredService<IClusterClient>().GetGrid();
}
