using System.Collections.Concurrent;
using System.ComponentModel;
using System.Diagnostics;
using System.Diagnostics.Metrics;
using Grid.Formats.Operations;
using Grid.Node.Telemetry;
using Grid.Transport.Telemetry;

namespace Grid.Silo.Telemetry;

/// <summary>
/// Counts and times the operations of this silo's primaries by kind, keyspace and outcome. The results are published as metrics and are
/// available in-process through <see cref="Snapshot"/>. Resolve it from the host's services.
/// </summary>
/// <remarks>
/// Thread-safe. Recording costs a few atomic additions per batch and group of equal operations, and does not allocate. Counters are read at
/// collection time; the histogram is updated per batch, and only while it has a listener.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class OperationMeter
{
    private const int Stripes = 8;

    /// <summary>The number of batch outcomes, rounded up to whole cache lines.</summary>
    private const int BatchCells = 16;

    private static readonly OperationKind[] AllKinds = Enum.GetValues<OperationKind>();
    private static readonly OperationStatus[] AllStatuses = Enum.GetValues<OperationStatus>();

    private readonly ConcurrentDictionary<string, OperationTally> _tallies = new(StringComparer.Ordinal);
    private readonly OperationTally _others = new(TelemetryNames.OtherKeyspaces);
    private readonly long[] _durations = new long[Stripes * DurationCounts.Buckets];
    private readonly long[] _batches = new long[Stripes * BatchCells];
    private readonly Histogram<double>? _duration;

    /// <param name="meters">The factory that creates the meter.</param>
    public OperationMeter(IMeterFactory meters)
    {
        ArgumentNullException.ThrowIfNull(meters);
        Meter meter = meters.Create(TelemetryNames.Meter);
        meter.CreateObservableCounter("grid.operations", Operations, "{operation}", "Operations that this silo's primaries executed.");
        meter.CreateObservableCounter("grid.batches", Batches, "{batch}", "Batches that this silo's primaries answered.");
        meter.CreateObservableCounter("grid.keyspace.hits", () => Lookups(OperationStatus.Ok), "{lookup}", "Reads by key at primaries that found an entry.");
        meter.CreateObservableCounter("grid.keyspace.misses", () => Lookups(OperationStatus.NotFound), "{lookup}", "Reads by key at primaries that found no entry.");
        meter.CreateObservableCounter("grid.keyspace.expirations", () => Gone(static tally => tally.Expired), "{entry}", "Entries that expired at primaries.");
        meter.CreateObservableCounter("grid.keyspace.evictions", () => Gone(static tally => tally.Evicted), "{entry}", "Entries that primaries evicted because a keyspace or silo reached its limit.");
        _duration = meter.CreateHistogram(
            "grid.operation.duration",
            "s",
            "Time from a batch's arrival at its primary to its reply, measured once per operation, keyspace and outcome in the batch.",
            tags: null,
            GridBuckets.Operations);
    }

    private OperationMeter()
    {
    }

    /// <summary>A shared meter without instruments, for hosts that publish no metrics.</summary>
    internal static OperationMeter Unpublished { get; } = new();

    /// <summary>The number of answered batches and requests with direct reads.</summary>
    internal long BatchCount => _batches.Sum();

    /// <summary>Returns the current totals across all keyspaces.</summary>
    public OperationSnapshot Snapshot()
    {
        long[] counts = OperationTally.NewCells();
        foreach (OperationTally tally in All())
            tally.AddTo(counts);
        long[] durations = new long[DurationCounts.Buckets];
        for (int i = 0; i < _durations.Length; i++)
            durations[i % DurationCounts.Buckets] += Volatile.Read(ref _durations[i]);
        return new OperationSnapshot(counts, new DurationCounts(durations), Stopwatch.GetTimestamp());
    }

    /// <summary>Returns a keyspace's tally. Keyspaces beyond the limit on names share one tally.</summary>
    internal OperationTally TallyOf(string keyspace)
    {
        if (_tallies.TryGetValue(keyspace, out OperationTally? tally))
            return tally;
        if (keyspace.Length == 0 || _tallies.Count >= TelemetryNames.MaxNamedKeyspaces)
            return _others;
        return _tallies.GetOrAdd(keyspace, static name => new OperationTally(name));
    }

    /// <summary>Counts an answered batch.</summary>
    /// <param name="batch">The outcomes of its operations.</param>
    /// <param name="status">The batch status. Operations of a batch that did not succeed count as indeterminate.</param>
    /// <param name="stripe">A number that differs between threads, such as the shard.</param>
    /// <param name="batches">The number of batches that were merged into the tally.</param>
    internal void Count(in BatchTally batch, BatchStatus status, int stripe, int batches = 1)
    {
        Interlocked.Add(ref _batches[((stripe & (Stripes - 1)) * BatchCells) + Math.Min((int)status, BatchCells - 1)], batches);
        if (batch.Count == 0)
            return;
        TimeSpan elapsed = batch.Elapsed;
        int bucket = ((stripe & (Stripes - 1)) * DurationCounts.Buckets) + DurationCounts.BucketOf(elapsed.Ticks / TimeSpan.TicksPerMicrosecond);
        bool observed = _duration is { Enabled: true };
        int operations = 0;
        for (int i = 0; i < batch.Count; i++)
        {
            BatchTally.Group group = batch[i];
            OperationStatus outcome = status == BatchStatus.Ok ? group.Status : OperationStatus.Indeterminate;
            group.Tally.Add(group.Kind, outcome, group.Count, stripe);
            operations += group.Count;
            if (observed)
                _duration!.Record(elapsed.TotalSeconds, Tags(group.Tally, group.Kind, outcome));
        }

        Interlocked.Add(ref _durations[bucket], operations);
    }

    private static TagList Tags(OperationTally tally, OperationKind kind, OperationStatus outcome) => new(
    [
        new(GridAttributes.Operation, GridAttributes.NameOf(kind)),
        new(GridAttributes.Keyspace, tally.Keyspace),
        new(GridAttributes.Outcome, GridAttributes.NameOf(outcome)),
    ]);

    private IEnumerable<OperationTally> All() => _tallies.Values.Append(_others);

    private IEnumerable<Measurement<long>> Operations()
    {
        foreach (OperationTally tally in All())
        {
            foreach (OperationKind kind in AllKinds)
            {
                // Also report outcomes with a count of 0, because an increase cannot be detected in a series that starts at 1.
                if (!AllStatuses.Any(status => tally.Of(kind, status) > 0))
                    continue;
                foreach (OperationStatus status in AllStatuses)
                    yield return new Measurement<long>(tally.Of(kind, status), Tags(tally, kind, status));
            }
        }
    }

    private IEnumerable<Measurement<long>> Batches()
    {
        foreach (BatchStatus status in Enum.GetValues<BatchStatus>())
        {
            long count = 0;
            for (int at = (int)status; at < _batches.Length; at += BatchCells)
                count += Volatile.Read(ref _batches[at]);
            yield return new Measurement<long>(count, GridAttributes.Tag(GridAttributes.Outcome, GridAttributes.NameOf(status)));
        }
    }

    private IEnumerable<Measurement<long>> Lookups(OperationStatus status)
    {
        foreach (OperationTally tally in All())
            yield return new Measurement<long>(tally.Of(OperationKind.Get, status) + tally.Of(OperationKind.Peek, status), GridAttributes.Tag(GridAttributes.Keyspace, tally.Keyspace));
    }

    private IEnumerable<Measurement<long>> Gone(Func<OperationTally, long> entries)
    {
        foreach (OperationTally tally in All())
            yield return new Measurement<long>(entries(tally), GridAttributes.Tag(GridAttributes.Keyspace, tally.Keyspace));
    }
}
