using System.ComponentModel;
using Grid.Formats.Operations;
using Grid.Node.Telemetry;

namespace Grid.Silo.Telemetry;

/// <summary>The cumulative operation counts of a silo's primaries at one point in time. Compare two snapshots to compute rates.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly struct OperationSnapshot
{
    private readonly long[]? _counts;

    internal OperationSnapshot(long[] counts, DurationCounts durations, long timestamp)
    {
        _counts = counts;
        Durations = durations;
        Timestamp = timestamp;
    }

    /// <summary>Gets the time of the snapshot, from <see cref="System.Diagnostics.Stopwatch.GetTimestamp"/>.</summary>
    public long Timestamp { get; }

    /// <summary>Gets the times from a batch's arrival at its primary to its reply, counted once per operation.</summary>
    public DurationCounts Durations { get; }

    /// <summary>Gets the total number of operations.</summary>
    public long Operations => _counts?.Sum() ?? 0;

    /// <summary>Gets the number of reads.</summary>
    public long Reads =>
        Of(OperationKind.Get) + Of(OperationKind.Peek) + Of(OperationKind.Scan) + Of(OperationKind.Statistics) + Of(OperationKind.ReadCommand);

    /// <summary>Gets the number of attempted writes.</summary>
    public long Writes => Operations - Reads;

    /// <summary>
    /// Gets the number of operations that were rejected or have an unknown outcome. Misses and failed conditions are not failures.
    /// </summary>
    public long Failed => _counts is null
        ? 0
        : _counts.Where(static (_, i) => i % OperationTally.Statuses > (int)OperationStatus.ConditionFailed).Sum();

    /// <summary>Returns the number of operations of one kind.</summary>
    /// <param name="kind">The operation kind.</param>
    public long Of(OperationKind kind) => _counts is null ? 0 : _counts.AsSpan((int)kind * OperationTally.Statuses, OperationTally.Statuses).ToArray().Sum();
}
