using System.Diagnostics;
using System.Diagnostics.Metrics;
using Grid.Transport.Telemetry;

namespace Grid.Node.FullSync;

/// <summary>Publishes the size and duration of syncs on the "Grid" meter.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class SyncInstruments
{
    private readonly Counter<long> _sent;
    private readonly Counter<long> _entries;
    private readonly Counter<long> _rawBytes;
    private readonly Counter<long> _wireBytes;
    private readonly Counter<long> _deltaBytes;
    private readonly Histogram<double> _snapshots;
    private readonly Histogram<double> _syncs;

    public SyncInstruments(IMeterFactory meters, SyncSlots places)
    {
        Meter meter = meters.Create(TelemetryNames.Meter);
        _sent = meter.CreateCounter<long>("grid.sync.snapshots", "{snapshot}", "Completed snapshots.");
        _entries = meter.CreateCounter<long>("grid.sync.entries", "{entry}", "Entries in completed snapshots.");
        _rawBytes = meter.CreateCounter<long>("grid.sync.raw.io", "By", "Size of completed snapshots before compression.");
        _wireBytes = meter.CreateCounter<long>("grid.sync.wire.io", "By", "Snapshot bytes passed to streams, counted per member, including aborted snapshots.");
        _deltaBytes = meter.CreateCounter<long>("grid.sync.delta.io", "By", "Size of the requests and responses of delta syncs on the wire.");
        _snapshots = meter.CreateHistogram(
            "grid.sync.snapshot.duration", "s", "Duration of snapshots on the primary, by codec and outcome.", tags: null, GridBuckets.Changes);
        _syncs = meter.CreateHistogram(
            "grid.sync.duration", "s", "Time from a replica's attach to the end of its sync, by kind and outcome.", tags: null, GridBuckets.Changes);
        meter.CreateObservableUpDownCounter("grid.sync.active", () => places.Held, "{snapshot}", "Full syncs that this silo's primaries are serving.");
        meter.CreateObservableUpDownCounter("grid.sync.waiting", () => places.Waiting, "{snapshot}", "Full syncs waiting for a slot on this silo.");
    }

    /// <summary>Counts an item passed to a member's stream, including its header, even if the stream rejects or discards it.</summary>
    public void OnItem(int bytes) => _wireBytes.Add(bytes);

    /// <summary>Counts a request and its response in a delta sync.</summary>
    public void OnDeltaBytes(int bytes) => _deltaBytes.Add(bytes);

    /// <summary>Counts a completed snapshot.</summary>
    public void OnSent(in SnapshotOutcome outcome)
    {
        _sent.Add(1);
        _entries.Add(outcome.Entries);
        _rawBytes.Add(outcome.RawBytes);
    }

    /// <summary>Records the duration and outcome of a snapshot.</summary>
    public void OnEnded(string codec, string outcome, long sinceTimestamp) => _snapshots.Record(
        Stopwatch.GetElapsedTime(sinceTimestamp).TotalSeconds,
        GridAttributes.Tag(GridAttributes.Codec, codec),
        GridAttributes.Tag(GridAttributes.Outcome, outcome));

    /// <summary>Records the duration and outcome of a replica's sync.</summary>
    public void OnSynced(string kind, string outcome, TimeSpan duration) => _syncs.Record(
        duration.TotalSeconds,
        GridAttributes.Tag(GridAttributes.SyncKind, kind),
        GridAttributes.Tag(GridAttributes.SyncOutcome, outcome));
}
