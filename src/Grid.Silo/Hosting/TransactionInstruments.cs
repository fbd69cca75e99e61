using System.Diagnostics.Metrics;
using Grid.Client.Telemetry;
using Grid.Node.Copies;
using Grid.Node.Time;
using Grid.Replication.HotKeys;
using Grid.Replication.Transactions;
using Grid.Transport.Telemetry;

namespace Grid.Silo.Hosting;

/// <summary>Publishes metrics about the transactions across shards of the silo's primaries.</summary>
/// <remarks>Each primary counts for its own term. This type adds the counts of ended terms, so that its counters never fall.</remarks>
internal sealed class TransactionInstruments(CopyHost host, IMeterFactory meters, TimeProvider time) : ILifecycleParticipant<ISiloLifecycle>
{
    private static readonly TimeSpan SnapshotLifetime = TimeSpan.FromMilliseconds(200);

    private readonly Lock _lock = new();
    private HashSet<(TransactionCounts Calls, FrequentKeys Conflicts)> _terms = [];
    private Totals _ended;
    private Snapshot? _snapshot;

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle observer) => observer.Subscribe(nameof(TransactionInstruments), ServiceLifecycleStage.RuntimeInitialize, _ =>
    {
        Meter meter = meters.Create(GridTelemetry.MeterName);
        meter.CreateObservableCounter("grid.transactions", Outcomes, "{transaction}", "Calls across shards that this silo has coordinated.");
        meter.CreateObservableCounter("grid.transactions.retries", () => Poll().Totals.Retried, "{attempt}", "Attempts that a conflict made repeat.");
        meter.CreateObservableCounter("grid.transactions.conflicts", () => Poll().Totals.Conflicts, "{conflict}", "Conflicts on this silo's keys.");
        meter.CreateObservableUpDownCounter("grid.transactions.prepared", () => Poll().Prepared, "{transaction}", "Parts that await their outcome.");
        meter.CreateObservableGauge("grid.transactions.oldest.age", () => Poll().OldestMs / 1000.0, "s", "Age of the oldest unfinished transaction.");
        return Task.CompletedTask;
    });

    private static Totals Add(Totals sum, (TransactionCounts Calls, FrequentKeys Conflicts) term) => new(
        sum.Committed + term.Calls.Committed,
        sum.ReadOnly + term.Calls.ReadOnly,
        sum.Aborted + term.Calls.Aborted,
        sum.Retried + term.Calls.Retried,
        sum.Conflicts + term.Conflicts.Total);

    private IEnumerable<Measurement<long>> Outcomes()
    {
        Totals totals = Poll().Totals;
        yield return new(totals.Committed, GridAttributes.Tag(GridAttributes.Outcome, "committed"));
        yield return new(totals.ReadOnly, GridAttributes.Tag(GridAttributes.Outcome, "read_only"));
        yield return new(totals.Aborted, GridAttributes.Tag(GridAttributes.Outcome, "aborted"));
    }

    private Snapshot Poll()
    {
        lock (_lock)
        {
            if (_snapshot is null || time.GetElapsedTime(_snapshot.At) > SnapshotLifetime)
                _snapshot = Take();
            return _snapshot;
        }
    }

    private Snapshot Take()
    {
        HashSet<(TransactionCounts, FrequentKeys)> terms = [];
        (long prepared, long oldestMs, long nowMs) = (0, 0, time.Now.UnixMs);
        foreach (HostedCopy hosted in host.All)
        {
            TransactionRecords? records = hosted.Use(copy =>
            {
                if (hosted.Primary is not { IsDown: false } primary)
                    return null;
                terms.Add((primary.Transactions.Counts, primary.Transactions.Conflicts));
                return TransactionRecords.Read(copy.Store);
            });
            if (records is null)
                continue;
            prepared += records.Prepares.Count;
            IEnumerable<long> starts = records.Prepares.Select(static one => one.StartedMs).Concat(records.Decisions.Select(static one => one.Record.StartedMs));
            oldestMs = Math.Max(oldestMs, nowMs - starts.DefaultIfEmpty(nowMs).Min());
        }

        (_ended, _terms) = (_terms.Except(terms).Aggregate(_ended, Add), terms);
        return new Snapshot(time.GetTimestamp(), _terms.Aggregate(_ended, Add), prepared, oldestMs);
    }

    private readonly record struct Totals(long Committed, long ReadOnly, long Aborted, long Retried, long Conflicts);

    private sealed record Snapshot(long At, Totals Totals, long Prepared, long OldestMs);
}
