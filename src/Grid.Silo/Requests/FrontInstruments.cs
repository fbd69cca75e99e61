using System.Diagnostics.Metrics;
using Grid.Client.Telemetry;
using Grid.Node.Primaries;
using Grid.Node.Telemetry;
using Grid.Transport.Telemetry;

namespace Grid.Silo.Requests;

/// <summary>Publishes metrics about the silo's front and local reads on the "Grid" meter.</summary>
internal sealed class FrontInstruments(
    FrontCalls calls, ClientListener receiver, LocalReadCounters localReads, ReadExecutor reads, IMeterFactory meters)
    : ILifecycleParticipant<ISiloLifecycle>
{
    private readonly Meter _meter = meters.Create(GridTelemetry.MeterName);

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle observer) => observer.Subscribe(
        nameof(FrontInstruments),
        ServiceLifecycleStage.RuntimeInitialize,
        _ =>
        {
            _meter.CreateObservableCounter("grid.front.bundles", () => calls.Received.Bundles, "{bundle}", "Bundles received by this silo's front. On a direct connection, the batches of one read count as a bundle.");
            _meter.CreateObservableCounter("grid.front.batches", () => calls.Received.Batches, "{batch}", "Batches in the bundles received by this silo's front.");
            _meter.CreateObservableUpDownCounter("grid.front.open", () => calls.Count, "{bundle}", "Bundles received by grain calls that are not fully answered.");
            _meter.CreateObservableCounter("grid.front.direct", () => receiver.Received, "{bundle}", "Bundles received on direct connections rather than by grain calls.");
            _meter.CreateObservableUpDownCounter("grid.front.connections", () => receiver.Count, "{connection}", "Direct connections from clients.");
            _meter.CreateObservableCounter("grid.local.reads", LocalReads, "{read}", "Local reads, by outcome: answered by a local copy, or the reason for using the primary.");
            _meter.CreateObservableCounter(
                "grid.replica.reads", ReplicaReads, "{read}", "Linearizable reads that this silo's replicas answered, or declined.");
            return Task.CompletedTask;
        });

    private IEnumerable<Measurement<long>> LocalReads()
    {
        foreach (LocalReadOutcome outcome in Enum.GetValues<LocalReadOutcome>())
            yield return new Measurement<long>(localReads.Of(outcome), GridAttributes.Tag(GridAttributes.Outcome, NameOf(outcome)));
    }

    private Measurement<long>[] ReplicaReads() =>
    [
        new(reads.Replicas.Answered, GridAttributes.Tag(GridAttributes.Outcome, "answered")),
        new(reads.Replicas.Declined, GridAttributes.Tag(GridAttributes.Outcome, "declined")),
    ];

    private static string NameOf(LocalReadOutcome outcome) => outcome switch
    {
        LocalReadOutcome.Answered => "answered",
        LocalReadOutcome.NoCopy => "no_copy",
        LocalReadOutcome.Stale => "stale",
        LocalReadOutcome.Uncommitted => "uncommitted",
        _ => "busy",
    };
}
