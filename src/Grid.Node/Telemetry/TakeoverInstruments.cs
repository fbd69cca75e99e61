using System.Diagnostics;
using System.Diagnostics.Metrics;
using Grid.Replication.Takeover;
using Grid.Transport.Telemetry;

namespace Grid.Node.Telemetry;

/// <summary>Publishes takeover and handover metrics on the "Grid" meter.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class TakeoverInstruments
{
    private static readonly string[] Kinds = ["create", "hand_over", "failover"];

    private readonly Counter<long> _count;
    private readonly Histogram<double> _takeovers;
    private readonly Histogram<double> _handOvers;

    public TakeoverInstruments(IMeterFactory meters)
    {
        Meter meter = meters.Create(TelemetryNames.Meter);
        _count = meter.CreateCounter<long>("grid.takeovers", "{takeover}", "Times that a copy on this silo became primary, by kind: new shard, handover or failover.");
        _takeovers = meter.CreateHistogram(
            "grid.takeover.duration", "s", "Time from the activation of a shard's grain until it is primary, by kind.", tags: null, GridBuckets.Changes);
        _handOvers = meter.CreateHistogram(
            "grid.hand_over.duration", "s", "Time from a handover request until the primary steps down or the attempt ends.", tags: null, GridBuckets.Changes);
    }

    /// <summary>Initializes the series to 0, because an increase cannot be detected in a series that starts at 1.</summary>
    public void Begin()
    {
        foreach (string kind in Kinds)
            _count.Add(0, GridAttributes.Tag(GridAttributes.TakeoverKind, kind));
    }

    /// <summary>Records the start of a primary's term.</summary>
    public void OnTermBegan(TakeoverPlan plan, long sinceTimestamp)
    {
        KeyValuePair<string, object?> kind = GridAttributes.Tag(GridAttributes.TakeoverKind, KindOf(plan));
        _count.Add(1, kind);
        _takeovers.Record(Stopwatch.GetElapsedTime(sinceTimestamp).TotalSeconds, kind);
    }

    /// <summary>Records the end of a handover.</summary>
    public void OnHandOver(bool surrendered, long sinceTimestamp) =>
        _handOvers.Record(Stopwatch.GetElapsedTime(sinceTimestamp).TotalSeconds, GridAttributes.Tag(GridAttributes.Outcome, surrendered ? "surrendered" : "failed"));

    /// <summary>Returns a plan's kind: <c>create</c>, <c>hand_over</c> or <c>failover</c>.</summary>
    public static string KindOf(TakeoverPlan plan) =>
        plan.Verdict == TakeoverVerdict.Create ? "create" : plan.EndedEpoch > 0 ? "hand_over" : "failover";
}
