using System.Diagnostics.Metrics;
using Grid.Client.Security;
using Grid.Client.Telemetry;
using Grid.Node.Copies;
using Grid.Silo.Events;
using Grid.Silo.Resources;
using Grid.Silo.Telemetry;
using Grid.Transport.Telemetry;

namespace Grid.Silo.Hosting;

/// <summary>Publishes the remaining lifetimes of certificates and the utilization of limits on the "Grid" meter.</summary>
internal sealed class ResourceInstruments(
    IMeterFactory meters, SiloResources resources, CopyHost copies, OperationMeter operations, GridSettings settings, TimeProvider time)
    : ILifecycleParticipant<ISiloLifecycle>
{
    /// <summary>Creates the instruments at silo startup, when metric listeners are attached.</summary>
    public void Participate(ISiloLifecycle lifecycle) => lifecycle.Subscribe(
        nameof(ResourceInstruments),
        ServiceLifecycleStage.RuntimeInitialize,
        _ =>
        {
            Meter meter = meters.Create(GridTelemetry.MeterName);
            meter.CreateObservableGauge(
                "grid.certificate.time_to_expiry", () => TimeUntil(static one => one.Until), "s", "Time until a certificate expires.");
            meter.CreateObservableGauge(
                "grid.certificate.time_to_renewal", () => TimeUntil(static one => one.RenewBy), "s", "Time until a renewal is overdue.");
            meter.CreateObservableGauge("grid.silo.utilization", MeasureSilo, "{limit}", "Used fraction of a limit of the silo.");
            meter.CreateObservableGauge(
                "grid.keyspace.utilization", MeasureKeyspaces, "{limit}", "Fraction of a keyspace's limit that the silo's primaries use.");
            meter.CreateObservableGauge("grid.silo.retained", MeasureRetained, "By", "Estimated size of the state kept between requests.");
            return Task.CompletedTask;
        });

    private static KeyValuePair<string, object?> TagOf(Capacity capacity) => GridAttributes.Tag("grid.resource", capacity.Resource.Name);

    private static Measurement<long> Retained(string kind, long bytes) => new(bytes, GridAttributes.Tag("grid.retained.kind", kind));

    private IEnumerable<Measurement<double>> TimeUntil(Func<CertificateLifetime, DateTime> deadline) =>
        from certificate in resources.Certificates
        group deadline(certificate.Lifetime) - time.GetUtcNow().UtcDateTime by certificate.Role into role
        select new Measurement<double>(role.Min().TotalSeconds, GridAttributes.Tag("grid.certificate.role", role.Key));

    private IEnumerable<Measurement<long>> MeasureRetained() =>
    [
        Retained("sessions", copies.Sessions.RecordBytes),
        Retained("session_markers", copies.Sessions.MarkerBytes),
        Retained("unsettled_results", copies.Sessions.ResultBytes),
        .. copies.Pages.Memory.Retained.All.Select(static budget => Retained(budget.Kind, budget.Bytes)),
    ];

    private IEnumerable<Measurement<double>> MeasureSilo() =>
        from capacity in resources.GetCapacities()
        where capacity.Limit > 0
        select new Measurement<double>(capacity.Utilization, TagOf(capacity));

    private IEnumerable<Measurement<double>> MeasureKeyspaces() =>
        from keyspace in LimitCensus.Of(copies, operations, settings.Current)
        from capacity in Capacity.Of(keyspace)
        where capacity.Limit > 0
        select new Measurement<double>(capacity.Utilization, TagOf(capacity), GridAttributes.Tag(GridAttributes.Keyspace, keyspace.Name));
}
