using System.Collections.Concurrent;
using Orleans.Runtime.Diagnostics;

namespace Grid.OrleansProviders;

/// <summary>Tracks the silos whose load statistics exceed the limits of Orleans' <c>LoadSheddingOptions</c>.</summary>
/// <remarks>
/// Thread-safe. Bounded by the number of live silos. Orleans keeps the statistics in an internal service, but publishes them as events for
/// all silos of the process.
/// </remarks>
internal sealed class OverloadedSilos(ILocalSiloDetails local)
    : ILifecycleParticipant<ISiloLifecycle>, IObserver<DeploymentLoadPublisherEvents.DeploymentLoadPublisherEvent>, IDisposable
{
    private readonly ConcurrentDictionary<SiloAddress, bool> _isOverloaded = new();
    private IDisposable? _subscription;

    public bool Contains(SiloAddress silo) => _isOverloaded.GetValueOrDefault(silo);

    /// <summary>Subscribes before the silo starts, because it then requests the statistics of all silos.</summary>
    public void Participate(ISiloLifecycle lifecycle) => _subscription = DeploymentLoadPublisherEvents.AllEvents.Subscribe(this);

    public void OnNext(DeploymentLoadPublisherEvents.DeploymentLoadPublisherEvent value)
    {
        switch (value)
        {
            case DeploymentLoadPublisherEvents.Published own when own.SiloAddress.Equals(local.SiloAddress):
                _isOverloaded[own.SiloAddress] = own.Statistics.IsOverloaded;
                break;
            case DeploymentLoadPublisherEvents.Received report when report.ReceiverSilo.Equals(local.SiloAddress):
                _isOverloaded[report.FromSilo] = report.Statistics.IsOverloaded;
                break;
            case DeploymentLoadPublisherEvents.Removed removal when removal.ObserverSilo.Equals(local.SiloAddress):
                _isOverloaded.TryRemove(removal.RemovedSilo, out _);
                break;
        }
    }

    public void OnCompleted() => _isOverloaded.Clear();

    public void OnError(Exception error) => _isOverloaded.Clear();

    public void Dispose() => _subscription?.Dispose();
}
