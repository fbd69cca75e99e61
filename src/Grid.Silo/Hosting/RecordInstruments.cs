using System.Diagnostics.Metrics;
using Grid.Client.Contracts.Operator;
using Grid.Client.Telemetry;
using Grid.Consensus;
using Grid.Silo.Metadata.Consensus;
using Grid.Transport.Telemetry;

namespace Grid.Silo.Hosting;

/// <summary>Publishes metrics of the embedded metadata store on the "Grid" meter. Reports nothing for an external store.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class RecordInstruments(IMeterFactory meters, RegisterNode? node = null, VoterStatus? voters = null) : ILifecycleParticipant<ISiloLifecycle>
{
    /// <summary>Creates the instruments at silo startup, when metric listeners are attached.</summary>
    public void Participate(ISiloLifecycle lifecycle) => lifecycle.Subscribe(
        nameof(RecordInstruments),
        ServiceLifecycleStage.RuntimeInitialize,
        _ =>
        {
            Meter meter = meters.Create(GridTelemetry.MeterName);
            meter.CreateObservableGauge("grid.records.keepers", () => Of(static records => records.Keepers.Count), "{silo}", "Silos in the metadata voter set.");
            meter.CreateObservableGauge("grid.records.keepers.voting", () => Of(VoterStates.CountVoting), "{silo}", "Metadata voters that can vote, as seen by this silo.");
            meter.CreateObservableGauge("grid.records.keepers.needed", () => Of(static records => records.Majority), "{silo}", "Metadata voters needed for a quorum.");
            Histogram<double> writes = meter.CreateHistogram("grid.records.write.duration", "s", "Duration of this silo's metadata writes, by outcome.", tags: null, GridBuckets.Changes);
            node?.Written = (end, time) => writes.Record(time.TotalSeconds, GridAttributes.Tag(GridAttributes.Outcome, end.ToString().ToLowerInvariant()));
            return Task.CompletedTask;
        });

    private IEnumerable<Measurement<int>> Of(Func<RecordsStatus, int> value) => voters?.Last is { } records ? [new Measurement<int>(value(records))] : [];
}
