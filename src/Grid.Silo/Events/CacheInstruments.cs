using System.Diagnostics.Metrics;
using Grid.Client.Telemetry;
using Grid.Node.Copies;

namespace Grid.Silo.Events;

/// <summary>Publishes the number of clients that hold cache leases from this silo's primaries.</summary>
internal sealed class CacheInstruments(CopyHost host, IMeterFactory meters) : ILifecycleParticipant<ISiloLifecycle>
{
    private readonly Meter _meter = meters.Create(GridTelemetry.MeterName);

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle observer) => observer.Subscribe(
        nameof(CacheInstruments),
        ServiceLifecycleStage.RuntimeInitialize,
        _ =>
        {
            _meter.CreateObservableUpDownCounter(
                "grid.cache.holders", () => CacheCensus.CountHolders(host), "{holder}", "Clients and silos with cache leases from this silo.");
            return Task.CompletedTask;
        });
}
