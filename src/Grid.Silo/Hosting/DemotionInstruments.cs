using System.Diagnostics.Metrics;
using Grid.Client.Telemetry;
using Grid.Replication.Demotion;
using Grid.Silo.Membership.Peers;

namespace Grid.Silo.Hosting;

/// <summary>Publishes on the "Grid" meter whether this silo is demoted.</summary>
internal sealed class DemotionInstruments(IMeterFactory meters, SiloRole role) : ILifecycleParticipant<ISiloLifecycle>
{
    /// <summary>Creates the instrument at silo startup, when metric listeners are attached.</summary>
    public void Participate(ISiloLifecycle lifecycle) => lifecycle.Subscribe(
        nameof(DemotionInstruments),
        ServiceLifecycleStage.RuntimeInitialize,
        _ =>
        {
            Meter meter = meters.Create(GridTelemetry.MeterName);
            meter.CreateObservableGauge("grid.silo.demoted", Measure, "{silo}", "1 while the silo is demoted as slow, otherwise 0.");
            return Task.CompletedTask;
        });

    private static Measurement<int> Of(string cause, bool applies) =>
        new(applies ? 1 : 0, new KeyValuePair<string, object?>("grid.demotion.cause", cause));

    private IEnumerable<Measurement<int>> Measure()
    {
        DemotionCause cause = role.Demotion.ToReport().Cause;
        yield return Of("responses", cause is DemotionCause.Responses or DemotionCause.Suspensions);
        yield return Of("disk", cause is DemotionCause.Disk);
        if (cause is DemotionCause.Memory)
            yield return Of("memory", applies: true);
    }
}
